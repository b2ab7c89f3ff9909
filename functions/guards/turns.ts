import {
  type ActIntent,
  builtinTypeOf,
  createRecords,
  deciderOf,
  type Entry,
  encodeToken,
  ignoreDeviceFailure,
  isFinished,
  isRepair,
  journalSubject,
  lastDisruption,
  lastStart,
  milliseconds,
  openObligations,
  type RuntimeContext,
  readJournal,
  restartsMachine,
  senders,
  type Use,
  waitsFor,
} from "#events";
import type { Ports } from "../shared/define/define.ts";
import { bootTimeout } from "../shared/probes/lost.ts";
import { mayStopWork, recovers } from "../shared/rules/acts.ts";
import { countOf, groupOf } from "../shared/rules/upgrade/rollout-plan.ts";
import { type Answer, allow, type BuiltinGuard, wait } from "../shared/rules/verdict.ts";

/** A run's turn. `at` is when the guard last allowed one of its acts, and `bootId` what its Node reported then. */
interface Turn extends Use {
  readonly machine: string;
  readonly function: string;
  readonly bootId?: string;
}

/** An allowed action appears in the run's journal within this time. */
const freshMs = 60_000;
/** Longer than a drain. A run that is idle for so long before or after its restart waits for something else. */
const idleMs = 15 * 60_000;

/**
 * Makes restarts by your functions and programs take turns, `upgrade.maxUnavailable` at a time. A pool with its own value is counted
 * separately. A turn lasts from the cordon until the machine is back. While its machine is running, a run gives up its turn if it needs
 * approval or is idle for 15 minutes. Recoveries, repairs and power-offs neither wait nor count.
 */
export function turnsGuard(
  ports: Pick<Ports, "cluster" | "inventory" | "policy">,
  { clock, specs = [], store }: Pick<RuntimeContext, "clock" | "specs" | "store">,
): BuiltinGuard {
  const { cluster, inventory, policy } = ports;
  const records = createRecords<{ readonly uses: readonly Turn[] }>(store.kv, "reservations");
  let sizes: ReadonlyMap<string, readonly unknown[]> | undefined;

  const groupOfMachine = (machine: string): string => groupOf(inventory.machine(machine).pool, policy);
  const keyOf = (machine: string): string => encodeToken(`turns/${groupOfMachine(machine)}`);
  const turnsBeside = async (machine: string): Promise<readonly Turn[]> => (await records.get(keyOf(machine)))?.value.uses ?? [];
  const limitOf = (machine: string): number => {
    const group = groupOfMachine(machine);
    sizes ??= Map.groupBy(
      inventory.machines().filter(({ role }) => role === "worker"),
      ({ pool }) => groupOf(pool, policy),
    );
    return countOf(policy.upgrade.pools?.get(group)?.maxUnavailable ?? policy.upgrade.maxUnavailable ?? 1, sizes.get(group)?.length ?? 0);
  };

  /** A function need not wait for its machine's return, so a turn can outlast its run. */
  const isBooting = async ({ bootId, machine }: Turn, entries: readonly Entry[]): Promise<boolean> => {
    const start = lastStart(entries);
    if (!start || !inventory.has(machine) || clock.now() - start.at > milliseconds(bootTimeout(machine, ports))) return false;
    if (entries.slice(entries.indexOf(start)).some((entry) => entry.is === "cleared" && entry.kind === "cordon")) return false;
    if (bootId === undefined) return !isFinished(entries);
    const node = await cluster.node(machine);
    return node?.ready !== "true" || node.bootID === bootId;
  };
  const isUnderWay = async (turn: Turn): Promise<boolean> => {
    const { entries } = await readJournal(store, journalSubject(turn.function, turn.run));
    const last = entries.at(-1);
    if (last && last.is !== "finished") {
      const isDown = lastDisruption(entries) !== undefined && lastStart(entries) === undefined;
      const isCordoned = openObligations(entries).some(({ kind }) => kind === "cordon");
      const isWorking = waitsFor(entries) === undefined && clock.now() - last.at < idleMs;
      if (clock.now() - turn.at < freshMs || isDown || (isCordoned && isWorking)) return true;
    }
    return await isBooting(turn, entries);
  };
  /** The ids of the turns that have ended. The journals are read only if all turns are taken. */
  const endedAmong = async (turns: readonly Turn[], limit: number): Promise<ReadonlySet<string>> => {
    const ended = new Set<string>();
    for (const turn of turns.length < limit ? [] : turns) if (!(await isUnderWay(turn))) ended.add(idOf(turn));
    return ended;
  };

  const concerns = (intent: ActIntent): boolean => {
    const { function: spec } = intent;
    if (recovers(intent) || isRepair(builtinTypeOf(spec.on))) return false;
    return restartsMachine(spec) && mayStopWork(intent) && senders[deciderOf(intent, specs)].takesTurns;
  };
  const exempt = allow("this action does not start a restart by a function or a program");
  return {
    name: "turns",
    reserves: true,
    concerns,
    async preview(intent) {
      if (!concerns(intent)) return exempt;
      const turns = await turnsBeside(intent.machine);
      const limit = limitOf(intent.machine);
      const ended = await endedAmong(turns, limit);
      const active = turns.filter((turn) => !ended.has(idOf(turn)));
      return judge(active, intent, limit);
    },
    async has(intent) {
      const own = concerns(intent) ? (await turnsBeside(intent.machine)).find(({ run }) => run === intent.run) : undefined;
      return !concerns(intent) || (own !== undefined && (await isUnderWay(own)));
    },
    async giveBack(intent) {
      if (!concerns(intent)) return;
      await records.change(keyOf(intent.machine), (now) => now && { uses: now.uses.filter(({ run }) => run !== intent.run) });
    },
    async check(intent) {
      if (!concerns(intent)) return exempt;
      const { function: spec, machine, run } = intent;
      const limit = limitOf(machine);
      const ended = await endedAmong(await turnsBeside(machine), limit);
      const bootId = (await cluster.node(machine).catch(ignoreDeviceFailure))?.bootID;
      let answer = exempt;
      await records.change(keyOf(machine), (now) => {
        const active = (now?.uses ?? []).filter((turn) => !ended.has(idOf(turn)));
        answer = judge(active, intent, limit);
        if (answer.says !== "allow") return undefined;
        const own: Turn = { run, machine, function: spec.id, at: clock.now(), ...(bootId && { bootId }) };
        return { uses: [...active.filter((turn) => turn.run !== run), own] };
      });
      return answer;
    },
  };
}

/** The id includes the time, so a turn that was renewed after it was found to have ended counts as a new turn. */
const idOf = ({ at, run }: Turn): string => `${run} ${at}`;

function judge(active: readonly Turn[], { run }: ActIntent, limit: number): Answer {
  const [first] = active;
  if (!first || active.length < limit || active.some((turn) => turn.run === run)) return allow("it is this restart's turn");
  return wait(`run ${first.run} is restarting ${first.machine}, and upgrade.maxUnavailable is ${limit}`, first.run);
}
