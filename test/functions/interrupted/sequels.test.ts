import { describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { defineEvent, type Entry, type FunctionSpec, noteRestored, readJournal, waitsFor } from "#events";
import { createJournal } from "#events/runs/journal.ts";
import { defineFunction } from "#functions/shared/define/define.ts";
import { forceOff, powerOn } from "#functions/shared/steps/power.ts";
import { cordon, uncordon } from "#functions/shared/steps/public-service.ts";
import { line } from "#functions/testing/mod.ts";
import { outletOf, serves } from "../power/outlets/mains-site.ts";
import { type Hit, type Played, play, type Story } from "./play.ts";
import { machine, stories } from "./stories.ts";

/** Once the journal has a line that begins like this. */
const once =
  (start: string): Hit =>
  (_, journal) =>
    journal.some((entry) => line(entry).startsWith(start));
const at =
  (pattern: RegExp): Hit =>
  (label) =>
    pattern.test(label);
const cut = at(/^after power.*\.off$/);

async function hit(story: Story, where: Hit, how: Parameters<typeof play>[1] = {}) {
  const played = await play(story, { hits: [where], ...how });
  onTestFinished(played.end);
  const first = async () => {
    const [run] = await played.runs();
    if (!run) throw new Error("the order has started no run");
    return { ...run, lines: run.entries.map(line) };
  };
  const resume = async (word: string) => {
    const { entries, run } = await first();
    await played.say("run-resume-requested", { run, step: waitsFor(entries)?.step, word });
    await played.rest();
    return await first();
  };
  return { ...played, first, resume, box: played.world.machine(machine), verbs: () => played.sent.map(({ verb }) => verb) };
}

const questions = (entries: readonly Entry[]) => entries.filter((entry) => entry.is === "asked");
const since = (lines: readonly string[], start: string) => lines.slice(lines.findIndex((one) => one.startsWith(start)));

describe("a run that has not acted", () => {
  test("promise 5: a run of another revision asks again with the present facts, and a yes to its old question counts for nothing", async () => {
    const meanwhile = async ({ runs, say, world }: Played) => {
      world.configs.declare(machine, { version: "v1.14.0" });
      const [{ entries = [], run = "" } = {}] = await runs();
      for (const { digest, nonce, step } of questions(entries)) await say("approval-decided", { run, step, nonce, digest, approve: true });
    };
    const { first } = await hit(stories.rebuild, at(/^after events\.append approval-requested/), { meanwhile });
    const { entries, reason } = await first();
    expect(questions(entries).map(({ ask }) => /Talos v[\d.]+\d/.exec(ask)?.[0])).toEqual(["Talos v1.13.9", "Talos v1.14.0"]);
    expect(reason).toBe("ok");
  });

  test("ends as denied if it had been told no, and leaves no cordon", async () => {
    const story: Story = { ...stories["node-lost with trust ask"], isRefused: true };
    const { box, first, verbs } = await hit(story, once("decided"));
    const { entries, lines, reason } = await first();
    expect(lines).toContainEqual(expect.stringMatching(/^interrupted/));
    expect([questions(entries).length, reason]).toEqual([1, expect.stringMatching(/^denied: .*declined by/)]);
    expect([box.node.unschedulable, verbs().filter((verb) => verb !== "cordon")]).toEqual([false, []]);
  });

  test("ends as denied if the no came while no worker had it", async () => {
    const meanwhile = async ({ runs, say }: Played) => {
      const [{ entries = [], run = "" } = {}] = await runs();
      for (const { digest, nonce, step } of questions(entries)) await say("approval-decided", { run, step, nonce, digest, approve: false });
    };
    const { first, verbs } = await hit(stories.rebuild, at(/^after events\.append approval-requested/), { meanwhile });
    const { entries, reason } = await first();
    expect([questions(entries).length, reason, verbs()]).toEqual([1, expect.stringMatching(/^denied: .*declined by/), []]);
  });

  test("does not keep an approval, and its machine serves while it asks again", async () => {
    const { first } = await hit(stories.rebuild, once('outcome "cordon" done'));
    const { entries, lines } = await first();
    expect(questions(entries)).toHaveLength(2);
    expect(
      since(lines, "interrupted")
        .filter((one) => /^(cleared cordon|restarted|asked)/.test(one))
        .slice(0, 2),
    ).toEqual(["cleared cordon", "restarted"]);
  });

  test("does not cycle a machine that somebody has restarted since the order", async () => {
    async function meanwhile({ clock, world }: Played) {
      world.machine(machine).press("off");
      world.machine(machine).press("on", 20_000);
      await clock.sleep(300_000);
    }
    const { first, verbs } = await hit(stories["power-cycle --hard"], once('done "note what it runs"'), { meanwhile });
    expect([(await first()).outcome, verbs()]).toEqual([expect.objectContaining({ status: "ok", code: "needless" }), []]);
  });

  test("waits for its machine again, behind the run that holds it", async () => {
    const meanwhile = ({ say }: Played) => say("power-off-requested", { machine });
    const story: Story = {
      ...stories.upgrade,
      // Before 1.13 an unchanged boot proves that no upgrade was requested, so the holder restarts instead of parking.
      machines: ["gpu-01", { name: machine, talos: "v1.12.10" }, "gpu-03"],
      order: ["upgrade-requested", { machine, version: "v1.13.9" }],
    };
    const played = await play(story, { hits: [once('intent "install'), once('held "claim"')], meanwhile, revise: everNewer() });
    onTestFinished(played.end);
    const [, waiting] = await played.runs();
    expect(waiting?.entries.map(line).filter((one) => /^(held|restarted)/.test(one))).toEqual([
      expect.stringContaining("is busy with upgrade"),
      "restarted",
      expect.stringContaining("is busy with upgrade"),
    ]);
    expect([waiting?.reason, played.world.machine(machine).power()]).toEqual(["ok", "off"]);
  });
});

/** Gives each worker another revision than the one before. */
function everNewer(): (spec: FunctionSpec) => FunctionSpec {
  let revision = 100;
  return (spec) => ({ ...spec, revision: revision++ });
}

describe("a recovery that has cut the power", () => {
  test("promise 5: a recovery of another revision is fenced to the end and brought back, and nobody is asked again", async () => {
    const { box, first } = await hit(stories["node-lost with trust ask"], cut);
    const { entries, lines } = await first();
    expect(questions(entries)).toHaveLength(1);
    expect(
      since(lines, "interrupted").filter((one) => /^(outcome|cleared|finished)|Off a second|are gone" "|boot id" \{/.test(one)),
    ).toEqual([
      'outcome "power off" done: power Off',
      'done "make safe: read Off a second time"',
      'outcome "make safe: taint it out of service" done: tainted',
      'done "make safe: its pods and volumes are gone" "gone"',
      'outcome "make safe: power on" done: power On',
      'done "make safe: a new boot id" {"bootID":"gpu-02-boot-2"}',
      "cleared out-of-service-taint",
      "cleared cordon",
      "finished ok",
    ]);
    expect(box.did).toMatchObject({ off: 1, on: 1, taint: 1, untaint: 1 });
  });

  test("takes no storage away if another node has gone since the cut", async () => {
    async function meanwhile({ clock, world }: Played) {
      world.machine("gpu-01").hang();
      await clock.sleep(120_000);
    }
    const { box } = await hit(stories["node-lost"], cut, { meanwhile });
    expect(box.did).toMatchObject({ off: 1, on: 1, taint: 0 });
  });

  test("leaves off a machine that a person has ordered off", async () => {
    const meanwhile = ({ say }: Played) => say("power-off-requested", { machine });
    const { box, runs } = await hit(stories["node-lost"], cut, { meanwhile });
    expect([box.power(), box.did.on, (await runs()).at(-1)?.reason]).toEqual(["off", 0, "ok"]);
  });

  test("switches nothing on while the machine is held", async () => {
    const meanwhile = ({ say }: Played) => say("hold-requested", { scope: "machine", name: machine, reason: "hands in it" });
    const { box, first, rest, say } = await hit(stories["node-lost"], cut, { meanwhile });
    expect([box.power(), (await first()).guard]).toEqual(["off", "hold"]);
    await say("hold-released", { scope: "machine", name: machine });
    await rest();
    expect([serves(box), box.did.off, box.did.on]).toEqual([true, 1, 1]);
  });

  test("asks a person if the BMC cannot show the cut, and goes on by their word", async () => {
    const meanwhile = ({ world }: Played) => Object.assign(world.machine(machine).bmc, { silent: true });
    const { box, first, resume } = await hit(stories["node-lost"], cut, { meanwhile });
    expect((await first()).reason).toContain("it is unknown whether force-off happened");
    box.bmc.silent = false;
    expect([(await resume("happened")).reason, serves(box), box.did.off, box.did.on]).toEqual(["ok", true, 1, 1]);
  });
});

test("a run that was parked stays parked, although its BMC answers again, until a person has spoken", async () => {
  const dies = (label: string, journal: readonly Entry[]) => label === "after events.append run-parked" && journal.length > 0;
  const story: Story = {
    ...stories["power-cycle --hard"],
    prepare: ({ world }) => Object.assign(world.machine(machine).bmc, { ignores: 2 }),
  };
  const { box, first, resume } = await hit(story, dies);
  const { lines, status } = await first();
  expect([status, lines.at(-1), box.did.off]).toEqual(["parked", expect.stringMatching(/^interrupted/), 0]);
  expect([(await resume("did-not-happen")).reason, serves(box), box.did.off, box.did.on]).toEqual(["ok", true, 1, 1]);
});

test("a machine that was switched off and that somebody has switched on since is not shut down again", async () => {
  async function meanwhile({ clock, world }: Played) {
    world.machine(machine).press("on");
    await clock.sleep(300_000);
  }
  const { first, verbs } = await hit(stories["power-off"], once('outcome "power off" done'), { meanwhile });
  expect([(await first()).reason, verbs()]).toEqual([
    expect.stringContaining("Somebody else has powered gpu-02 on in the meantime"),
    ["os-shutdown"],
  ]);
});

test.each([1, 2])("a machine with %i plugs that somebody has switched on again after their cut is not cut again", async (outlets) => {
  const story: Story = { machines: [{ name: machine, withoutBmc: true, outlets }], order: ["power-cycle", { machine, hard: true }] };
  const meanwhile = ({ world }: Played) => outletOf(world.machine(machine)).press("on");
  const { box, first } = await hit(story, once('waiting "let it be without mains"'), { meanwhile });
  expect([(await first()).reason, box.did.off, box.did.on, serves(box)]).toEqual(["ok", 1, 1, true]);
});

test("a recovery that has only repeated the order to a plug that seemed off asks before it switches the machine on", async () => {
  const story: Story = {
    ...stories["node-lost with only a plug"],
    async prepare(stage) {
      outletOf(stage.world.machine(machine)).press("off");
      outletOf(stage.world.machine(machine)).oldOff = true;
      await stories["node-lost"].prepare(stage);
    },
  };
  const { lines } = await (await hit(story, once('outcome "make sure that'))).first();
  const turns = since(lines, "interrupted").filter((one) => /^(asked "bring it back|intent .* mains-on)/.test(one));
  expect(turns).toEqual([expect.stringContaining("somebody may be working on it"), expect.stringContaining("mains-on")]);
});

describe("a rebuild that is armed and off", () => {
  const armed = at(/^after netboot\.arms\.arm$/);

  test("promise 5: a rebuild of another revision is disarmed before anything else, stays off, and parks with the commands", async () => {
    const { box, first, world } = await hit(stories.rebuild, armed);
    const { entries, lines, run } = await first();
    expect(since(lines, "interrupted")[1]).toBe("cleared arm");
    expect(waitsFor(entries)).toMatchObject({
      reason: expect.stringContaining(
        `gpu-02 is off. Network boot is disabled. To restart the run: lightsout resume ${run} did-not-happen`,
      ),
      undo: expect.arrayContaining([`lightsout cancel ${run} --confirm gpu-02`, "lightsout power on gpu-02", "kubectl uncordon gpu-02"]),
    });
    expect((await first()).reason).toContain(
      `To abandon the run: lightsout cancel ${run} --confirm gpu-02, then lightsout power on gpu-02`,
    );
    box.press("on");
    await world.ports.cluster.nodes();
    expect([box.did.wipe, world.netboot.isArmed(machine)]).toEqual([0, false]);
  });

  test("is finished by its command, after a new question", async () => {
    const { box, resume, world } = await hit(stories.rebuild, armed);
    const { entries, reason } = await resume("did-not-happen");
    expect([reason, questions(entries).length, serves(box), box.did.wipe, world.violations()]).toEqual(["ok", 2, true, 1, []]);
  });

  test("is undone by its commands", async () => {
    const { box, first, rest, say, worker } = await hit(stories.rebuild, armed);
    await say("run-cancel-requested", { run: (await first()).run, confirm: machine });
    await say("power-on-requested", { machine });
    await rest();
    expect([serves(box), box.did.wipe, box.override.target]).toEqual([true, 0, "none"]);
    expect((await worker.runtime.ledger.of(machine)).left).toBeUndefined();
  });

  test("is disarmed also if it was cancelled while no worker ran", async () => {
    const meanwhile = async ({ runs, say }: Played) => say("run-cancel-requested", { run: (await runs())[0]?.run, confirm: machine });
    const { first, world } = await hit(stories.rebuild, armed, { meanwhile });
    expect([(await first()).reason, world.netboot.isArmed(machine)]).toEqual(["cancelled: by alice", false]);
  });
});

describe("a rebuild that has gone further", () => {
  test("says that the disk may be wiped, and is finished by its command", async () => {
    const { box, first, resume } = await hit(stories.rebuild, once('done "it has loaded what wipes it"'));
    expect((await first()).reason).toContain("Its old system may be wiped");
    expect([(await resume("did-not-happen")).reason, serves(box), box.did.install]).toEqual(["ok", true, 1]);
  });

  test("returns its machine to service when a person reports it installed", async () => {
    const { box, resume, worker } = await hit(stories.rebuild, once('outcome "hand it its configuration" done'));
    expect([(await resume("happened")).reason, serves(box), box.did.wipe]).toEqual([
      "ok: alice confirmed that the work is complete",
      true,
      1,
    ]);
    const { left, quarantine } = await worker.runtime.ledger.of(machine);
    expect(left ?? quarantine).toBeUndefined();
  });
});

describe("a recovery from a backup that has none of its acts, which a person reports as complete", () => {
  const meanwhile = async ({ store }: Played) =>
    noteRestored(store, { position: await store.log.position("events"), backupAt: "2026-01-01T00:00:00.000Z" });
  const restored = () => hit(stories["node-lost"], once("started"), { meanwhile });

  test("removes the cordon that it has set after the backup", async () => {
    const { box, clock, first, resume, sent } = await restored();
    Object.assign(box.node, { unschedulable: true, cordonedBy: `test/${(await first()).run}` });
    box.press("off");
    await clock.sleep(60_000);
    box.press("on");
    expect([(await resume("happened")).reason, serves(box), sent]).toEqual(["ok: alice confirmed that the work is complete", true, []]);
  });

  test("does not end ok while its machine is still lost", async () => {
    const { resume } = await restored();
    expect((await resume("happened")).reason).toMatch(/^failed/);
  });
});

test("an upgrade that is reported as complete stays parked and cordoned until its machine runs the new Talos", async () => {
  const { box, clock, resume, verbs } = await hit(stories.upgrade, once('outcome "install beside what runs" done'));
  const old = await resume("happened");
  expect([old.status, box.node.unschedulable]).toEqual(["parked", true]);
  expect(old.reason).toContain(`The upgrade is not complete: ${machine} runs Talos v1.13.9 instead of v1.14.0`);

  box.press("off");
  const silent = await resume("happened");
  expect([silent.status, box.node.unschedulable]).toEqual(["parked", true]);
  expect(silent.reason).toContain("The upgrade cannot be verified");

  box.press("on", 20_000);
  await clock.sleep(300_000);
  expect([(await resume("happened")).reason, serves(box)]).toEqual(["ok: alice confirmed that the work is complete", true]);
  expect(verbs().filter((verb) => verb !== "cordon")).toEqual(["upgrade"]);
});

test("an upgrade that begins anew after somebody has started its system returns the machine to service", async () => {
  const { box, clock, first, resume, verbs } = await hit(stories.upgrade, once('outcome "install beside what runs" done'));
  expect((await first()).reason).toContain("starts at the next boot");
  box.press("off");
  box.press("on", 20_000);
  await clock.sleep(300_000);
  const { lines } = await resume("did-not-happen");
  expect(since(lines, "restarted").filter((one) => /^(cleared|finished)/.test(one))).toEqual([
    "cleared pending-upgrade",
    "cleared cordon",
    expect.stringMatching(/^finished ok/),
  ]);
  expect([serves(box), verbs().filter((verb) => verb !== "cordon")]).toEqual([true, ["upgrade"]]);
});

test("a change of configuration that begins anew after its reboot returns the machine to service", async () => {
  const { box, clock, rest, runs, say } = await hit(stories["config-rollout, with config-apply"], once('outcome "restart" done'));
  const { run } = (await runs()).find((one) => one.function === "config-apply");
  await clock.sleep(300_000);
  await say("run-resume-requested", { run, step: "the rest of its work", word: "did-not-happen" });
  await rest();
  expect([serves(box), box.did.reboot, (await runs()).map(({ outcome }) => outcome?.status)]).toEqual([true, 1, ["ok", "ok"]]);
});

describe("a rollout", () => {
  test("does not go past a machine that has failed while it was interrupted", async () => {
    const story: Story = {
      ...stories.rollout,
      prepare: ({ world }) => world.machine("gpu-01").system.faults.badVersions.set("v1.14.0", "crashes"),
    };
    const revise = (spec: FunctionSpec) => (spec.id === "rollout" ? { ...spec, revision: 99 } : spec);
    const { box, first, runs } = await hit(story, once('intent "restart"'), { revise });
    expect([(await first()).reason, box.did.upgrade]).toEqual([
      expect.stringMatching(/child runs did not succeed: upgrade of gpu-01 \(run \w+\)/),
      0,
    ]);
    expect((await runs())[1]?.entries.map(line).join()).not.toContain("interrupted");
  });

  test("that has not changed goes on when its child has been finished by another revision", async () => {
    const revise = (spec: FunctionSpec) => (spec.id === "upgrade" ? { ...spec, revision: 99 } : spec);
    const { first, world } = await hit(stories.rollout, at(/^after talos.*\.reboot$/), { revise });
    const { entries, lines, reason } = await first();
    expect([reason, questions(entries).length, lines.join().includes("interrupted")]).toEqual(["ok", 1, false]);
    expect(world.machines().map(({ did }) => did.reboot)).toEqual([1, 1]);
  });
});

describe("a site's own function", () => {
  const flapped = defineEvent("link-flapped", {
    origin: "operator",
    schema: z.object({ machine: z.string() }),
    key: (data) => data.machine,
  });
  const own = (asks: boolean): Story => ({
    machines: [machine],
    order: [flapped.type, { machine }],
    own: [
      defineFunction(
        {
          id: "own",
          on: flapped,
          uses: ["inventory", "power", "cluster"],
          acts: ["cordon", "force-off", "power-on"],
          aim: "on",
          timeout: "1h",
        },
        async ({ ports, step }) => {
          await cordon(machine, step, ports);
          await step.act("off", forceOff(machine, ports));
          if (asks) await step.approve("swap the card", { ask: "Is the card swapped?", plan: {}, within: "24h" });
          await step.sleep("rest", "20s");
          await step.act("on", powerOn(machine, ports));
          await uncordon(machine, step, ports);
        },
      ),
    ],
  });

  test("goes on where it was while it declares no revision", async () => {
    const { first, verbs } = await hit(own(false), cut, { revise: (spec) => spec });
    expect([(await first()).reason, verbs()]).toEqual(["ok", ["force-off", "power-on"]]);
  });

  test("gets its machine back under another revision, and parks", async () => {
    const { box, first, verbs } = await hit(own(false), cut);
    expect([(await first()).status, verbs(), box.isReady(), box.node.unschedulable]).toEqual([
      "parked",
      ["force-off", "power-on"],
      true,
      true,
    ]);
  });

  test("leaves off a machine on which somebody may be working", async () => {
    const { box, first } = await hit(own(true), at(/^after journal\.append asked/));
    expect([(await first()).status, box.power()]).toEqual(["parked", "off"]);
  });

  test.each([-1, 1.5, "2", Number.NaN])("may not have the revision %s", (revision) => {
    const options = { id: "own", on: flapped, uses: [], timeout: "1h", revision: revision as number } as const;
    expect(() => defineFunction(options, async () => undefined)).toThrow(/the revision of own is .*, not a non-negative integer/);
  });
});

test("a run from a restored store parks and switches nothing, whatever its journal says", async () => {
  async function meanwhile({ clock, runs, store }: Played) {
    const [{ run = "", subject = "" } = {}] = await runs();
    const about = { store, clock, run, subject, worker: "restore", signal: new AbortController().signal };
    await createJournal({ ...about, ...(await readJournal(store, subject)) }).append({
      is: "interrupted",
      cause: "restored",
      reason: "a restore",
    });
  }
  const { first, verbs } = await hit(stories["node-lost"], cut, { meanwhile, revise: (spec) => spec });
  expect([(await first()).status, verbs()]).toEqual(["parked", ["force-off"]]);
});
