import { describe, expect, test } from "vitest";
import { DeviceError, UnsupportedError } from "#events";
import { readReport } from "#functions/monitoring/outages/report.ts";
import { readBoots } from "#functions/shared/fleet/boots.ts";
import { drillLapsed } from "#functions/shared/fleet/drills.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { fastSite } from "../../recovery/fast-site.ts";
import { minutes, startSite } from "../../repair/site.ts";
import { inNoTime, operatorOf, screenOf } from "../../scaling/operator.ts";
import { type FedSite, machine, pi, server, serves, startFed } from "../outlets/mains-site.ts";

const drill = (site: FedSite, forceOff?: unknown) => site.order("drill-requested", forceOff === undefined ? {} : { forceOff });
const stored = (site: FedSite) => site.runtime.settings.drill(machine);
const cuts = (site: FedSite) => site.sent().filter((verb) => verb === "force-off").length;

async function command(site: FedSite, ...words: string[]) {
  const { run } = await inNoTime(site, createRig({ real: operatorOf(site), hooks: { clock: site.clock } }));
  return await inNoTime(site, run(...words));
}

test.each<[string, Partial<FakeMachineOptions>, string[]]>([
  ["a BMC", {}, ["force-off", "power-on"]],
  ["a BMC and outlets", server, ["force-off", "power-on"]],
  ["only a plug", pi, ["mains-off", "mains-on"]],
  ["Wake-on-LAN and a plug", { switchedBy: "wol", outlets: 1 }, ["mains-off", "mains-on"]],
])("with %s, a drill adds one forced power-off to its graceful cycle, and sets no taint", async (_, options, forced) => {
  const site = await startFed(options);
  const run = await drill(site);
  expect(await site.question(run)).toContain("forced off once");
  expect((await screenOf(site).run(run)).toCome.filter(({ what }) => what.endsWith("and power on again"))).toHaveLength(1);
  expect(await site.agreed(run)).toBe("ok");
  const intents = (await site.journal(run)).filter((entry) => entry.is === "intent");
  expect(intents.filter(({ step }) => step.startsWith("forced cycle: ")).map(({ verb }) => verb)).toEqual(forced);
  expect(intents.map(({ verb }) => verb)).not.toContain("taint-out-of-service");
  expect([site.box.did.shutdown, site.box.bootID(), serves(site.box)]).toEqual([1, "box-boot-3", true]);
  expect(await stored(site)).toMatchObject({ forceOff: "passed" });
  expect(await site.runtime.incidents.of(machine)).toBeUndefined();
  expect(site.world.violations()).toEqual([]);
  expect((await command(site, "why", machine)).out).not.toContain("not tested");
});

test("a switch that cannot identify its machine is forced off only after a second approval", async () => {
  const site = await startFed({ switchedBy: "kvm" });
  const run = await drill(site);
  await site.answer(run, true);
  await site.until("its second question", async () => (await site.summary(run))?.reason.includes("cannot tell whether"));
  expect([await site.agreed(run), cuts(site), (await stored(site))?.forceOff]).toEqual(["ok", 1, "passed"]);
});

test("a request that opts out gets none; its drill is valid, and why says what it did not test", async () => {
  const site = await startFed({});
  const run = await drill(site, false);
  expect(await site.question(run)).not.toMatch(/force/);
  expect((await screenOf(site).run(run)).toCome.map(({ what }) => what).join()).not.toMatch(/Force/);
  expect([await site.agreed(run), cuts(site)]).toEqual(["ok", 0]);
  expect(await drillLapsed(machine, site.runtime.settings, site.ports)).toBeUndefined();
  expect((await command(site, "why", machine)).out).toContain("not tested: the forced power-off");
});

function makeControlPlanes({ world }: FedSite): void {
  for (const [index, { facts, name }] of world.machines().entries()) {
    Object.assign(facts, { role: "control-plane" });
    world.etcd.members.push({ id: `${index + 1}`, machine: name, learner: false, started: true, lost: false, errors: [] });
  }
}

