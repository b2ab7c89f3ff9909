import { text } from "node:stream/consumers";
import { expect, test, vi } from "vitest";
import { exposition } from "#adapters/http/metrics.ts";
import { dayMs, runController } from "#events";
import { outagesController } from "#functions/monitoring/outages/controller.ts";
import { createRecorder } from "#functions/monitoring/outages/recorder.ts";
import { readReport } from "#functions/monitoring/outages/report.ts";
import { readFacts } from "#functions/shared/fleet/read-facts.ts";
import {
  attachEvidence,
  followOutages,
  machineLogKey,
  machineLogs,
  outageKey,
  outageRecords,
  readOutageLog,
  readPatterns,
} from "#functions/shared/records/outages.ts";
import { createRig } from "#test/adapters/http/rig.ts";
import { createTerminal } from "#test/simulate/terminal.ts";
import { minutes, startSite } from "../../repair/site.ts";
import { type Rig, startRig } from "../../rig.ts";
import { inNoTime, operatorOf } from "../../scaling/operator.ts";
import { alike, startAsleep, startSite as startScaling } from "../../scaling/site.ts";
import { logOf, outageOf } from "./history.ts";

const reportOf = (rig: Rig) => readReport(rig, { since: rig.clock.now() - dayMs });
const type = (rig: Rig, command: string) => inNoTime(rig, createTerminal(operatorOf(rig), rig.clock)(`lightsout ${command}`));
const patternsOf = async (rig: Rig) => (await rig.runtime.attention.all()).filter(({ id }) => /^(repeat-offender|shared-outages)/.test(id));
const evidence = { source: "talos", line: "Kernel panic in nv_secret+0x1", signature: "panic nv_secret" };

async function storeOutages({ runtime }: Rig, ...outages: ReturnType<typeof outageOf>[]) {
  for (const outage of outages) await outageRecords(runtime.store).change(outageKey(outage), () => outage);
}

test("the wait for an approval is in the report, the API and the histograms", async () => {
  const { box, pass, rests, rig } = await startSite({ trust: "ask" });
  box.hang();
  const { run } = await rests();
  await pass(10);
  const [open] = (await reportOf(rig)).outages;
  expect([open?.end, Math.round(Number(open?.waitingMs) / minutes)]).toEqual([undefined, 10]);
  await rig.answer(run, true, "bob");
  await pass(5);

  const { body } = await inNoTime(rig, createRig({}, operatorOf(rig)).send("GET", "/v1/report?since=1h&machine=w-01"));
  expect(body).toMatchObject({
    total: { machines: 1, unplannedOutages: 1, endedWithoutPerson: 0, waitingMs: expect.closeTo(10 * minutes, -4) },
    outages: [{ endedBy: { kind: "person", name: "bob", run }, versions: { os: "Talos (v1.13.9)" } }],
  });
  expect((await type(rig, "report --since 30d")).out).toMatch(
    /^Availability from 2026-01-01 00:00:00 .*% Outages.*Waiting for an operator: 10m.*bob +stopped responding/,
  );
  expect(JSON.parse((await type(rig, "report --json")).out).outages).toEqual(body.outages);
  const metrics = await text(exposition(await operatorOf(rig).figures(), { site: "test", version: "0" }));
  expect(metrics).toContain('lightsout_outage_duration_seconds_bucket{pool="workers",le="600"} 0');
  expect(metrics).toContain('lightsout_outage_duration_seconds_bucket{pool="workers",le="900"} 1');
  expect(metrics).toContain('lightsout_outage_pods_freed_seconds_count{pool="workers"} 1');
});

test.each([
  ["--since yesterday", "neither a duration nor a time"],
  ["--since 2025-02-30", "neither a duration nor a time"],
  ["--since 2099-01-01T10:00Z", "is not before now"],
  ["--since 1d --until 2d", "is not before 2d"],
  ["--pool gpu", "Pools: workers"],
  ["--machine nope", "nope"],
  ["--limit 0", "limit"],
  ["clear nope", "nope"],
])("report %s is refused", async (flags, message) => {
  const { exit, out } = await type(await startRig({ machines: ["a"] }), `report ${flags}`);
  expect([exit > 0, out]).toEqual([true, expect.stringContaining(message)]);
});

