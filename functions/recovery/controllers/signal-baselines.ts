import type { Cluster, Picture } from "#adapters/cluster/port.ts";
import {
  bucketCopy,
  type Controller,
  type ControllerContext,
  ignoreDeviceFailure,
  isSameJson,
  type Round,
  type RuntimeContext,
  resyncMs,
} from "#events";
import { type FailoverEvidence, signalRecord } from "../../shared/fleet/loss-evidence.ts";
import type { ProbePorts } from "../../shared/probes/lost.ts";

/**
 * When to read the signal again. A signal of the kind `stage` can still advance soon after a boot. Later, only a cleared log or a restart
 * of the BMC changes the signal.
 */
const againMs = { first: 120_000, later: 3_600_000 };

/** Stores the boot signal of each calibrated machine while it is in service: after each boot, and then hourly. */
export function signalBaselinesController(options: {
  cluster: Pick<Cluster, "watch">;
  runtime: RuntimeContext;
  ports: ProbePorts;
  evidence: FailoverEvidence;
}): Controller {
  const { evidence, ports } = options;
  const { clock, picture } = options.runtime;
  const next = new Map<string, { readonly bootId: string; readonly at: number }>();
  /** The machines to read, each with its boot id. */
  const due = new Map<string, string>();

  const onPicture = ({ changed }: Picture, wake: () => void): void => {
    const wasIdle = due.size === 0;
    for (const { bootID: bootId, machine, ready, unschedulable } of changed) {
      // Skipping cordoned Nodes is safe, because a drill stores its calibration before it uncordons the Node.
      if (machine === undefined || ready !== "true" || unschedulable) continue;
      const planned = next.get(machine);
      if (planned?.bootId === bootId && clock.mono() < planned.at) continue;
      next.set(machine, { bootId, at: clock.mono() + (planned?.bootId === bootId ? againMs.later : againMs.first) });
      due.set(machine, bootId);
    }
    if (wasIdle && due.size > 0) wake();
  };

  /** Returns whether the baseline is current. */
  const read = async (machine: string, bootId: string, withLog: boolean, signal: AbortSignal): Promise<boolean> => {
    const signals = await ports.power.of(machine, "bmc-only").bootSignals?.({ withLog }, signal);
    // A Node stays Ready for a while after a crash, and a reading from after the reset would make the restart look like a hang.
    if (!signals || !(await ports.os.signsOfLife(machine, signal)).some(({ answered }) => answered)) return false;
    const baseline = { ...signals, bootId };
    await evidence.change(machine, (now) => (now.calibration && !isSameJson(now.baseline, baseline) ? { ...now, baseline } : undefined));
    return true;
  };

  return {
    name: "boot-signals",
    task: "read the boot signals of serving machines",
    runsOn: "leader",
    everyMs: 60_000,
    gatherMs: 1000,
    watch: ({ wake }: ControllerContext) => options.cluster.watch((seen) => onPicture(seen, wake)),
    async reconcile({ each, signal }: Round): Promise<number> {
      if (due.size === 0) return resyncMs;
      const records = await bucketCopy(picture, "seen");
      await each([...due], 8, async ([machine, bootId]) => {
        const kind = signalRecord.in(records, machine)?.calibration?.signal;
        if (
          kind &&
          ports.inventory.machine(machine).bmc &&
          !(await read(machine, bootId, kind === "log", signal).catch(ignoreDeviceFailure))
        )
          next.set(machine, { bootId, at: clock.mono() + againMs.first });
        if (due.get(machine) === bootId) due.delete(machine);
      });
      return due.size > 0 ? 1000 : resyncMs;
    },
  };
}