test.each<[string, (site: FedSite) => unknown]>([
  ["it is a control plane", makeControlPlanes],
  ["it runs Ceph OSD 3", ({ world }) => world.storage.holders.set(machine, "it runs Ceph OSD 3")],
  ["it is unknown whether it is a storage node", ({ world }) => Object.assign(world.storage, { unreadable: true })],
])("the question says that there is no forced power-off if %s, unless that is demanded", async (why, prepare) => {
  const site = await startFed({});
  prepare(site);
  const run = await drill(site);
  expect(await site.question(run)).toContain(`not tested, because ${why}`);
  await site.answer(run, false);
  await site.ended(run);
  expect(await site.question(await drill(site, true))).toContain("forced off once");
});

test("a machine that becomes a storage node while the question is open is not forced off", async () => {
  const site = await startFed({});
  const run = await drill(site);
  await site.question(run);
  site.world.storage.holders.set(machine, "it runs Ceph OSD 3");
  expect([await site.agreed(run), cuts(site)]).toEqual(["ok", 0]);
  expect((await site.journal(run)).at(-1)).toMatchObject({ result: expect.stringContaining("because it runs Ceph OSD 3") });
});

test.each([
  [undefined, 0],
  [true, 1],
])("with forceOff %s, a machine whose drain left a pod is forced off %i times", async (forceOff, expected) => {
  const site = await startFed({});
  site.box.pods = [{ name: "postgres-0", owner: "StatefulSet/postgres", irreplaceable: "local-volume" }];
  const run = await drill(site, forceOff);
  expect((await site.question(run)).includes("unless the drain leaves pods")).toBe(!forceOff);
  await site.answer(run, true);
  await site.until("it asks about the pod", async () => (await site.summary(run))?.reason.includes("postgres-0"));
  expect([await site.agreed(run), cuts(site), site.box.pods.length, serves(site.box)]).toEqual(["ok", expected, 1, true]);
  const said = /not tested, because the drain left default\/postgres-0.*--force-off/;
  expect(said.test(JSON.stringify((await site.journal(run)).at(-1)))).toBe(!forceOff);
});

test.each([
  ["decide", {}, 0],
  ["events", {}, 0],
  ["decide", { unprompted: false }, 1],
])("an approval through the route %s with %j allows %i forced power-offs", async (route, more, expected) => {
  const site = await startFed({});
  const run = await drill(site);
  await site.question(run);
  const { digest, nonce, step } = (await site.journal(run)).findLast(({ is }) => is === "asked");
  const data = { step, nonce, digest, approve: true, ...more };
  const [path, body] = route === "decide" ? [`runs/${run}/decide`, data] : ["events", { type: "approval-decided", data: { run, ...data } }];
  const { served } = await inNoTime(site, createRig({ real: operatorOf(site) }));
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  expect((await inNoTime(site, fetch(`${served.url}/v1/${path}`, request))).status).toBe(202);
  expect([await site.ended(run), cuts(site)]).toEqual(["ok", expected]);
  expect(JSON.stringify((await site.journal(run)).at(-1)).includes("without a prompt")).toBe(expected === 0);
});

test("with only Wake-on-LAN, the drill passes without it", async () => {
  const site = await startFed({ switchedBy: "wol" });
  const run = await drill(site, true);
  expect(await site.question(run)).toContain("Wake-on-LAN cannot cut its power");
  expect([await site.agreed(run), (await stored(site))?.forceOff]).toEqual(["ok", undefined]);
});

