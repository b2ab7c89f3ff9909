// Faults that people have decided to live with. An acceptance covers the faults that were listed when it was given, and ends with them.

import { lightsout } from "../problems/command.ts";
import { kindOfEntry } from "../problems/entry.ts";
import type { ProblemKind } from "../problems/kinds.ts";
import type { StoredEntry } from "../problems/list.ts";
import { type FaultGroup, type Problem, problemId } from "../problems/problem.ts";
import { createRecords } from "../store/records.ts";
import { type EventStore, encodeToken } from "../store/store.ts";
import { machineRecord } from "../store/typed-records.ts";
import { personText } from "../util/text/person-text.ts";
import { listed } from "../util/text/words.ts";
import type { RuntimeContext } from "./context.ts";

/** The smallest thing that can be accepted. */
export interface Fault {
  /** The subject of the problem that lists it. */
  readonly subject: string;
  /** Absent if it is not the fault of one machine. */
  readonly machine?: string;
  /** Tells the faults of one subject and machine apart. A fault whose key changes is a new one, and is not accepted. */
  readonly key: string;
}

/** Describes some faults of one subject. */
export type DescribeFaults<Item> = (faults: readonly [Item, ...Item[]]) => Omit<Problem, "kind" | "subject">;

interface Acceptance extends FaultGroup {
  /** The id of the problem. */
  readonly problem: string;
  readonly by: string;
  /** ISO 8601. */
  readonly since: string;
  readonly reason?: string;
}

/** What a person asks for. Without `machines`, all faults of the problem are meant. */
interface Request {
  readonly problem: string;
  readonly machines?: readonly string[] | undefined;
  readonly reason?: string | undefined;
}

/** Stands for the machine of a fault that has none. */
const noMachine = "";

/** One record for each kind of problem. */
const acceptancesRecord = machineRecord<readonly Acceptance[]>("seen", "accepted.");
export const isAcceptanceKey = acceptancesRecord.isKey;

const faultId = (problem: string, key: string, machine = noMachine): string => JSON.stringify([problem, key, machine]);

const byFault = (all: readonly Acceptance[]): ReadonlyMap<string, Acceptance> =>
  new Map(all.flatMap((one) => one.machines.map((machine) => [faultId(one.problem, one.key, machine), one] as const)));

const narrowed = <Group extends FaultGroup>(all: readonly Group[], keeps: (group: Group, machine: string) => boolean): Group[] =>
  all
    .map((group) => ({ ...group, machines: group.machines.filter((machine) => keeps(group, machine)) }))
    .filter(({ machines }) => machines.length > 0);

const groupsOf = (faults: readonly Fault[]): FaultGroup[] =>
  [...Map.groupBy(faults, ({ key }) => key)].map(([key, same]) => ({ key, machines: same.map(({ machine = noMachine }) => machine) }));

function selection({ machines }: Request): (machine: string) => boolean {
  const wanted = machines && new Set(machines);
  return (machine) => wanted?.has(machine) ?? true;
}

/** Accepts the faults that the attention list shows for a problem. */
export async function acceptFaults(store: EventStore, request: Request, about: Pick<Acceptance, "by" | "since">): Promise<void> {
  const { problem, reason } = request;
  const entries = createRecords<StoredEntry>(store.kv, "attention");
  // The list lags some seconds behind a withdrawal.
  const found = await Promise.all([problem, problemId({ kind: "accepted", subject: problem })].map((id) => entries.get(encodeToken(id))));
  const shown = found.flatMap((entry) => entry?.value.faults ?? []);
  const isWanted = selection(request);
  await acceptancesRecord.change(store, kindOfEntry({ id: problem }), (before = []) => {
    const known = byFault(before);
    const added = narrowed(shown, ({ key }, machine) => isWanted(machine) && !known.has(faultId(problem, key, machine)));
    return added.length === 0
      ? undefined
      : [...before, ...added.map((group) => ({ ...group, problem, ...about, ...(reason && { reason }) }))];
  });
}

/** Makes accepted faults a problem again. */
export async function withdrawAcceptance(store: EventStore, request: Request): Promise<void> {
  const isWanted = selection(request);
  await keepOnly(store, kindOfEntry({ id: request.problem }), ({ problem }, machine) => problem !== request.problem || !isWanted(machine));
}

async function keepOnly(store: EventStore, kind: string, keeps: (acceptance: Acceptance, machine: string) => boolean): Promise<void> {
  await acceptancesRecord.change(store, kind, (before) => {
    const kept = before && narrowed(before, keeps);
    return kept?.length === 0 ? null : kept;
  });
}

/** Returns a function that says whether a fault of this kind is accepted. */
export async function readAccepted(picture: RuntimeContext["picture"], kind: ProblemKind): Promise<(fault: Fault) => boolean> {
  const acceptances = byFault((await acceptancesRecord.inPicture(picture, kind)) ?? []);
  return ({ key, machine, subject }) => acceptances.has(faultId(problemId({ kind, subject }), key, machine));
}

/**
 * Turns faults into problems that people can accept: for each subject, one problem with the open faults, and news with the accepted ones.
 *
 * @param faults all current faults of this kind, because the acceptance of any other ends. Do not call this while they are unknown
 * @param isShown whether an open fault is listed now. Its acceptance does not depend on that
 */
export async function acceptableProblems<Item extends Fault>(
  { picture, store }: Pick<RuntimeContext, "picture" | "store">,
  kind: ProblemKind,
  faults: readonly Item[],
  describe: DescribeFaults<Item>,
  isShown: (fault: Item) => boolean = () => true,
): Promise<Problem[]> {
  const idOf = ({ key, machine, subject }: Fault): string => faultId(problemId({ kind, subject }), key, machine);
  const acceptances = byFault((await acceptancesRecord.inPicture(picture, kind)) ?? []);
  const current = new Set(faults.map(idOf));
  if (acceptances.keys().some((id) => !current.has(id)))
    await keepOnly(store, kind, ({ key, problem }, machine) => current.has(faultId(problem, key, machine)));

  return [...Map.groupBy(faults, ({ subject }) => subject)].flatMap(([subject, all]) => {
    const id = problemId({ kind, subject });
    const open = all.filter((fault) => !acceptances.has(idOf(fault)) && isShown(fault));
    const accepted = all.filter((fault) => acceptances.has(idOf(fault)));
    const problems: Problem[] = [];
    if (hasAny(open)) {
      const problem = describe(open);
      problems.push({ ...problem, kind, subject, commands: [...problem.commands, lightsout("accept", id)], faults: groupsOf(open) });
    }
    if (hasAny(accepted)) {
      const given = new Set(accepted.flatMap((fault) => acceptances.get(idOf(fault)) ?? []));
      problems.push({ ...newsOf(id, describe(accepted), [...given]), faults: groupsOf(accepted) });
    }
    return problems;
  });
}

const hasAny = <Item>(items: readonly Item[]): items is readonly [Item, ...Item[]] => items.length > 0;

function newsOf(id: string, { machines, what, why }: Pick<Problem, "machines" | "what" | "why">, given: readonly Acceptance[]): Problem {
  const people = new Set(given.map(({ by, reason }) => `${personText(by)}${reason ? ` (${reason})` : ""}`));
  const [since] = given.map((one) => one.since).toSorted();
  return {
    kind: "accepted",
    subject: id,
    severity: "news",
    machines,
    what: `Accepted: ${what}`,
    why: [why, `Accepted by ${listed([...people])}`].filter(Boolean).join(" · "),
    commands: [lightsout("accept", id, "--undo")],
    ...(since && { since }),
  };
}
