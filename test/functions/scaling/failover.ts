import { loadFunctions } from "#config/wire/functions.ts";
import { approvalRequested, createMemoryStore } from "#events";
import { createFakeTime, createFakeWorld, type FakeMachine } from "#functions/testing/mod.ts";
import { assemble } from "../assemble.ts";
import { startControllers } from "../controllers.ts";

const functions = await loadFunctions(undefined);
const minutes = 60_000;
const scale = { minAt: () => 0, idle: "10m", airing: "30d", drain: false, node: "delete", by: "lightsout" } as const;

/** The ways in which the only awake GPU machine fails. */
export const failures: Readonly<Record<string, (box: FakeMachine) => void>> = {
  "power loss": (box) => box.press("off"),
  hang: (box) => box.hang(),
  "hang, never boots": (box) => {
    box.host.neverBoots = true;
    box.hang();
  },
};

/** Times in milliseconds from the failure. */
export interface Failover {
  readonly freedMs: number;
  readonly runsMs: number;
  readonly goalMs: number;
}

/** Fails a machine whose pod fits only on a sleeping spare, in fake time. Without a drill, a hung machine gets its whole grace period. */
export async function measureFailover(bootMs: number, fail: (box: FakeMachine) => void, isDrilled: boolean, facts = {}): Promise<Failover> {
  const clock = createFakeTime({ turns: 0 }).clock();
  const names = ["gpu-1", "gpu-2"];
  const world = createFakeWorld(clock, { machines: [...names.map((name) => ({ name, gpus: 1, bootTime: "15m", ...facts })), "other"] });
  Object.assign(world.policy, { scale: new Map([["workers", scale]]) });
  world.machine("other").pods = [{ name: "dns", owner: "Deployment/dns" }];
  const boxes = names.map((name) => world.machine(name));
  for (const { bmc, host } of boxes) {
    host.bootMs = bootMs;
    bmc.bootSignal = { kind: "counter" };
  }
  const { guardsOver, ports, worker } = assemble({ functions, store: createMemoryStore({ clock }), clock, world, written: {} });
  await worker.start();
  const stop = await startControllers({ worker, ports, guardsOver });
  const until = async (what: string, met: () => unknown, everyMs = 1000): Promise<number> => {
    for (const end = clock.mono() + 90 * minutes; !(await met()); await clock.sleep(everyMs))
      if (clock.mono() > end) throw new Error(`not within 90 minutes: ${what}`);
    return clock.mono();
  };
  const drill = async (machine: string): Promise<void> => {
    const from = { origin: "operator", source: "test", actor: "alice" } as const;
    const [run = ""] = (await worker.accept({ ...from, type: "drill-requested", data: { machine, forceOff: false } })).runs;
    await until("the drill asks", async () => (await worker.runs.get(run))?.status === "asking");
    for (const { event } of await worker.runtime.bus.since(approvalRequested, run, 0)) {
      const { digest, nonce, step } = event.data;
      await worker.accept({ ...from, type: "approval-decided", data: { run, step, nonce, digest, approve: true } });
    }
    await until("the drill ends", async () => !(await worker.runs.unfinished(run)), 10_000);
  };
  try {
    const failing = world.machine("gpu-1");
    if (isDrilled) await drill(failing.name);
    world.workloads.set("serve", { replicas: 1, gpus: 1 });
    await until("the spare sleeps", () => world.machine("gpu-2").power() === "off", 10_000);
    // A failure right after a renewal takes longest to notice.
    await clock.sleep(2 * minutes - (clock.mono() % 10_000));
    const failedAt = clock.mono();
    fail(failing);
    const freedMs = (await until("the pod is freed", () => !world.workloads.running("serve").includes(failing.name))) - failedAt;
    const runsMs = (await until("the pod runs", () => world.workloads.running("serve").length > 0)) - failedAt;
    if (world.violations().length > 0) throw new Error(world.violations().join("\n"));
    return { freedMs, runsMs, goalMs: Math.max(bootMs + 90_000, freedMs + 15_000) };
  } finally {
    await stop();
    await worker.stop();
    clock.kill();
  }
}
