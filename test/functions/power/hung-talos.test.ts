// The Talos API of a Ready worker hangs, and a restart cures it.
import { expect, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import { defineFunction, defineMachineEvent } from "#functions/mod.ts";
import { startRig } from "../rig.ts";
import { pi, serves, startFed } from "./outlets/mains-site.ts";

const machine = "w-01";
const restart = defineFunction({ id: "apid-down", apiVersion: 2, on: defineMachineEvent("apid-down") }, async ({ step }) => {
  await step.restart("restart", machine, { how: "power-cycle" });
});

test.for([
  ["the restart template", "apid-down", "external"],
  ["an operator's power cycle", "power-cycle", "operator"],
] as const)("%s drains and restarts a worker whose Talos API has hung", async ([, type, origin]) => {
  const functions = [...(await loadFunctions(undefined)), { ...restart, own: "added" as const }];
  const rig = await startRig({ machines: [machine, "w-02", "w-03"], functions, watch: true });
  const box = rig.world.machine(machine);
  box.pods = [{ name: "web", owner: "Deployment/web" }];
  await rig.clock.sleep(5 * 60_000);
  box.system.faults.silent = true;
  await rig.clock.sleep(10 * 60_000);

  const run = await rig.say(type, { machine }, { origin });
  for (let seconds = 0; seconds < 300; seconds += 2) {
    await rig.clock.sleep(2000);
    if (box.did.off > 0) box.system.faults.silent = false;
  }
  const reasons = (await rig.runsOf(machine)).map(({ reason, status }) => `${status}: ${reason}`).join("\n");
  expect([(await rig.lines(run)).at(-1), box.did.on, box.pods, box.node.unschedulable], reasons).toEqual(["finished ok", 1, [], false]);
});

test.for([
  ["a power cycle at its outlet", pi, "power-cycle"],
  ["a drill", {}, "drill-requested"],
] as const)("%s drains and restarts it after an approval", async ([, facts, type]) => {
  const { agreed, box, clock, order, until } = await startFed(facts, "drilled");
  box.system.faults.silent = true;
  await clock.sleep(10 * 60_000);
  const drains = box.did.drain;
  void until("it is off", () => box.power() === "off").then(() => Object.assign(box.system.faults, { silent: false }));
  expect([await agreed(await order(type)), box.did.drain > drains, serves(box)]).toEqual([expect.stringMatching(/^ok/), true, true]);
});
