import type { RollbackSources } from "#adapters/os/port.ts";
import {
  builtinTypeOf,
  createRuns,
  type Entry,
  hasActed,
  ignoreDeviceFailure,
  type RunSummary,
  type RuntimeContext,
  readJournal,
  timeoutOn,
  upgradeRequested,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { bootIdIn, targetIn } from "../../shared/rules/journals.ts";
import { readBootFailure } from "../probes/boot-failure.ts";

const lookBackMs = 7 * 86_400_000;
/** Until Talos has written the start of this boot to its kernel log, the failed boot looks like the current one. */
const loggedMs = 45_000;
const readMs = 20_000;

/** Whether a run restarted its machine into a new system, and then ended before it could see the result. */
function hasLostSight(entries: readonly Entry[]): boolean {
  const end = entries.at(-1);
  if (end?.is !== "finished") return false;
  return end.code === "not-booted" || (["cancelled", "superseded"].includes(end.status) && hasActed(entries, "os-reboot"));
}

/** Lets the Talos watcher report the version and the cause of a rollback that happens after the upgrade run has ended. */
export function lateRollbacks(
  { clock, ledger, store }: Pick<RuntimeContext, "clock" | "ledger" | "store">,
  ports: Pick<Ports, "talos">,
): RollbackSources {
  const runs = createRuns(store);
  const upgradesOf = async (machine: string): Promise<RunSummary[]> =>
    (await runs.since(clock.now() - lookBackMs, machine)).filter(({ event }) => builtinTypeOf(event) === upgradeRequested.type);
  return {
    async unconfirmed(machine, bootId) {
      for (const { subject } of await upgradesOf(machine)) {
        const { entries } = await readJournal(store, subject);
        const request = entries.findLastIndex((entry) => entry.is === "intent" && ["upgrade", "os-reboot"].includes(entry.verb));
        if (request >= 0 && hasLostSight(entries) && bootIdIn(entries.slice(0, request)) === bootId) return targetIn(entries) ?? undefined;
      }
      return undefined;
    },
    async explain(machine, { running, wanted = "the new version" }) {
      const uptimeMs = await ports.talos.of(machine).uptimeMs(timeoutOn(clock, readMs)).catch(ignoreDeviceFailure);
      if (uptimeMs !== undefined && uptimeMs < loggedMs) await clock.sleep(loggedMs - uptimeMs);
      const cause = await readBootFailure(machine, ports, timeoutOn(clock, readMs)).catch(ignoreDeviceFailure);
      const reason = `Talos rolled back to ${running} after the upgrade had ended: ${wanted} did not come up${cause ? ` (${cause})` : ""}`;
      const upgrades = new Set((await upgradesOf(machine)).map(({ run }) => run));
      await ledger.change(machine, (now) =>
        now.quarantine && upgrades.has(now.quarantine.run ?? "") ? { ...now, quarantine: { ...now.quarantine, reason } } : now,
      );
      return cause;
    },
  };
}
