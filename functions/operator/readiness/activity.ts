import { answerOrReason, bucketCopy, type Controller, powerRecord, type RuntimeContext, resyncMs, retryIfMissed, shareOf } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { hindranceOfActivity } from "../../shared/rules/recovery/preconditions.ts";
import { hindranceRecord } from "./records.ts";

const roundMs = 2 * 60_000;
/** An instance with 10,000 machines reads each of them every 40 minutes. */
const perRound = 500;
const atOnce = 16;
/** The power controller reads the BMC of a serving machine again within this time, so every second reading includes its activity. */
const pauseMs = 270_000;

/** The controller that reads what BMCs are doing. */
export interface ActivityWatcher extends Controller {
  /** Called while the power controller is logged in to the BMC, before it pauses. An activity reading that is due reuses that login. */
  beforePause(machine: string, signal: AbortSignal): Promise<void>;
}

/**
 * Reads whether the BMC of each serving machine reports an update, a boot or other work, which a recovery would check first. The results
 * are stored, so that a readiness survey does not have to query any device.
 */
export function activityController(
  runtime: RuntimeContext,
  { cluster, inventory, power }: Pick<Ports, "cluster" | "inventory" | "power">,
): ActivityWatcher {
  const { clock, picture, store } = runtime;
  const readAt = new Map<string, number>();
  const startedAt = clock.mono();
  const ageOf = (machine: string): number => clock.mono() - (readAt.get(machine) ?? startedAt - resyncMs);
  const pausedAt = new Map<string, number>();
  const isPaused = (machine: string): boolean => clock.mono() - (pausedAt.get(machine) ?? Number.NEGATIVE_INFINITY) < pauseMs;
  /** The machines that wait for a login of the power controller. */
  const queued = new Set<string>();
  const isDue = (machine: string): boolean =>
    isPaused(machine) ? !queued.has(machine) && ageOf(machine) >= pauseMs - roundMs : ageOf(machine) >= resyncMs - roundMs / 2;

  const read = async (machine: string, signal: AbortSignal): Promise<void> => {
    queued.delete(machine);
    readAt.set(machine, clock.mono());
    const readActivity = () => power.of(machine, "to-show").activity(signal);
    const found = hindranceOfActivity(await answerOrReason(() => retryIfMissed(readActivity, clock, () => !signal.aborted)));
    if (signal.aborted) return;
    await hindranceRecord.change(store, machine, (known) => {
      // A flash is not stored here. The reading has already recorded it for the firmware controller and the guard `firmware`.
      if (!found || found.code === "firmware") return known && null;
      return known?.code === found.code ? undefined : { ...found, machine, since: clock.now() };
    });
  };

  return {
    name: "activity",
    task: "check whether BMCs would allow a recovery",
    runsOn: "share",
    everyMs: roundMs,
    // The power controller makes the first contact with a BMC.
    firstAfterMs: roundMs,
    async beforePause(machine, signal): Promise<void> {
      pausedAt.set(machine, clock.mono());
      if (queued.has(machine) && ageOf(machine) >= pauseMs) await read(machine, signal);
    },
    async reconcile({ each, signal }): Promise<number | undefined> {
      const picturedCluster = cluster.seen();
      if (!picturedCluster?.reachable) return undefined;
      const [seen, share] = await Promise.all([bucketCopy(picture, "seen"), shareOf(runtime.worker(), store)]);
      const isReadable = (machine: string): boolean => {
        const last = powerRecord.in(seen, machine);
        return inventory.has(machine) && inventory.machine(machine).bmc !== undefined && last?.state === "on" && !last.silent;
      };
      const ready = picturedCluster.nodes.flatMap(({ machine, ready }) => (ready === "true" && machine) || []);
      const serving = new Set(ready.filter(share.isMine).filter(isReadable));
      const hindered = new Set(hindranceRecord.allIn(seen).flatMap(({ machine }) => (share.isMine(machine) ? machine : [])));
      await each([...hindered.difference(serving)], atOnce, (machine) => hindranceRecord.change(store, machine, () => null));

      const due = [...serving].filter((machine) => hindered.has(machine) || isDue(machine));
      const oldest = due.toSorted((one, other) => ageOf(other) - ageOf(one)).slice(0, perRound);
      await each(oldest, atOnce, async (machine) => {
        if (isPaused(machine) && !hindered.has(machine)) queued.add(machine);
        else await read(machine, signal);
      });
      return undefined;
    },
  };
}
