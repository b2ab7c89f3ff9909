import { expect, onTestFinished, test } from "vitest";
import { kubeletCertificatesController } from "#adapters/cluster/kubelet-certificate-watcher.ts";
import { createMemoryStore, createWorker, runController } from "#events";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";

function watching() {
  const clock = createFakeTime().clock();
  const store = createMemoryStore({ clock });
  const world = createFakeWorld(clock, { machines: ["gpu-01", "gpu-02"] });
  const notes: string[] = [];
  const log = { fact: () => undefined, note: (_: string, message: string) => void notes.push(message) };
  const { runtime } = createWorker({ site: "test", store, clock, functions: [], ports: {}, guards: () => [], log });
  const start = () => {
    const stop = runController(
      runtime,
      kubeletCertificatesController({ cluster: world.ports.cluster, inventory: world.ports.inventory, runtime }),
    );
    onTestFinished(stop);
    return stop;
  };
  onTestFinished(() => clock.kill());
  const told = async () => (await store.log.read("events", ">")).map(({ data }) => data as { id?: string; data?: object });
  return { clock, world, start, told, notes };
}

test("publishes every request once, with its machine", async () => {
  const { clock, world, start, told } = watching();
  start();
  world.askServing("gpu-02");
  await clock.sleep(60_000);
  world.askServing("gpu-01");
  await clock.sleep(600_000);
  expect((await told()).map(({ data }) => data)).toEqual([
    { machine: "gpu-02", request: "csr-1", uid: "uid-csr-1" },
    { machine: "gpu-01", request: "csr-2", uid: "uid-csr-2" },
  ]);
});

test("two watchers, and one that restarts, publish the same events", async () => {
  const { clock, world, start, told } = watching();
  world.askServing("gpu-02");
  await start()();
  start();
  start();
  await clock.sleep(600_000);
  expect(new Set((await told()).map(({ id }) => id)).size).toBe(1);
});

test("logs a request from an unknown machine once and ignores it", async () => {
  const { clock, world, start, told, notes } = watching();
  world.askServing("gpu-02", { username: "system:node:laptop" });
  world.askServing("gpu-02", { username: "alice" });
  start();
  await clock.sleep(600_000);
  expect(await told()).toEqual([]);
  expect(notes).toEqual([
    "csr-1 asks for a serving certificate as system:node:laptop, which is not the Node of a configured machine: ignored",
    "csr-2 asks for a serving certificate as alice, which is not the Node of a configured machine: ignored",
  ]);
});

test("logs once that the API does not answer, and publishes the requests made meanwhile when it answers again", async () => {
  const { clock, world, start, told, notes } = watching();
  world.api.reachable = false;
  start();
  await clock.sleep(120_000);
  expect(notes).toHaveLength(1);
  world.askServing("gpu-02");
  world.api.reachable = true;
  await clock.sleep(60_000);
  expect(await told()).toHaveLength(1);
});
