import { expect, test, vi } from "vitest";
import { operatorOf } from "./operator.ts";
import { alike, minutes, startAsleep } from "./site.ts";

/** Sleeping machines, and a cluster that takes Events on pods if `answer` says so. */
async function start(machines: number, answer = async () => true) {
  const site = await startAsleep({ machines: alike(machines) });
  const tellPod = vi.fn((_pod: string, _event: { id: string; message: string }) => answer());
  site.ports.scheduling.tellPod = tellPod;
  return { site, tellPod, workloads: site.world.workloads };
}

test("why pod, capacity and one Event name the machine and the time at which it then serves", async () => {
  const { site, tellPod, workloads } = await start(1);
  const operator = operatorOf(site);
  workloads.set("first", { replicas: 1, gpus: 1 });
  await site.clock.sleep(15_000);
  expect((await operator.whyPod("default/first-0")).answer).toContain("No boot has been measured yet");
  await site.clock.sleep(5 * minutes);
  workloads.set("first", { replicas: 0 });
  await site.clock.sleep(20 * minutes);
  tellPod.mockClear();

  workloads.set("model", { replicas: 1, gpus: 1 });
  await site.clock.sleep(15_000);
  const { machine, readyAt = "" } = await operator.whyPod("default/model-0");
  await site.clock.sleep(10_000);
  expect([machine, (await operator.capacity()).machines[0]?.readyAt]).toEqual(["gpu-1", readyAt]);
  await site.until("the pod runs", () => workloads.running("model").length > 0);
  expect(Math.abs(site.clock.now() - Date.parse(readyAt))).toBeLessThan(5000);
  const message = expect.stringMatching(`^Waking gpu-1 for this pod. A boot takes about .* be ready at ${readyAt.slice(0, 19)}Z$`);
  expect(tellPod.mock.calls).toMatchObject([["default/model-0", { message }, {}]]);
});

test("of thousands of pods, only some for each wake get an Event", async () => {
  const { site, tellPod, workloads } = await start(2);
  workloads.set("many", { replicas: 2000, cpu: 0.5 });
  await site.clock.sleep(40_000);
  const byWake = Map.groupBy(tellPod.mock.calls, ([, { id }]) => id);
  expect([...byWake.values()].map((calls) => new Set(calls.map(([pod]) => pod)).size)).toEqual([20, 20]);
  expect(tellPod).toHaveBeenCalledTimes(40);
});

test.each([
  ["refuses", async () => false],
  ["never answers", () => new Promise<boolean>(() => undefined)],
])("the wake goes on if the cluster %s the Event, which is not sent again and again", async (_, answer) => {
  const { site, tellPod, workloads } = await start(1, answer);
  workloads.set("model", { replicas: 1, gpus: 1 });
  await site.clock.sleep(5 * minutes);
  expect([workloads.running("model"), await site.attention(), tellPod.mock.calls.length]).toEqual([["gpu-1"], [], 1]);
});

test.each([
  [[2, 2], "fits, but it leaves more devices idle than gpu-1 (1 vs. 0)"],
  [[2, 4], "fits, but it leaves more devices idle than gpu-1"],
])("why pod groups machines with %j GPUs by their reason, and shows the figures only if they agree", async (others, why) => {
  const site = await startAsleep({ machines: [1, ...others].map((gpus, index) => ({ name: `gpu-${index + 1}`, gpus })) });
  site.world.workloads.set("model", { replicas: 1, gpus: 1 });
  await site.clock.sleep(15_000);
  expect((await operatorOf(site).whyPod("default/model-0")).others).toEqual([{ machines: ["gpu-2", "gpu-3"], why }]);
});
