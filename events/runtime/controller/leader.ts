import { leaderOf, workersOf } from "../../store/leases.ts";
import type { Stop } from "../../store/store.ts";
import { explain } from "../../util/errors.ts";
import { startPolling } from "../../util/loops.ts";
import type { RuntimeContext } from "../context.ts";

/** Whether this worker is the leader now. Asks the store. */
export const isLeader = async ({ store, worker }: Pick<RuntimeContext, "store" | "worker">): Promise<boolean> =>
  leaderOf(await workersOf(store)) === worker();

/**
 * Runs work that needs only one worker, such as a connection to a chat service: starts it when this worker becomes the leader, and stops it
 * when another does. While the store does not answer, nothing changes. Two workers can overlap, so the work must be safe to do twice.
 */
export function whileLeading(
  { clock, log, store, worker }: Pick<RuntimeContext, "clock" | "log" | "store" | "worker">,
  start: () => Stop | Promise<Stop>,
  everyMs = 5000,
): Stop {
  let stop: Stop | undefined;
  const follow = async () => {
    const leads = await isLeader({ store, worker }).catch(() => undefined);
    if (leads === undefined) return;
    if (leads) stop ??= await start();
    else await end();
  };
  const end = async () => {
    const running = stop;
    stop = undefined;
    await running?.();
  };
  const stopFollowing = startPolling(
    clock,
    () => follow().catch((error: unknown) => log.note("warn", explain(error))),
    () => everyMs,
  );
  return async () => {
    await stopFollowing();
    await end();
  };
}
