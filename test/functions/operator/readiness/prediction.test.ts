import { expect, test } from "vitest";
import { machineTable } from "#adapters/cli/machine-table.ts";
import { exposition } from "#adapters/http/metrics.ts";
import { createTrials } from "#functions/shared/fleet/trials.ts";
import { startRig } from "../../rig.ts";
import { operatorOf, screenOf } from "../../scaling/operator.ts";
import { board, deviceError, type Site, startSite } from "./site.ts";

const outlet = { mains: { kind: "shelly", address: "192.0.2.200" } };

// biome-ignore format: a table
const cases: [readiness: string, result: string, prepare: (site: Site) => unknown, worker?: object, machine?: string][] = [
  ["recover", "ok", () => undefined],
  ["recover", "ok", () => undefined, {}, "cp-1"],
  ["ask trust", "asking", ({ cli }) => cli("trust w-1 ask")],
  ["ask drill-lapsed", "asking", ({ box }) => Object.assign(box.bmc.identity, { firmware: "2.0" })],
  ["ask pet", "asking", ({ box }) => Object.assign(box, { pods: [{ name: "db", irreplaceable: "pet" }] })],
  ["ask bmc-unreachable", "asking", ({ box }) => Object.assign(box.bmc, { silent: true }), outlet],
  ["ask maintenance", "waiting", ({ box }) => Object.assign(box.node, { unschedulable: true })],
  ["observe trust", "observed", ({ cli }) => cli("trust w-1 observe")],
  ["blocked hold", "refused", ({ cli }) => cli("hold w-1 --reason disks")],
  ["blocked freeze", "waiting", ({ cli }) => cli("freeze --reason audit")],
  ["blocked identity", "refused", ({ box }) => Object.assign(box.bmc.identity, { uuids: [board.uuid] })],
  ["blocked bmc-login", "waiting", ({ faults }) => Object.assign(faults, { login: deviceError("LO_BMC_AUTH", "HTTP 401") })],
  ["blocked quorum", "waiting", ({ world: { etcd } }) => etcd.alarms.push({ member: etcd.members[1].id, alarm: "corrupt" }), {}, "cp-1"],
  ["unknown bmc-unreachable", "waiting", ({ box }) => Object.assign(box.bmc, { silent: true })],
  ["unknown cluster", "not started", ({ world }) => Object.assign(world.api, { reachable: false })],
];

test.for(cases)("if the readiness is %s, the recovery after a hang is %s", async ([expected, result, prepare, worker, name = "w-1"]) => {
  const site = await startSite({ worker });
  await prepare(site);
  await site.pass(11);
  const { readiness } = await site.json(`why ${name}`);
  expect(`${readiness.state} ${readiness.code ?? ""}`.trim()).toBe(expected);
  expect((await site.json("machines")).machines.find((row) => row.name === name).readiness).toEqual(readiness);

  const box = site.world.machine(name);
  box.hang();
  await site.pass(15);
  const run = (await Array.fromAsync(site.running.worker.runs.newest(name))).findLast((one) => one.function === "node-lost");
  expect(run?.outcome?.status ?? run?.status ?? "not started").toBe(result);
  expect(box.did.off).toBe(result === "ok" ? 1 : 0);
  expect((await site.status()).ok).toBe(result === "ok");
});

test("the table, the dashboard, the summary and the metrics show a block", async () => {
  const rig = await startRig({ machines: ["worker-01", "worker-02"], watch: true });
  rig.world.machine("worker-02").node.systemUUID = board.uuid;
  await rig.clock.sleep(90_000);
  const operator = operatorOf(rig);
  const [heads, first, second] = machineTable((await operator.machines()).machines, { columns: 80 });
  expect([heads, first, second].join("\n")).toMatch(/IDENTITY.*RECOVERY\n.*recover\n.*blocked$/);
  expect((await screenOf(rig).board()).machines).toMatchObject([
    { readiness: "recover" },
    { readiness: "blocked", unprotected: true, servesUnprotected: true },
  ]);
  expect((await operator.summary()).ok).toBe(false);
  const metrics = (await Array.fromAsync(exposition(await operator.figures(), operator))).join("");
  expect(metrics).toMatch(/^lightsout_machine_recovery_readiness\{machine="worker-02",.*state="blocked",code="identity"\} 1$/m);
  expect(metrics.match(/^lightsout_machine_unprotected.*/gm)).toEqual([expect.stringMatching(/"worker-02",.*class="fault"\} 1$/)]);
});

test("an etcd alarm leaves no machine protected, until it is cleared", async () => {
  const { json, pass, status, world } = await startSite();
  world.etcd.alarms.push({ member: world.etcd.members[0].id, alarm: "no-space" });
  await pass(5);
  expect((await json("why w-1")).readiness).toMatchObject({ state: "blocked", code: "etcd-alarm" });
  expect((await status()).readiness).toMatchObject({ recover: 0, blocked: 5 });
  world.etcd.alarms.length = 0;
  await pass(5);
  expect((await status()).readiness).toMatchObject({ recover: 5, blocked: 0 });
});

test("during a recovery, status asks no question and offers no recovery of healthy machines", async () => {
  const { box, cli, json, pass } = await startSite();
  box.hang();
  for (let waited = 0; box.did.off === 0 && waited < 15; waited += 0.05) await pass(0.05);
  expect([box.did.off, (await json("why w-1")).readiness]).toMatchObject([1, { state: "blocked", code: "lost" }]);
  expect((await cli("status")).out).not.toMatch(/\?|lightsout\s+recover/);
});

test("a machine is not protected during a configuration trial", async () => {
  const { json, pass, running } = await startSite();
  const { clock, store } = running.worker.runtime;
  await createTrials(store).set("w-1", { from: "a", to: "b", bootId: "boot", startedAt: clock.now() });
  await pass(1);
  expect((await json("why w-1")).readiness).toMatchObject({ state: "blocked", code: "trial" });
  await pass(7);
  expect((await json("why w-1")).readiness).toEqual({ state: "recover" });
});

test("a parked upgrade blocks the recovery of its machine, as predicted", async () => {
  const { box, cli, json, pass } = await startSite();
  box.system.faults.sequences = { end: "lost", seen: "none of its events was seen" };
  await cli("upgrade w-1 --to v1.14.0");
  await pass(10);
  expect((await json("why w-1")).readiness).toMatchObject({ state: "blocked", code: "parked" });
  box.hang();
  await pass(15);
  expect(box.did.off).toBe(0);
});

test.for([
  [2, 5, { state: "blocked", code: "storm", class: "wait" }, 0],
  [2, 15, { state: "recover" }, 1],
  [8, 15, { state: "recover" }, 1],
])(
  "among %i workers, %i minutes after a loss, the prediction knows whether the next is a mass failure",
  async ([workers, minutes, readiness, cuts]) => {
    const names = ["cp-1", "cp-2", "cp-3", ...Array.from({ length: workers }, (_, index) => `w-${index + 1}`)];
    const { box, cli, json, pass, world } = await startSite({ names });
    await cli("trust w-2 observe");
    world.machine("w-2").hang();
    await pass(minutes);
    expect((await json("why w-1")).readiness).toMatchObject(readiness);
    box.hang();
    await pass(10);
    expect(box.did.off).toBe(cuts);
  },
);
