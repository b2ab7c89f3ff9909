import { expect, test } from "vitest";
import { createStorms } from "#events";
import { defineFunction, defineMachineEvent } from "#functions/mod.ts";
import { surveyReadiness } from "#functions/operator/readiness/survey.ts";
import powerOff from "#functions/power/power-off.ts";
import powerOn from "#functions/power/power-on.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import coldStart from "#functions/ups/cold-start.ts";
import { rack, startRig, untouched } from "../rig.ts";

const minutes = 60_000;
const morning = defineFunction({ id: "morning", apiVersion: 2, on: defineMachineEvent("morning") }, async ({ event, step }) => {
  await step.powerOn("start", event.data.machine);
});

/** Six workers, of which two failures together are a mass failure. */
async function smallSite() {
  const rig = await startRig({
    machines: rack.slice(0, 6),
    functions: [nodeLost, powerOn, powerOff, coldStart, morning],
    watch: ["recovery", "late-leases", "storms", "power", "attention"],
  });
  const { clock, guardsOver, ports, runtime, worker, world } = rig;
  await clock.sleep(minutes);
  return {
    rig,
    boxes: world.machines(),
    pass: rig.pass,
    storms: () => createStorms(runtime.store).all(),
    problems: async (kind: string) => (await runtime.attention.all()).filter((entry) => entry.kind === kind),
    readiness: async () =>
      (await surveyReadiness({ runtime, runs: worker.runs, ports, guardsOver })).map(({ readiness }) => readiness.code ?? readiness.state),
  };
}

const fiveProtected = Array(5).fill("recover");

test("an old failure leaves the others protected, and is no mass failure together with the next hang", async () => {
  const { boxes, pass, readiness, storms } = await smallSite();
  boxes[0].sickness.begin("dead-kubelet");
  await pass(3);
  expect((await readiness()).slice(1)).toEqual(Array(5).fill("storm"));
  await pass(12);
  expect((await readiness()).slice(1)).toEqual(fiveProtected);
  boxes[2].hang();
  await pass(6);
  expect([await storms(), boxes[2].did.off, boxes[2].isReady()]).toEqual([[], 1, true]);
});

test("a mass failure names only the machines that failed together, and does not end by growing old", async () => {
  const { boxes, pass, problems } = await smallSite();
  boxes[0].sickness.begin("dead-kubelet");
  await pass(12);
  for (const box of boxes.slice(1, 3)) box.isolate();
  await pass(35);
  expect(await problems("storm")).toMatchObject([{ severity: "urgent", machines: ["gpu-02", "gpu-03"] }]);
  expect([boxes[1].did, boxes[2].did]).toEqual([untouched, untouched]);
});

test.for(["power-on-requested", "morning", "cold-start-requested"])(
  "machines that boot slowly after %s are no mass failure",
  async (event) => {
    const { boxes, pass, rig, storms } = await smallSite();
    const dark = boxes.slice(0, 3);
    for (const box of dark) {
      box.host.bootMs = 3 * minutes;
      box.press("off");
    }
    await pass(3);
    // The Nodes may have become Unknown before their BMCs were read.
    await createStorms(rig.runtime.store).change(() => []);
    if (event === "cold-start-requested") await rig.answer(await rig.say(event, {}), true);
    else for (const { name } of dark) await rig.say(event, { machine: name });
    await rig.until("all serve", () => dark.every((box) => box.isReady()), 10 * minutes);
    expect(await storms()).toEqual([]);
  },
);

test("machines that fail together soon after their power-on are a mass failure", async () => {
  const { boxes, pass, rig, storms } = await smallSite();
  const dark = boxes.slice(0, 2);
  for (const box of dark) box.press("off");
  await pass(2);
  for (const run of await Promise.all(dark.map(({ name }) => rig.say("power-on-requested", { machine: name })))) await rig.ended(run);
  await pass(0.5);
  for (const box of dark) box.isolate();
  await pass(1.5);
  expect(await storms()).toMatchObject([{ group: "the fleet" }]);
});

test("a Ready Node whose lease is minutes late is a problem, and blocks no other machine", async () => {
  const { boxes, pass, problems, readiness } = await smallSite();
  boxes[0].host.leaseStuck = true;
  await pass(2);
  expect(await problems("late-lease")).toEqual([]);
  await pass(3);
  expect(await problems("late-lease")).toMatchObject([{ machines: ["gpu-01"], hands: expect.stringContaining("kube-controller-manager") }]);
  await pass(7);
  expect(await readiness()).toEqual(["late-lease", ...fiveProtected]);
  boxes[0].host.leaseStuck = false;
  await pass(2);
  expect([await problems("late-lease"), await readiness()]).toEqual([[], ["recover", ...fiveProtected]]);
});

test("an API that fails before any grace period ends is a problem until one does", async () => {
  const { pass, problems, readiness, rig } = await smallSite();
  const flap = async (times: number) => {
    for (let count = 0; count < times; count += 1)
      for (const reachable of [false, true]) {
        rig.world.api.reachable = reachable;
        await pass(0.4);
      }
  };
  await flap(2);
  expect(await readiness()).not.toContain("cluster-unstable");
  await flap(10);
  expect(new Set(await readiness())).toEqual(new Set(["cluster-unstable"]));
  expect(await problems("cluster-unstable")).toMatchObject([{ severity: "urgent", commands: ["lightsout doctor"] }]);
  await pass(2);
  expect([await problems("cluster-unstable"), await readiness()]).toEqual([[], ["recover", ...fiveProtected]]);
});

test("a failed recovery is no mass failure together with a failure from hours before", async () => {
  const { boxes, pass, readiness, rig, storms } = await smallSite();
  boxes[0].sickness.begin("dead-kubelet");
  await pass(75);
  boxes[2].host.neverBoots = true;
  boxes[2].hang();
  await rig.until("its recovery fails", async () => (await rig.runtime.ledger.of(boxes[2].name)).quarantine);
  await pass(15);
  expect([await storms(), (await readiness())[4]]).toEqual([[], "storm"]);
});
