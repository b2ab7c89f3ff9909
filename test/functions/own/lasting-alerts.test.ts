// Alerts that begin during a boot, or outlive their restart.
import { expect, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import { openTriggers } from "#config/wire/triggers.ts";
import { defineFunction, defineMachineEvent } from "#functions/mod.ts";
import { rack, startRig } from "../rig.ts";

const machine = "gpu-02";
const builtin = await loadFunctions(undefined);
const alertmanager = { tls: {}, match: {}, machineLabels: ["node"], alerts: { Stuck: { event: "stuck", match: {}, data: {} } } };

const fixRequested = defineMachineEvent("fix-requested");
const fix = defineFunction({ id: "fix", apiVersion: 2, on: fixRequested }, async ({ step }) => {
  await step.restart("restart", machine, { how: "power-cycle" });
});

async function start(handler = ({ step }) => step.restart("restart", machine, { how: "power-cycle" })) {
  const own = defineFunction(
    { id: "own", apiVersion: 2, on: defineMachineEvent("stuck") },
    async (context) => void (await handler(context)),
  );
  const rig = await startRig({ machines: rack.slice(0, 3), functions: [...builtin, own, fix], watch: ["attention"] });
  await rig.pass(1);
  const { alerts } = openTriggers({ alertmanager }, { worker: rig.worker, inventory: rig.ports.inventory, readinessOf: () => "true" });
  /** Sends the alert, and returns the problems five minutes later. */
  const alert = async (since: number, status = "firing") => {
    await alerts({ alerts: [{ status, labels: { alertname: "Stuck", node: machine }, startsAt: new Date(since).toISOString() }] });
    await rig.pass(5);
    return (await rig.entries()).map(({ id }) => id);
  };
  return { rig, alert, box: rig.world.machine(machine) };
}

test.each([
  ["upgrade-requested", { version: "v1.14.0", cold: true }],
  ["power-cycle", {}],
])("an alert that began at any time during the boot of %s causes no restart, but a later one does", async (type, data) => {
  const { alert, box, rig } = await start();
  box.host.bootMs = 120_000;
  const run = await rig.say(type, { machine, ...data });
  expect(await rig.ended(run)).toBe("ok");
  const { at } = (await rig.journal(run)).at(-1);
  const boot = box.bootID();
  for (const beforeMs of [100_000, 30_000, 2000]) await alert(at - beforeMs);
  expect(box.bootID()).toBe(boot);
  expect(await alert(at - 100_000), "a skipped alert that keeps firing").toEqual(["alert-persists/gpu-02"]);
  await alert(at + 1000);
  expect(box.bootID()).not.toBe(boot);
});

test.each([
  ["its own function", undefined],
  ["an invoked function", ({ step }) => step.invoke("fix", fixRequested, { machine })],
])("an alert that outlives the restart by %s is listed until it is resolved", async (_, handler) => {
  const { alert, box, rig } = await start(handler);
  const since = rig.clock.now();
  expect([await alert(since), await alert(since)]).toEqual([[], []]);
  await rig.pass(10);
  expect(await alert(since)).toEqual(["alert-persists/gpu-02"]);
  expect([await alert(since, "resolved"), box.did.on]).toEqual([[], 1]);
});

test("an alert that requests no restart is not listed", async () => {
  const { alert, rig } = await start(({ step }) => step.run("open a ticket", () => undefined));
  const since = rig.clock.now();
  await alert(since);
  await rig.ended(await rig.say("power-cycle", { machine }));
  await rig.pass(15);
  expect(await alert(since)).toEqual([]);
});