describe("a BMC fails the drill, and the machine serves again, if it", () => {
  const refusal = new DeviceError("LO_BMC_REFUSED", { target: machine, operation: "force-off", effect: "none" }, "HTTP 400");
  const off = { state: "off", raw: "Off" } as const;
  test.each<[string, (bmc: FedSite["box"]["bmc"]) => object, string]>([
    ["refuses the forced power-off", () => refusal, "HTTP 400"],
    ["does not offer it", () => new UnsupportedError(machine, "off", "the BMC offers only On"), "offers only On"],
    ["ignores it", (bmc) => Object.assign(bmc, { ignores: 1 }), "refused or ignored"],
    ["falls silent", (bmc) => Object.assign(bmc, { ignores: 1, silent: true }), "did not confirm"],
    ["only claims to be off", (bmc) => Object.assign(bmc, { ignores: 1, reads: off }), "the BMC is wrong"],
  ])("%s", async (_, fault, why) => {
    const site = await startFed({}, "drilled");
    const { bmc } = site.box;
    bmc.refuses = (verb) => {
      const answer = verb === "force-off" && fault(bmc);
      return answer instanceof Error ? answer : undefined;
    };
    const run = await drill(site);
    const reason = await site.agreed(run);
    expect(reason).toMatch(/^failed.*could not force it off.*lightsout drill box --force-off/);
    expect(reason).toContain(why);
    expect([serves(site.box), site.box.bootID()]).toEqual([true, "box-boot-4"]);
    expect(await drillLapsed(machine, site.runtime.settings, site.ports)).toContain("a drill could not force it off");
    // A request without a known outcome may still take effect.
    expect((await site.runtime.ledger.of(machine)).quarantine !== undefined).toBe(bmc.silent);
  });
});

test("after a failed forced power-off, only a drill that includes one is valid", async () => {
  const site = await startFed({}, "drilled");
  const lapsed = () => drillLapsed(machine, site.runtime.settings, site.ports);
  await site.ports.drills.failForceOff?.(machine);
  expect(await site.agreed(await drill(site, false))).toBe("ok");
  expect(await lapsed()).toContain("lightsout drill box --force-off");
  expect(await site.agreed(await drill(site, true))).toBe("ok");
  expect(await lapsed()).toBeUndefined();
});

test("a forced power-off that fails in the first drill is remembered", async () => {
  const site = await startFed({});
  const refusal = new DeviceError("LO_BMC_REFUSED", { target: machine, operation: "force-off", effect: "none" }, "HTTP 400");
  site.box.bmc.refuses = (verb) => (verb === "force-off" ? refusal : undefined);
  expect(await site.agreed(await drill(site))).toMatch(/^failed/);
  expect(await site.agreed(await drill(site, false))).toBe("ok");
  expect(await drillLapsed(machine, site.runtime.settings, site.ports)).toContain("lightsout drill box --force-off");
});

test("somebody else's power-off proves nothing, and the drill asks before it powers the machine on", async () => {
  const site = await startFed({});
  const { of } = site.ports.power;
  const run = await drill(site);
  await site.answer(run, true);
  const hasBegun = async () => (await site.journal(run)).some((entry) => "step" in entry && entry.step.startsWith("forced cycle: "));
  site.ports.power.of = (...given) => ({
    ...of(...given),
    async state(signal) {
      if (site.box.did.off === 1 && (await hasBegun())) site.box.press("off");
      return of(...given).state(signal);
    },
  });
  await site.until("its question", async () => (await site.summary(run))?.reason.includes("Somebody else powered box off"));
  expect([await site.agreed(run), cuts(site), (await stored(site))?.forceOff]).toEqual(["ok", 0, undefined]);
});

test("a Node that someone uncordons before the forced power-off is cordoned and drained again", async () => {
  const site = await startFed({});
  const { of } = site.ports.power;
  const run = await drill(site);
  await site.answer(run, true);
  const isAtCut = async () => (await site.journal(run)).some((entry) => "step" in entry && entry.step.startsWith("forced cycle: "));
  const { cluster } = site.ports;
  const { node } = cluster;
  let wasUncordoned = false;
  cluster.node = async (...given) => {
    if (!wasUncordoned && (await isAtCut())) {
      wasUncordoned = true;
      site.box.node.unschedulable = false;
    }
    return node(...given);
  };
  const cordonedAtCut: boolean[] = [];
  site.ports.power.of = (...given) => ({
    ...of(...given),
    off(permit, how) {
      if (how === "hard") cordonedAtCut.push(site.box.node.unschedulable);
      return of(...given).off(permit, how);
    },
  });
  expect([await site.agreed(run), wasUncordoned, cordonedAtCut]).toEqual(["ok", true, [true]]);
});

