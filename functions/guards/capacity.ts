import {
  type ActIntent,
  type Entry,
  endAsleep,
  filterAsync,
  type Guard,
  type GuardSources,
  listed,
  type RunStatus,
  sleepRequested,
  tookAway,
  wakeRequested,
} from "#events";
import type { Ports } from "../define.ts";
import { isPlanned, sleeps } from "../rules/acts.ts";
import { createScaleRecords, dayMs, isRecent } from "../scaling/records.ts";
import { type Answer, allow, refuse } from "./verdict.ts";

/** After this many failed wakes in a row, the fault is hardly in the machines. */
const mostFailures = 2;

/** How long the scaler leaves a machine alone after a wake or a sleep that ended like this. */
const backoffMs: Partial<Record<RunStatus, number>> = { refused: 10 * 60_000, failed: 10 * 60_000, cancelled: 3_600_000, denied: dayMs };

const isRefusalByBattery = (entry: Entry): boolean =>
  entry.is === "judged" && entry.verdicts.some(({ guard, says }) => guard === "battery" && says === "refuse");
/** Each sleep cordons, and may evict pods. So the pause doubles while sleeps do not succeed, up to this. */
const longestPauseMs = 6 * 3_600_000;

/**
 * A machine falls asleep only while its pool keeps its minimum without it. Each sleep first joins a list by compare-and-set. Then it reads
 * the Nodes of the pool, and does not count the machines before it on that list. So two sleeps cannot count on each other's machine.
 */
export function capacityGuard({
  runtime,
  ports,
}: Pick<GuardSources, "runtime"> & { ports: Pick<Ports, "capacity" | "cluster" | "inventory"> }): Guard {
  const { clock, ledger, reservations } = runtime;
  const records = createScaleRecords(runtime.store);
  const listOf = (machine: string) => `sleep/${ports.inventory.machine(machine).pool}`;
  const other = allow("it puts no machine to sleep");
  const isJudged = (intent: ActIntent) => sleeps(intent) && (intent.verb === "cordon" ? intent.first : intent.observed.is !== "done");

  const judge = async (intent: ActIntent): Promise<Answer> => {
    const { machine, run } = intent;
    const uses = await reservations.uses(listOf(machine));
    const own = uses.findIndex((use) => use.run === run);
    const leaving = new Set([machine, ...uses.slice(0, own === -1 ? undefined : own).map((use) => use.machine)]);
    const { pool } = ports.inventory.machine(machine);
    const { members = [], minimum = 0 } = (await ports.capacity.fleet()).pools.get(pool) ?? {};
    const others = members.filter(({ entry, name }) => !leaving.has(name) && !entry.asleep).map(({ name }) => name);
    const serves = async (name: string) => {
      const [node, { want }] = await Promise.all([ports.cluster.node(name), ledger.of(name)]);
      return node?.ready === "true" && !node.unschedulable && want !== "off";
    };
    let staying = 0;
    while (staying < minimum && others.length > 0)
      staying += (await filterAsync(others.splice(0, Math.min(32, minimum - staying)), serves)).length;
    const keeps = `pool ${pool} keeps ${minimum} awake`;
    return staying >= minimum ? allow(keeps) : refuse(`${keeps}, and ${staying} would be left`);
  };

  const sleepEnded = async (machine: string, run: string, entries: readonly Entry[]) => {
    if (tookAway(entries) === undefined) {
      const since = new Date(clock.now()).toISOString();
      await ledger.change(machine, (now) => {
        // Without the run's turn, a worker that was suspended cannot write *asleep* afterwards.
        const { turn, ...rest } = now;
        return endAsleep(turn === run ? rest : now, { why: "its sleep was called off", by: "Lightsout", since }, run);
      });
      await records.learn(machine, ({ sleep }) => (sleep?.run === run ? { sleep: undefined } : {}));
    }
    if (ports.inventory.has(machine)) await reservations.giveBack(listOf(machine), run);
  };

  const wakeEnded = async (machine: string, run: string, status: RunStatus) => {
    const { entry, planned } = await ports.capacity.of(machine);
    if (planned?.run !== run) return;
    const serves = status === "ok" && !entry.asleep;
    for (const cause of serves || status === "failed" ? planned.causes : []) {
      await records.changeDemand(cause, (demand) => {
        if (!demand || (serves && demand.stopped)) return demand;
        if (serves) return { ...demand, failed: undefined };
        const failed = [...(demand.failed ?? []).filter((one) => one.run !== run), { machine, run }];
        const why = `its last wakes have failed: ${listed(failed.map((one) => one.machine))}`;
        return { ...demand, failed, ...(failed.length >= mostFailures && { stopped: { at: clock.now(), why } }) };
      });
    }
    await records.changeWake(machine, run, (wake) => (serves ? { servesSince: clock.now(), ...wake } : undefined));
  };

  return {
    name: "capacity",
    reserves: true,
    preview: async (intent) => (isJudged(intent) ? judge(intent) : other),
    async check(intent) {
      if (!isJudged(intent)) return other;
      await reservations.reserve(listOf(intent.machine), intent.run, clock.now(), () => true, intent.machine);
      return judge(intent);
    },
    async ended({ machine, run }, entries) {
      const [started, finished] = [entries[0], entries.at(-1)];
      if (started?.is !== "started" || finished?.is !== "finished") return;
      const of = started.event.type === wakeRequested.type ? "wake" : started.event.type === sleepRequested.type ? "sleep" : undefined;
      if (!of) return;
      const { at, reason = "", status } = finished;
      // The planner itself waits until mains is back.
      const forMs = entries.some(isRefusalByBattery) ? undefined : backoffMs[status];
      if (forMs !== undefined && (isPlanned(started) || status !== "refused")) {
        await records.learn(machine, ({ backoff: last }) => {
          if (last?.run === run) return {};
          const times = last?.of === of && isRecent(last, at) ? (last.times ?? 1) + 1 : 1;
          const pauseMs = of === "sleep" ? Math.max(forMs, Math.min(longestPauseMs, forMs * 2 ** (times - 1))) : forMs;
          return { backoff: { of, run, times, until: at + pauseMs, why: `its last ${of} ended ${status}: ${reason}` } };
        });
      }
      await (of === "wake" ? wakeEnded(machine, run, status) : sleepEnded(machine, run, entries));
    },
  };
}
