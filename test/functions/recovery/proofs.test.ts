import { expect, test } from "vitest";
import { isDistrusted, kindOfEntry, powerRecord } from "#events";
import drill from "#functions/power/drill.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import restartBmc from "#functions/power/restart-bmc.ts";
import { createFalseOffs } from "#functions/recovery/controllers/false-offs.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import untaint from "#functions/recovery/untaint.ts";
import { serves } from "../power/outlets/mains-site.ts";
import { fastSite, name } from "./fast-site.ts";

const off = { state: "off", raw: "Off" } as const;

async function start() {
  const watch = ["recovery", "late-leases", "boot-signals", "proofs", "late-returns", "power", "readiness", "attention"];
  const site = await fastSite({
    watch,
    functions: [nodeLost, drill, powerCycle, powerOff, restartBmc, untaint],
    post: 15,
    isDrilled: false,
  });
  const { runtime } = site.rig;
  const seen = () => powerRecord.get(runtime.store, name);
  const problems = async () => (await runtime.attention.all()).map((entry) => `${entry.severity} ${kindOfEntry(entry)}`);
  const lie = async (): Promise<number> => {
    site.box.bmc.reads = off;
    return await site.secondsUntil("it is disproved", async () => isDistrusted(await seen()));
  };
  const partition = async (seconds: number): Promise<void> => {
    site.box.isolate();
    await site.pass(seconds);
    site.box.isolate(false);
  };
  return { ...site, seen, problems, lie, partition };
}

test("a BMC that reads Off while the lease is renewed is reported, and frees no volume", async () => {
  const { box, lie, partition, pass, problems, rig } = await start();
  expect(await lie()).toBeLessThan(300);
  await pass(180);
  expect(await problems()).toEqual(["normal unprotected"]);
  await partition(420);
  await pass(300);
  expect([box.did.taint, box.volumes, rig.world.violations()]).toEqual([0, ["pvc-db-0"], []]);
});

test("a power-off on the word of such a BMC says that the machine may still run", async () => {
  const { box, lie, rig } = await start();
  await lie();
  await rig.say("power-off-requested", { machine: name });
  const ended = async () => (await rig.runsOf(name)).find((run) => run.function === "power-off" && run.status === "finished");
  await rig.until("the power-off has ended", async () => (await ended()) !== undefined);
  expect(box.power()).toBe("on");
  expect((await ended())?.reason).toMatch(/not confirmed.*reported Off before.*may still be running/);
});

test("once it reads On again, it frees volumes after a cut that it follows, and is then trusted", async () => {
  const { box, lie, pass, problems, rig, seen } = await start();
  await lie();
  box.bmc.reads = undefined;
  await pass(300);
  expect(await problems()).toEqual(["normal unprotected"]);
  box.hang();
  await rig.until("it is back", () => box.did.on > 0 && serves(box));
  // The next power reading and the next readiness survey can each be a minute away.
  await pass(300);
  expect([box.did.taint, (await seen())?.disproved, await problems()]).toEqual([1, undefined, []]);
});

test("until then, its next Off frees no volume", async () => {
  const { box, lie, partition, pass } = await start();
  await lie();
  box.bmc.reads = undefined;
  await pass(300);
  box.bmc.reads = off;
  await partition(420);
  expect([box.did.cordon, box.did.taint]).toEqual([1, 0]);
});

test("the lease of a boot between two Off readings disproves nothing", async () => {
  const { box, pass, rig } = await fastSite({ post: 15, isDrilled: false, watch: false });
  const { compare } = createFalseOffs(rig.runtime, rig.ports);
  const { signal } = new AbortController();
  box.press("off");
  for (const _ of [1, 2]) expect(await pass(15).then(() => compare(name, signal))).toBe(true);
  box.press("on");
  await pass(60);
  box.press("off");
  expect([await pass(1).then(() => compare(name, signal)), isDistrusted(await powerRecord.get(rig.runtime.store, name))]).toEqual([
    false,
    false,
  ]);
});

