import { expect, test } from "vitest";
import { machineTable } from "#adapters/cli/machine-table.ts";
import { exposition } from "#adapters/http/metrics.ts";
import { startRig } from "../rig.ts";
import { operatorOf, screenOf } from "../scaling/operator.ts";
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
  expect((await screenOf(rig).board()).machines).toMatchObject([{ readiness: "recover" }, { readiness: "blocked", unprotected: true }]);
  expect((await operator.summary()).ok).toBe(false);
  const metrics = (await Array.fromAsync(exposition(await operator.figures(), operator))).join("");
  expect(metrics).toMatch(/^lightsout_machine_recovery_readiness\{machine="worker-02",.*state="blocked",code="identity"\} 1$/m);
});
