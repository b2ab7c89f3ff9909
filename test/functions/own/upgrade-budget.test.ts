import { expect, test } from "vitest";
import { upgradeRequested } from "#functions/mod.ts";
import { lastOf, lost, rack } from "../rig.ts";
import { machine, own, startOwn, version } from "./own-rig.ts";

const machines = rack.slice(0, 7);

async function upgradeAsProgram({ worker }, name) {
  const sender = { origin: "operator", source: "test", actor: "ci", isProgram: true };
  return (await worker.accept({ ...sender, type: "upgrade-requested", data: { machine: name, version } })).runs[0];
}

test.for([
  ["one after another", 1],
  ["all at once", 1],
  ["all at once", 7],
])("a pipeline requests seven upgrades, %s, with maxUnavailable %i", async ([how, maxUnavailable]) => {
  const { rig } = await startOwn([], { machines, policy: { upgrade: { soak: "10m", within: "20m", maxUnavailable } } });
  const runs = [];
  for (const name of machines) {
    runs.push(await upgradeAsProgram(rig, name));
    if (how === "one after another") await rig.ended(runs.at(-1));
  }
  for (const run of runs) expect(await rig.ended(run), await lastOf(rig, run)).toBe("ok");
});

test("a successful upgrade does not cost a machine a recovery", async () => {
  const { box, rig } = await startOwn([], { machines });
  expect(await rig.ended(await upgradeAsProgram(rig, machine))).toBe("ok");
  expect(await rig.ended(await lost(rig, machine))).toBe("ok");
  await rig.pass(60);
  await lost(rig, machine);
  await rig.pass(15);
  expect(box.did.on).toBe(2);
});

test("an upgrade that rolls back uses the budget", async () => {
  const { box, rig } = await startOwn([], { budget: { fleet: "1/24h" } });
  box.system.faults.badVersions.set(version, "crashes");
  expect(await rig.ended(await upgradeAsProgram(rig, machine))).toBe("failed");
  const next = await upgradeAsProgram(rig, "gpu-01");
  expect([await rig.ended(next), await lastOf(rig, next)]).toEqual(["refused", expect.stringContaining("budget for programs is used up")]);
});

test("a function's own limit counts successful upgrades, although the site's budget does not", async () => {
  const upgradeEach = async ({ step }) => {
    for (const name of machines) await step.invoke(name, upgradeRequested, { machine: name, version });
  };
  const { rig, send } = await startOwn([own("own", upgradeEach, { limit: { fleet: "2/24h" } })], { budget: { fleet: "1/24h" } });
  expect([await rig.ended(await send()), rig.world.machines().map(({ did }) => did.upgrade)]).toEqual(["refused", [1, 1, 0]]);
});
