import { expect, test } from "vitest";
import { createOperatorApi } from "#functions/operator/operator.ts";
import { createRig } from "#test/events/runtime/rig.ts";
import { pressed, toyFunction } from "#test/events/runtime/toy.ts";

/** The operator's API over one worker that runs a function which acts on nothing and takes its time. */
async function operator() {
  const rig = createRig();
  const nap = toyFunction(
    async ({ step }) => {
      await step.run("nap", () => rig.clock.sleep(600_000), { timeout: "1h" });
    },
    { acts: [] },
  );
  const { worker } = await rig.spawn({ functions: [nap] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(nap, id, "started");
  const rest = { ports: {}, stopFile: () => undefined, arms: undefined, guardsOver: () => [], drills: false };
  const options = { worker, clusterHealth: () => "ok", configs: { refused: () => undefined }, ...rest };
  return { rig, worker, run: rig.run(nap, id), operator: createOperatorApi(options as unknown as Parameters<typeof createOperatorApi>[0]) };
}

test("a run that has just begun is shown before it is in the index", async () => {
  const { operator: shown, worker, run } = await operator();
  expect(await worker.runs.get(run)).toBeUndefined();
  expect(await shown.run(run)).toMatchObject({
    summary: { run, status: "queued", function: "toy", key: "box" },
    journal: [{ is: "started" }],
  });
  const stop = await shown.follow(run, () => undefined);
  await stop();
});

test("a run in the index is shown as listed there and found by the beginning of its id, and an unknown run is not found", async () => {
  const { operator: shown, rig, run } = await operator();
  await rig.clock.sleep(1000);
  expect(await shown.run(run.slice(0, 8))).toMatchObject({ summary: { run, status: "running", step: "nap" } });
  expect(await shown.run("0123456789abcdef01234567")).toBeUndefined();
});

test("the health check counts the open runs and what needs a person without listing them again", async () => {
  const { operator: shown, rig, worker } = await operator();
  await shown.health();
  const { attention, store } = worker.runtime;
  await rig.clock.sleep(1000);
  await attention.raise({ id: "fans", severity: "urgent", what: "The fans have stopped", machines: [], commands: [] });
  store.kv.list = () => Promise.reject(new Error("a bucket is listed"));
  expect(await shown.health()).toMatchObject({ runs: { working: 1 }, attention: { urgent: 1 } });
});
