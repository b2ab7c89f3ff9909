import { loadFunctions } from "#config/wire/functions.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import { startRig } from "../rig.ts";

export const minutes = 60_000;
export const machine = "w-01";
const functions = await loadFunctions(undefined);

/** Workers with all functions and watchers, in fake time. The first has a pod and a volume. */
export async function startSite(
  all: Partial<FakeMachineOptions> = {},
  others: readonly (string | FakeMachineOptions)[] = ["w-02", "w-03"],
  policy = {},
) {
  const machines = [machine, ...others].map((one) => (typeof one === "string" ? { ...all, name: one } : one));
  const rig = await startRig({
    machines,
    functions,
    policy,
    etcd: machines.some(({ role }) => role === "control-plane"),
    patience: "2m",
    watch: true,
  });
  const box = Object.assign(rig.world.machine(machine), { pods: [{ name: "db-0", owner: "StatefulSet/db" }], volumes: ["pvc-1"] });
  await rig.clock.sleep(2 * minutes);

  const runs = async (name = machine) => (await rig.runsOf(name)).filter((run) => /repair|node-lost|recover/.test(run.function));
  return {
    rig,
    box,
    runs,
    pass: rig.pass,
    /** What was done to the machine: restarts of services, reboots, how often it went off, and taints. */
    done: ({ did, system } = box) => ({ restarts: system.restarted, reboots: did.reboot, off: did.off, taints: did.taint }),
    serves: () => box.isReady() && !box.node.unschedulable && box.node.taintedAt === undefined,
    machineEntries: async () => (await rig.entries()).filter(({ machines }) => machines.includes(machine)),
    order: (data: object = {}) => rig.say("repair-requested", { machine, ...data }),
    /** Waits until the newest run has ended or asks, and returns it. */
    async rests(count = 1) {
      const isAtRest = async () => (await runs()).length >= count && ["finished", "asking"].includes((await runs()).at(-1)?.status ?? "");
      await rig.until("a run rests", isAtRest);
      return (await runs()).at(-1) as Awaited<ReturnType<typeof runs>>[number];
    },
  };
}

export const nothing = { restarts: [], reboots: 0, off: 0, taints: 0 };
