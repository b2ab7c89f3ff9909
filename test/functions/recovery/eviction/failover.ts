import { loadFunctions } from "#config/wire/functions.ts";
import { createMemoryStore } from "#events";
import { createFakeTime, createFakeWorld, type FakeMachine } from "#functions/testing/mod.ts";
import { withSilentPeers } from "#test/simulate/silent-peers.ts";
import { assemble } from "../../assemble.ts";
import { startControllers } from "../../controllers.ts";

const functions = await loadFunctions(undefined);

export const goalMs = 40_000;

export const failures: Readonly<Record<string, (box: FakeMachine) => void>> = {
  hang: (box) => box.hang(),
  panic: (box) => box.panic(10_000),
  "power loss": (box) => box.press("off"),
};

/** The milliseconds from a failure until a Deployment's pod is on another machine, in fake time. No machine has a boot signal. */
export async function measureEviction(bootMs: number, fail: (box: FakeMachine) => void): Promise<number> {
  const clock = createFakeTime({ turns: 0 }).clock();
  const world = createFakeWorld(clock, { machines: ["w1", "w2", "w3"].map((name) => ({ name, bootTime: "15m", evictAfter: "30s" })) });
  const failing = world.machine("w1");
  failing.host.bootMs = bootMs;
  const slow = { ports: { ...world.ports, os: withSilentPeers(world.ports, clock).os } };
  const { guardsOver, ports, worker } = assemble({
    functions,
    store: createMemoryStore({ clock }),
    clock,
    world: slow,
    written: {},
    drills: true,
  });
  await worker.start();
  const stop = await startControllers({ worker, ports, guardsOver });
  try {
    world.workloads.set("web", { replicas: 1 });
    // A failure right after a renewal takes longest to notice.
    await clock.sleep(60_000 - (clock.mono() % 10_000));
    if (world.workloads.running("web").join() !== failing.name) throw new Error(`the pod has not started on ${failing.name}`);
    const failedAt = clock.mono();
    fail(failing);
    while (!world.workloads.running("web").some((name) => name !== failing.name)) {
      if (clock.mono() - failedAt > 20 * goalMs) throw new Error("the pod was not replaced");
      await clock.sleep(1000);
    }
    return clock.mono() - failedAt;
  } finally {
    await stop();
    await worker.stop();
    clock.kill();
  }
}
