// A recovery that needs nobody is never a problem on the attention list, so it gets a silent message of its own.
import { builtinTypeOf, controlPlaneLost, displacedRecord, listed, minuteMs, nodeLost, outcomeOfRun, type RunSummary } from "#events";
import { getsRecoveries, recipientsOf } from "./audience.ts";
import type { NotifierContext } from "./context.ts";
import { readDowntimeLines } from "./downtimes.ts";
import { groupingMs, outageKey } from "./grouping.ts";
import { newNotice, noticeWindowMs } from "./notices.ts";
import { isWithin, type Matters, type Notification } from "./notification.ts";

const lossTypes: readonly string[] = [nodeLost.type, controlPlaneLost.type];
/** Shorter than a message is stored, so that a new leader still finds the message of each run that it reads. */
const recentMs = noticeWindowMs - minuteMs;
const runsPerRound = 1000;

type UpdateRecoveries = (matters: readonly Notification[], open: readonly RunSummary[], change: Matters["change"]) => Promise<void>;

/** Returns a function that collects finished recoveries in one draft, and releases the draft when it is complete. */
export function createRecoveryNotices(context: NotifierContext): UpdateRecoveries {
  const { clock, specs, store } = context.runtime;
  // A site's own function for a loss may succeed without recovering anything.
  const ofSite = new Set(specs.flatMap(({ id, own }) => (own ? id : [])));
  const inChat = recipientsOf(context.chats).filter(({ chat }) => !chat.pages);
  const recipients = inChat.filter((to) => getsRecoveries(to, context.policy));
  const notice = { from: nodeLost.type, to: recipients.map(({ person }) => person), isRecovery: true } as const;
  let position: number | undefined;

  return async (matters, open, change) => {
    if (recipients.length === 0) return;
    const now = clock.now();
    position ??= Math.max(0, (await store.log.position("runs")) - runsPerRound);
    const records = await store.log.read("runs", ">", { after: position, limit: runsPerRound });
    const told = matters.filter((one) => one.notice?.isRecovery || inChat.some(({ name }) => name in one.sent));
    const recovered = records
      .map(({ data }) => data as unknown as RunSummary)
      .filter((run) => !ofSite.has(run.function) && hasRecovered(run))
      .filter((run) => isWithin(recentMs, Date.parse(run.updatedAt), now) && !told.some((one) => reports(one, run)));

    const own = matters.filter((one) => one.notice?.isRecovery);
    let draft = own.find(({ state }) => state === "working");
    for (const run of recovered) {
      draft ??= { ...newNotice(`recovery-${run.run}`, notice, now), state: "working" };
      draft = await change(draft.id, (stored) => withRecovery(stored, run), draft);
    }
    position = records.at(-1)?.seq ?? position;
    if (!draft) return;

    // In a mass failure, machines return one after another. They share a message, and the next message keeps its distance.
    const isBusy =
      open.some(isRecovering) || own.some(({ state, stateSince }) => state === "over" && isWithin(groupingMs, stateSince, now));
    if (isWithin(groupingMs, draft.openedAt, now) && (isBusy || (await hasPendingWorkloads(draft, context)))) return;
    const lines = await readDowntimeLines(draft.machines, draft.alarm.at, context.runtime);
    await change(draft.id, (stored) => ({ ...stored, lines, state: "over", stateSince: now }));
  };
}

const isOfLoss = ({ event }: RunSummary): boolean => lossTypes.includes(builtinTypeOf(event));

const isRecovering = (run: RunSummary): boolean => isOfLoss(run) && run.status !== "asking" && run.status !== "parked";

function hasRecovered(run: RunSummary): boolean {
  const { code, result, status } = outcomeOfRun(run) ?? {};
  return isOfLoss(run) && status === "ok" && code !== "needless" && result !== undefined;
}

/** Whether a message is about this recovery, or about the outage that it has ended. */
function reports({ alarm, keys, runs, state, stateSince }: Notification, { key, run, startedAt }: RunSummary): boolean {
  const start = Date.parse(startedAt);
  const isCurrent = state === "over" ? stateSince >= start : alarm.at >= start - groupingMs;
  return runs.includes(run) || (isCurrent && keys.includes(outageKey(key)));
}

/** Adds a run to a draft. The time of its alarm is the start of the first recovery. */
function withRecovery(draft: Notification, { key, outcome, run, startedAt }: RunSummary): Notification {
  const machines = [...new Set([...draft.machines, key])];
  return {
    ...draft,
    text: `Lightsout recovered ${listed(machines)}${machines.length === 1 ? `: ${outcome?.result}` : ""}.`,
    machines,
    runs: [...draft.runs, run],
    alarm: { ...draft.alarm, at: Math.min(draft.alarm.at, Date.parse(startedAt)) },
  };
}

async function hasPendingWorkloads({ machines }: Notification, { runtime }: NotifierContext): Promise<boolean> {
  const records = await Promise.all(machines.map((machine) => displacedRecord.inPicture(runtime.picture, machine)));
  return records.some((record) => record?.workloads.some(({ endedAt }) => endedAt === undefined));
}