test("it stays listed with the drill that makes it trusted", async () => {
  const { box, lie, pass, problems, rig, runDrill, seen } = await start();
  await lie();
  box.bmc.reads = undefined;
  await pass(300);
  const [{ commands, what }] = await rig.runtime.attention.all();
  expect([what, commands[0]]).toEqual([expect.stringContaining("cannot be fenced after a power loss"), `lightsout drill ${name}`]);
  expect([await rig.ended(await runDrill()), (await seen())?.disproved]).toEqual(["ok", undefined]);
  await pass(120);
  expect(await problems()).toEqual([]);
});

test("an Off that comes seconds early, and a stored Off of a machine that has started, disprove nothing", async () => {
  const { box, pass, rig, seen } = await start();
  const disproved: unknown[] = [];
  rig.runtime.picture.onChange(() => void seen().then((now) => now?.disproved && disproved.push(now)));
  Object.assign(box.bmc, { reportsEarly: true, latencyMs: 9000 });
  for (let times = 0; times < 6; times += 1) {
    box.press("off", 9000);
    await pass(65 + times);
    box.press("on", 0);
    await pass(120);
  }
  expect(disproved).toEqual([]);
});

/** A partitioned machine keeps running, and is tainted on the word of its BMC. */
async function falselyFenced() {
  const site = await start();
  site.box.isolate();
  site.box.bmc.reads = off;
  await site.rig.until("it is tainted", () => site.box.did.taint > 0);
  return site;
}

test.each(["fails", "is cancelled", "waits for a person"])("the old boot id is a false proof if the recovery %s", async (end) => {
  const { box, pass, problems, recovery, rig, seen } = await falselyFenced();
  if (end === "is cancelled") await rig.say("run-cancel-requested", { run: await recovery() });
  if (end === "fails") box.bmc.reads = undefined;
  await pass(end === "fails" ? 5 : 600);
  box.bmc.reads = undefined;
  box.isolate(false);
  await pass(300);
  expect(await problems()).toContain("urgent false-proof");

  await rig.say("hold-released", { scope: "machine", name });
  await pass(300);
  expect(await problems()).not.toContain("urgent false-proof");
  expect(isDistrusted(await seen())).toBe(true);
});

test.each([
  ["fails", "On"],
  ["fails", "Off"],
  ["is cancelled", "On"],
  ["is cancelled", "Off"],
])("the advice for a false proof returns the machine to service if the recovery %s and the BMC then reads %s", async (end, reading) => {
  const { box, pass, problems, recovery, rig, runDrill } = await falselyFenced();
  if (end === "is cancelled") await rig.say("run-cancel-requested", { run: await recovery() });
  await pass(600);
  if (reading === "On") box.bmc.reads = undefined;
  box.isolate(false);
  await pass(300);

  const succeeds = async (run: string) => expect(await rig.ended(run), (await rig.summary(run))?.reason).toBe("ok");
  const actions = {
    [`lightsout release ${name}`]: () => rig.say("hold-released", { scope: "machine", name }),
    [`kubectl taint node ${name} node.kubernetes.io/out-of-service-`]: () => Object.assign(box.node, { taintedAt: undefined }),
    [`lightsout restart-bmc ${name}`]: async () => {
      await succeeds(await rig.say("bmc-restart-requested", { machine: name }));
      box.bmc.reads = undefined;
    },
    [`lightsout drill ${name}`]: async () => succeeds(await runDrill()),
  };
  const { commands } = (await rig.runtime.attention.all()).find((entry) => kindOfEntry(entry) === "false-proof");
  for (const command of commands) await actions[command]();
  await pass(120);
  expect([serves(box), await problems()]).toEqual([true, []]);
});

test("a fenced machine that returns with a new boot id is no false proof", async () => {
  const { box, pass, problems, rig } = await start();
  box.hang();
  await rig.until("it is back", () => box.did.on > 0 && serves(box));
  await pass(300);
  expect([box.did.taint, await problems()]).toEqual([1, []]);
});
