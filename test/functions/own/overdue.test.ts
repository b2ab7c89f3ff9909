import { expect, test } from "vitest";
import * as lo from "#functions/mod.ts";
import { loadOwnFunction } from "#test/releases/own-function.ts";
import { rack } from "../rig.ts";
import { machine, own, startOwn } from "./own-rig.ts";

const coolDown = await loadOwnFunction("0.6.0", "cool-down");
const poll = async (step, options = {}) => {
  for (let round = 0; ; round += 1) await step.sleep(`wait ${round}`, "2m", options);
};

test("a polling loop of 0.6.0 is reported with its machine after its timeout, and then the machine is reported as left off", async () => {
  const { problems, rig, send } = await startOwn([coolDown], { watch: true });
  const run = await send();
  await rig.pass(30);
  expect(await problems()).toEqual([]);
  await rig.pass(15);
  expect(await problems()).toMatchObject([{ kind: "function-overdue", machines: [machine] }]);
  expect((await problems())[0].commands[0]).toContain(`lightsout cancel ${run.slice(0, 12)}`);
  await rig.say("run-cancel-requested", { run });
  await rig.pass(2);
  expect(await problems()).toMatchObject([{ kind: "left-off", machines: [machine] }]);
});

test.for([
  ["a drain", (step, ports) => lo.takeOutOfService(machine, step, ports, false), [machine]],
  ["an emitted power-off", (step) => step.emit("off", lo.powerOffRequested, { machine: "gpu-01" }), ["gpu-01", machine]],
])("a loop after %s is reported", async ([, begin, machines]) => {
  const options = { timeout: "3m", acts: ["cordon"], uses: ["inventory", "power", "cluster"] };
  const spec = own("own", ({ ports, step }) => begin(step, ports).then(() => poll(step)), options);
  const { problems, rig, send } = await startOwn([spec], { watch: true });
  await send();
  await rig.pass(8);
  expect(await problems()).toMatchObject([{ kind: "function-overdue", machines }]);
});

async function nightly({ step }) {
  await step.powerOff("off", machine);
  await step.sleep("the night", "20m");
  await step.sleep("a little longer", "1m");
  for (const name of rack.slice(0, 3)) {
    await step.powerOn(`on ${name}`, name);
    await step.sleep(`after ${name}`, "3m");
  }
}

test.for([
  ["a nightly function that pauses between its power-ons", nightly, "finished"],
  ["a loop with paused: true", ({ step }) => poll(step, { paused: true }), "waiting"],
])("%s is not overdue", async ([, handler, status]) => {
  const { rig, send } = await startOwn([own("own", handler, { timeout: "3m" })]);
  const run = await send();
  await rig.pass(40);
  expect([(await rig.summary(run)).status, (await rig.journal(run)).filter(({ overdue }) => overdue)]).toEqual([status, []]);
});