test.each([
  ["", "", 1],
  ["--no-force-off", "", 0],
  ["--yes", "", 0],
  ["", "--yes", 0],
  ["--force-off --yes", "--yes", 1],
])("drill %s, approve %s: %i forced power-offs", async (flags, approval, count) => {
  const site = await startFed({});
  await command(site, "drill", machine, ...flags.split(" ").filter(Boolean));
  const run = await site.running("drill", machine);
  await site.question(run);
  await (approval ? command(site, "approve", run, approval) : site.answer(run, true));
  expect([await site.ended(run), cuts(site)]).toEqual(["ok", count]);
});

test("a plan shows the forced power-off", async () => {
  const site = await startFed({});
  expect((await command(site, "drill", machine, "--plan", "--guards")).out).toMatch(/force-off box/);
  expect((await command(site, "drill", machine, "--plan", "--guards", "--no-force-off")).out).not.toMatch(/force-off box/);
  expect(site.sent()).toEqual([]);
});

test.each([
  [false, false, [undefined, undefined]],
  [undefined, false, ["passed", undefined]],
  ["if-safe", false, ["passed", undefined]],
  ["if-safe", true, [undefined, undefined]],
  [true, true, ["passed", "passed"]],
])("several drills with forceOff %s, approved with --yes: %s", async (forceOff, yes, expected) => {
  const site = await startFed({});
  site.world.storage.holders.set("other", "it runs Ceph OSD 3");
  const machines = [machine, "other"];
  const run = await site.say("drills-requested", { machines, ...(forceOff !== undefined && { forceOff }) });
  const question = await site.question(run);
  expect([question.includes("forced off once"), question.includes("except other")]).toEqual([
    forceOff !== false,
    typeof forceOff !== "boolean",
  ]);
  await (yes ? command(site, "approve", run, "--yes") : site.answer(run, true));
  expect(await site.ended(run)).toBe("ok");
  expect(await Promise.all(machines.map(async (name) => (await site.runtime.settings.drill(name))?.forceOff))).toEqual(expected);
});

test("the forced power-off is a planned outage that uses no budget and raises nothing", async () => {
  const { box, pass, rig } = await startSite({});
  const run = await rig.say("drill-requested", { machine: box.name, forceOff: true });
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  await pass(10);
  const { outages, total } = await readReport(rig, { since: rig.clock.now() - 60 * minutes });
  expect([outages.length > 0, total.unplannedOutages]).toEqual([true, 0]);
  const cut = (await rig.journal(run)).find((entry) => entry.is === "intent" && entry.verb === "force-off");
  expect(JSON.stringify(cut)).not.toContain("within budget");
  expect(await rig.runtime.attention.all()).toEqual([]);
});

test("both cycles count as cold boots, and the boot signal is calibrated as without the second", async () => {
  const [plain, forced] = [await fastSite({ post: 30 }), await fastSite({ post: 30, isDrilled: false })];
  forced.box.volumes = [];
  expect(await forced.rig.ended(await forced.runDrill({ forceOff: true }))).toBe("ok");
  await forced.pass(60);
  const cold = (await readBoots(forced.rig.runtime.store, forced.box.name)).filter((boot) => boot.cold);
  expect(cold.map(({ tookMs }) => tookMs)).toEqual([expect.closeTo(60_000, -4.5), expect.closeTo(60_000, -4.5)]);
  expect((await forced.failover())?.hungMs).toBe((await plain.failover())?.hungMs);
});