test("three crashes make a repeat offender, until an operator clears it", async () => {
  const { box, pass, rig } = await startSite();
  for (let crash = 0; crash < 3; crash += 1) {
    expect(await patternsOf(rig)).toEqual([]);
    box.panic(10_000);
    await pass(15);
  }
  expect(await patternsOf(rig)).toMatchObject([{ what: "w-01 had 3 unplanned outages in 30 days", severity: "normal" }]);
  expect((await type(rig, "report clear w-01")).exit).toBe(0);
  await pass(5);
  expect([await patternsOf(rig), (await reportOf(rig)).outages.length]).toEqual([[], 3]);
  expect((await operatorOf(rig).audit({ limit: 5, what: "clear-outages" })).entries).toMatchObject([{ kind: "request", machine: "w-01" }]);
});

test("a GPU workload that takes down two hosts on different days is named, without kernel text", async () => {
  const { box, pass, rig } = await startSite();
  const { runtime } = rig;
  const recent = followOutages(runtime, 10 * minutes, () => undefined);
  await machineLogs(runtime.store).change(machineLogKey("w-02"), (log) => log && { ...log, since: 0, next: 2 });
  await storeOutages(rig, outageOf("w-02", rig.clock.now() - 3 * dayMs, { suspects: ["default/Job/train-29450000"], evidence }));
  expect(await recent.read()).toEqual([]);
  box.pods.push({ name: "train", owner: "Job/train-29454320", risk: "gpu" });
  box.panic(10_000);
  await pass(1);
  for (const outage of await recent.read()) await attachEvidence(runtime.store, outage, evidence);
  await pass(8);

  const entries = await patternsOf(rig);
  expect(entries).toMatchObject([
    { what: expect.stringContaining("while running default/CronJob/train"), why: expect.stringContaining("crash signature") },
  ]);
  expect(JSON.stringify(entries)).not.toContain("nv_secret");
  expect((await reportOf(rig)).causes).toMatchObject([{ signature: evidence.signature }]);
  expect((await readPatterns(runtime.store)).offenders).toEqual([]);
});

test("a sick machine's outage has its diagnosis as the cause, and a held machine's outage is planned", async () => {
  const { box, pass, rig } = await startSite();
  box.sickness.begin("hung-runtime");
  await pass(10);
  box.sickness.mend();
  rig.world.machine("w-02").node.hold = { reason: "new fans" };
  await pass(1);
  rig.world.machine("w-02").panic(10_000);
  await pass(5);
  expect((await reportOf(rig)).outages).toMatchObject([
    { planned: true, cause: "maintenance" },
    { planned: false, cause: "runtime-down" },
  ]);
});

test("a requested power-off is no outage, and ends an open one without a recovery time", async () => {
  const { box, pass, rests, rig } = await startSite({ trust: "ask" });
  box.hang();
  await rig.answer((await rests()).run, false);
  await pass(5);
  for (const machine of ["w-01", "w-02"]) expect(await rig.ended(await rig.say("power-off-requested", { machine, hard: true }))).toBe("ok");
  await pass(20);
  for (const machine of ["w-01", "w-02"]) await rig.say("power-on-requested", { machine });
  await pass(15);
  const { outages, total } = await reportOf(rig);
  expect(outages).toMatchObject([
    { machine: "w-01", abandoned: true, endedBy: { name: "alice" }, waitingMs: expect.closeTo(5 * minutes, -4) },
  ]);
  expect([total.timeToRecover, total.offMs / minutes]).toEqual([undefined, expect.closeTo(42, -1)]);
});

