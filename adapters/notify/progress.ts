import {
  builtinTypeOf,
  covers,
  cut,
  frozenByLightsout,
  type Hold,
  hypervisorLost,
  isDecidedByPerson,
  isRecovery,
  isRestarting,
  listed,
  noAnswer,
  personText,
  type RunSummary,
  runText,
} from "#events";
import { approvedFor } from "./alarm.ts";
import type { NotifierContext } from "./context.ts";
import { readDowntimeLines } from "./downtimes.ts";
import { type Item, leftAlone, outageKey } from "./grouping.ts";
import type { AskedQuestion, Notification } from "./notification.ts";
import type { PersonResponse } from "./transitions.ts";
import { isInService, statesOf, subjectOf } from "./wording.ts";

/** The freeze and the holds in force. */
export interface Restrictions {
  readonly freeze: { readonly by: string; readonly since: string } | undefined;
  readonly holds: readonly Hold[];
}

/** Reads what people have done about a matter: in chat, on the dashboard or with the CLI. */
export async function readResponses(
  matter: Notification,
  items: readonly Item[],
  active: Restrictions,
  context: NotifierContext,
): Promise<PersonResponse[]> {
  const { alarm, asked, machines } = matter;
  const open = new Set(items.map(({ question }) => question?.nonce));
  const decisions = await Promise.all(asked.filter(({ nonce }) => !open.has(nonce)).map((one) => readDecision(one, items, context)));
  const responseOf = (
    { by, since }: Pick<Hold, "by" | "since">,
    did: string,
    leaves: readonly string[],
    answersAll: boolean,
  ): PersonResponse[] => {
    const at = Date.parse(since);
    return at >= alarm.at
      ? [{ note: `${personText(by)} ${did} (${context.policy.localTime(at)}).`, answersAll, knows: leaves.map(leftAlone) }]
      : [];
  };
  const holds = active.holds.filter((hold) => Date.parse(hold.since) >= alarm.at);
  const isHeldBy = (hold: Hold, name: string) => covers(hold, { pool: "", ...context.placeOf(name), name });
  const held = machines.filter((name) => holds.some((hold) => isHeldBy(hold, name)));
  const hold = holds.find((one) => held.some((name) => isHeldBy(one, name)));
  // Whoever answers one question, or holds one machine, may not have seen the others.
  const othersAsk = asked.some(({ nonce }) => open.has(nonce));
  return [
    ...decisions.flat().map((decision) => ({ ...decision, answersAll: decision.answersAll && !othersAsk })),
    ...(active.freeze && active.freeze.by !== frozenByLightsout && machines.length > 0
      ? responseOf(active.freeze, "froze everything", matter.shown ?? machines, true)
      : []),
    ...(hold ? responseOf(hold, `put a hold on ${listed(held)}`, held, held.length === machines.length) : []),
  ];
}

async function readDecision(
  { nonce, run }: AskedQuestion,
  items: readonly Item[],
  { operator, placeOf, policy }: NotifierContext,
): Promise<PersonResponse[]> {
  const { journal = [], summary } = (await operator.run(run)) ?? {};
  const after = journal.slice(journal.findIndex((entry) => entry.is === "asked" && entry.nonce === nonce) + 1);
  const next = after.find(({ is }) => is === "decided" || is === "asked" || is === "finished");
  if (!summary || !next) return [];
  const { function: name, key } = summary;
  const about = `${name}${placeOf(key) ? ` for ${key}` : ""} (${policy.localTime(next.at)})`;
  const answersAll = items.every(({ machines, severity }) => severity !== "urgent" || machines.includes(key));
  if (next.is === "finished" && next.status === "cancelled")
    return [{ note: cancelledText(about, next.reason), answersAll, knows: [leftAlone(key)] }];
  if (next.is !== "decided") return [];
  if (!isDecidedByPerson(next)) {
    const note = next.who === noAnswer ? `Nobody has answered ${about}.` : `The approval request of ${about} is no longer needed.`;
    return [{ note, answersAll: false, knows: [] }];
  }
  const [did, knows] = next.approved ? ["approved", approvedFor(key)] : ["declined", leftAlone(key)];
  return [{ note: `${personText(next.who)} ${did} ${about}.`, answersAll, knows: [knows] }];
}

/** The journal names the sender of a cancellation only in its reason, as `by <name>` or `by <name>: <why>`. */
function cancelledText(about: string, reason = "no reason was recorded"): string {
  const who = /^by (.+?)(?:: |$)/.exec(reason)?.[1];
  return who === undefined ? `${about} was cancelled: ${reason}.` : `${personText(who)} cancelled ${about}.`;
}

/** The unfinished runs that a matter follows to their end: those that have asked, and those that recover or restart its machines. */
export function runsOf(matter: Notification, unfinished: Iterable<RunSummary>): RunSummary[] {
  const [runs, machines] = [new Set(matter.runs), new Set(matter.machines)];
  const bringsBack = (run: RunSummary): boolean =>
    isRecovery(builtinTypeOf(run.event)) || (isRestarting(run) && matter.keys.includes(outageKey(run.key)));
  return [...unfinished].filter((run) => runs.has(run.run) || (machines.has(run.key) && bringsBack(run)));
}

/** What a message says while Lightsout works. It names no steps, because services limit the number of edits. */
export const workingText = (runs: readonly RunSummary[]): string => `In progress: ${listed(runs.map((run) => runText(run)))}.`;

/** The newest run that a matter has followed, whether it has succeeded, and whether it is a failed recovery whose problem has cleared since. */
async function readLastRun({ runs, stateSince }: Notification, operator: NotifierContext["operator"]) {
  const last = runs.at(-1);
  const { journal = [], summary } = (last === undefined ? undefined : await operator.run(last)) ?? {};
  const end = journal.at(-1);
  const type = summary ? builtinTypeOf(summary.event) : "";
  const isFailedRecovery = (isRecovery(type) || type === hypervisorLost.type) && end?.is === "finished" && end.status === "failed";
  return {
    summary,
    isOutdated: isFailedRecovery && end.at < stateSince,
    isOk: end?.is === "finished" && (end.status === "ok" || end.code === "needless"),
  };
}

interface Ending extends Pick<Notification, "text" | "lines"> {
  /** The run has succeeded, but a machine is not shown in service. The watch of the cluster may be behind. */
  readonly isUnconfirmed: boolean;
}

/** The final text of a message. It says "back in service" only of machines that are Ready after a successful run, or after a later fix. */
export async function readEnding(matter: Notification, { operator, placeOf, runtime }: NotifierContext): Promise<Ending> {
  const names = matter.machines.filter((name) => placeOf(name));
  const rows = names.length === 0 ? [] : (await operator.machines({ names })).machines;
  const { isOk, isOutdated, summary } = await readLastRun(matter, operator);
  const isUnconfirmed = isOk && rows.some((row) => !row.asleep && !isInService(row));
  const isBack = (isOk || isOutdated) && rows.length > 0 && rows.every(isInService);
  const downtimes = await readDowntimeLines(names, Math.min(matter.alarm.at, Date.parse(summary?.startedAt ?? "") || Infinity), runtime);
  if (isBack) return { text: `${subjectOf(names)} back in service.`, lines: downtimes, isUnconfirmed };
  const says = summary && ((await operator.story?.(summary))?.says ?? `${runText(summary)}: ${summary.reason}`);
  const text = says ? `${says.replace(/\.$/, "")}.` : `No longer needs attention: ${matter.text}`;
  return { text: cut(text, 500), lines: [...statesOf(rows), ...downtimes], isUnconfirmed };
}