test("a machine that is found off has that cause, also if it is fenced before its Node is Unknown", async () => {
  const { box, pass, rig } = await startSite();
  box.pods.push({ name: "train", owner: "Job/train", risk: "gpu" });
  box.press("off");
  await pass(5);
  expect((await reportOf(rig)).outages).toMatchObject([{ cause: "off", workloads: ["default/Job/train", "default/StatefulSet/db"] }]);
});

test("a planned restart from which the machine does not return becomes unplanned", async () => {
  const { box, pass, rig } = await startSite();
  box.sickness.begin("dead-disk", { atNextStart: true });
  expect(await rig.ended(await rig.say("power-cycle", { machine: "w-01" }))).toBe("failed");
  await pass(5);
  expect((await reportOf(rig)).outages).toMatchObject([{ planned: false, cause: "failed-run", end: undefined }]);
});

test.each([
  ["an announced shutdown", "announced", 3, (box) => Object.assign(box.host, { sick: "node is shutting down" })],
  ["a reboot in maintenance", "failed-run", 18, (box) => Object.assign(box.node, { unschedulable: true })],
])("%s is unplanned from the moment at which its recovery needs an operator", async (_, cause, mostPlanned, announce) => {
  const { box, pass, rig } = await startSite();
  announce(box);
  await pass(0.5);
  if (cause === "announced") box.press("off");
  else box.hang();
  await pass(60);
  const { outages, timeline, total } = await readReport(rig, { since: 0, machine: box.name });
  expect(outages).toMatchObject([{ planned: false, cause }]);
  expect(total.plannedMs).toBeGreaterThan(0);
  expect(total.plannedMs).toBeLessThan(mostPlanned * minutes);
  expect((total.plannedMs + total.unplannedMs) / minutes).toBeCloseTo(60, -0.5);
  expect(total.waitingMs).toBeGreaterThan(40 * minutes);
  expect(timeline[0]?.segments.map(({ state }) => state).slice(-2)).toEqual(["planned", "unplanned"]);
});

test("the outage of a held machine stays planned, and a new site's report starts at its first observation", async () => {
  const { box, pass, rig } = await startSite({ trust: "ask" });
  box.node.hold = { reason: "new fans" };
  await pass(1);
  box.press("off");
  await pass(40);
  const { since, total, unobserved } = await reportOf(rig);
  expect([total.unplannedMs, total.plannedOutages, unobserved]).toEqual([0, 1, []]);
  expect(rig.clock.now() - Date.parse(since)).toBeLessThan(60 * minutes);
});

test("sleep is no outage and saves what capacity reports, but a failed wake is an outage", async () => {
  const site = await startAsleep({ machines: alike(2) });
  await site.clock.sleep(60 * minutes);
  await site.ended(await site.say("wake-requested", { machine: "gpu-1" }));
  await site.clock.sleep(minutes);
  const { outages, total } = await reportOf(site);
  expect([outages, total.availability]).toEqual([[], 1]);
  expect(Number(total.savedKWh) / Number((await operatorOf(site).capacity({})).saved?.kWh)).toBeCloseTo(1, 1);

  site.world.machine("gpu-2").sickness.begin("dead-disk", { atNextStart: true });
  await site.ended(await site.say("wake-requested", { machine: "gpu-2" }));
  await site.clock.sleep(2 * minutes);
  expect((await reportOf(site)).outages).toMatchObject([{ machine: "gpu-2", cause: "failed-run", end: undefined }]);
});

test("a repeat offender is woken last, although it fits best", async () => {
  const site = await startScaling({
    machines: [
      { name: "small", gpus: 1 },
      { name: "large", gpus: 2 },
    ],
  });
  await site.clock.sleep(minutes);
  await machineLogs(site.runtime.store).change(machineLogKey("small"), (log) => log && { ...log, since: 0, next: 4 });
  await storeOutages(site, ...[1, 2, 3].map((number) => outageOf("small", site.clock.now() - number * dayMs, { number })));
  await site.clock.sleep(20 * minutes);
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(5 * minutes);
  expect(site.on()).toEqual(["large"]);
  site.world.workloads.set("train", { replicas: 3, gpus: 1 });
  await site.clock.sleep(5 * minutes);
  expect(site.on()).toEqual(["small", "large"]);
});

test("two leaders write one record, also after the store has refused writes", async () => {
  const { box, pass, rig } = await startSite();
  const stop = runController(rig.runtime, { ...outagesController(rig.runtime, rig.ports, rig.ports.cluster), name: "second" });
  await pass(1);
  const { kv } = rig.runtime.store;
  const { put } = kv;
  const broken = vi
    .spyOn(kv, "put")
    .mockImplementation((...args) => (args[0] === "outages" ? Promise.reject(new Error("no space")) : put(...args)));
  box.panic(10_000);
  await pass(8);
  expect(JSON.stringify(await rig.runtime.attention.all())).toContain("record outages");
  broken.mockRestore();
  await pass(3);
  box.panic(10_000);
  await pass(5);
  await stop();
  const restart = { cause: "restarted", durationMs: expect.closeTo(45_000, -4.3) };
  expect((await reportOf(rig)).outages).toMatchObject([restart, restart]);
});

test("a quiet fleet costs no request per machine", async () => {
  const { pass, rig } = await startSite();
  const reads = vi.spyOn(rig.runtime.store.kv, "get");
  await pass(10);
  expect(new Set(reads.mock.calls.flatMap(([bucket, key]) => (bucket === "outages" ? key : [])))).toEqual(new Set(["coverage"]));
});

test("outages are deleted after 90 days or beyond 1,000 of a machine, and a removed machine's outage ends", async () => {
  const rig = await startRig({ machines: ["a"], watch: ["recovery", "outages", "outage-retention"] });
  await rig.clock.sleep(30_000);
  const now = rig.clock.now();
  const logs = machineLogs(rig.runtime.store);
  await logs.change(machineLogKey("gone"), () => logOf("gone", { next: 3 }));
  await logs.change(machineLogKey("a"), (log) => log && { ...log, next: 1001 });
  await storeOutages(
    rig,
    outageOf("a", now - dayMs),
    outageOf("gone", now - 91 * dayMs),
    outageOf("gone", now - 89 * dayMs, { number: 2 }),
    outageOf("gone", now, { number: 3, end: undefined }),
  );
  rig.world.machine("a").panic(1000, "kexec");
  await rig.clock.sleep(6 * minutes);
  // A wrong clock must not delete the rest.
  rig.clock.set(400 * dayMs);
  await rig.clock.sleep(6 * minutes);
  const { outages } = await readOutageLog(rig.runtime);
  expect(outages.map(outageKey).sort()).toEqual(["outage.a.1001", "outage.gone.2", "outage.gone.3"]);
  expect(outages.find(({ number }) => number === 3)).toMatchObject({ isAbandoned: true, end: expect.any(Number) });
});

test("a machine that is ordered off just as it returns with a new boot has one outage", async () => {
  const rig = await startRig({ machines: ["a"] });
  const { cluster, inventory } = rig.ports;
  const record = createRecorder(rig.runtime, rig.ports);
  const node = await inNoTime(rig, cluster.node("a"));
  const facts = (await readFacts(rig, { nodes: new Map() }))(inventory.machine("a"));
  await record({ state: "up", at: rig.clock.now(), node }, facts);
  await record({ state: "down", at: rig.clock.now(), node }, facts);
  // Its time is ahead, as after a clock that was set back.
  const returning = { state: "returning", at: rig.clock.now() + minutes, node: node && { ...node, bootID: "new" } } as const;
  expect(await record(returning, { ...facts, entry: { ...facts.entry, want: "off" } })).toBe(false);
  expect((await readOutageLog(rig.runtime)).outages).toMatchObject([{ isAbandoned: true, endBootId: "new" }]);
});
