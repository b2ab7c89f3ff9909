import {
  type Accepted,
  acceptanceWithdrawn,
  adminActions,
  approvalDecided,
  approvalRefusal,
  builtinEvents,
  type Entry,
  type EventDefinition,
  explain,
  type Incoming,
  inventoryAccepted,
  isObject,
  LightsoutError,
  listed,
  offersCommand,
  problemAccepted,
  type RunSummary,
  runCancelRequested,
  runResumeRequested,
  scaleUpRequested,
  shadowsBuiltin,
  whyNotAt,
} from "#events";
import type { CheckedEvent, OperatorApi, Question, Role } from "./port.ts";
import { checkProgramEvent } from "./programs.ts";

/**
 * Checks an event that a person or a program sends, and passes it to the runtime. Every interface must send events through this function, so that roles
 * and the conditions of decisions are the same on all of them.
 *
 * @param requireRole throws unless the sender has this role or a higher one; `what` names the action for the error
 * @param isByName the sender has chosen the type, so a site's own event of that name is meant; buttons and routes mean the built-in one
 */
export async function submitEvent(
  operator: OperatorApi,
  { role, ...event }: Incoming & { readonly actor: string },
  requireRole: (role: Role, what: string) => void,
  isByName = false,
): Promise<Accepted> {
  const isBuiltin = !isByName || !isShadowed(operator, event.type);
  const what = isBuiltin ? adminActions.get(event.type) : undefined;
  let isAllowed = false;
  try {
    requireRole(commandRole(operator, event.type) ?? (what === undefined ? "operator" : "admin"), what ?? "Sending an event");
    isAllowed = true;
    if (event.isProgram) await checkProgramEvent(operator, event, isBuiltin);
    if (isBuiltin) await conditions.get(event.type)?.(operator, event.data, event.actor);
    // Source and id name a run. A program must not take the name of one that Lightsout or a person will start.
    const source = event.isProgram ? `program/${encodeURIComponent(event.actor)}/${event.source}` : event.source;
    // A function acts for the sender only on a site's own event. On a built-in event it is a hook.
    const isOwn = !isBuiltin || !builtinEvents.some(({ type }) => type === event.type);
    return await operator.accept(
      addressed(operator, { ...(isOwn ? { ...event, ...(role && { role }) } : withDefaults(event)), source }, isByName) as CheckedEvent,
    );
  } catch (error) {
    if (!isAllowed || (error instanceof LightsoutError && ["LO_APPROVAL_OWN", "LO_EVENT_FORBIDDEN"].includes(error.code)))
      operator.note({ by: event.actor, ingress: event.ingress, what: "refused", detail: `${event.type}: ${explain(error)}` });
    throw error;
  }
}

/** An approval may come from a script that has not read the question. So an interface that shows the question must say so. */
function withDefaults(event: Incoming): Incoming {
  const { data, type } = event;
  const isApproval = type === approvalDecided.type && isObject(data) && data.approve === true;
  return isApproval ? { ...event, data: { unprompted: true, ...data } } : event;
}

/** The role of the chat command with this event type, if it is one. Every interface requires that role. */
export const commandRole = ({ events }: OperatorApi, type: string): Role | undefined =>
  events.find((event) => event.type === type)?.command?.role;

/** What would follow an event. A program gets the refusal that `submitEvent` would give it. */
export async function planSubmission(operator: OperatorApi, event: Incoming, isByName = false): ReturnType<OperatorApi["plan"]> {
  if (event.isProgram) await checkProgramEvent(operator, event, !isByName || !isShadowed(operator, event.type));
  return operator.plan(addressed(operator, event, isByName));
}

const isShadowed = ({ events }: OperatorApi, type: string): boolean => events.some((one) => one.type === type && shadowsBuiltin(one));

/** Says that the built-in event is meant, where the name alone would mean the site's own. */
export const addressed = (operator: OperatorApi, event: Incoming, isByName = false): Incoming =>
  !isByName && isShadowed(operator, event.type) ? { ...event, lsowner: "lightsout" } : event;

/** A check before an event is sent. It refuses what the runtime would accept, but would have no effect. */
type Condition = (operator: OperatorApi, data: unknown, actor: string) => Promise<unknown>;

const condition = <Data>(
  event: EventDefinition<string, Data>,
  check: (operator: OperatorApi, data: Data, actor: string) => Promise<unknown>,
) =>
  [
    event.type,
    async (operator: OperatorApi, data: unknown, actor: string) => {
      const parsed = event.schema.safeParse(data);
      if (parsed.success) await check(operator, parsed.data, actor);
    },
  ] as const;

const conditions: ReadonlyMap<string, Condition> = new Map([
  condition(approvalDecided, async (operator, decision, actor) => {
    const refusal = approvalRefusal(await findQuestion(operator, decision), decision, actor);
    if (refusal) throw refusal;
  }),
  condition(runResumeRequested, (operator, { run, step }) => findParked(operator, run, step)),
  condition(runCancelRequested, (operator, { run }) => findUnfinished(operator, run)),
  condition(scaleUpRequested, async (operator, { at, cancel, cause, machine, pool }) => {
    const untimely = at === undefined || cancel ? undefined : whyNotAt(at, operator.now());
    if (untimely)
      throw new LightsoutError("LO_EVENT_INVALID", untimely, { hint: "Specify another time, or omit the time to wake the machine now" });
    if (cause === undefined || (machine ?? pool) !== undefined) return;
    if ((await operator.capacity()).causes.some((known) => known.cause === cause)) return;
    throw new LightsoutError("LO_EVENT_INVALID", `there is no cause named ${cause}`, { hint: "`lightsout capacity` lists the causes" });
  }),
  condition(inventoryAccepted, (operator, { id }) => checkUnaccepted(operator, id)),
  condition(problemAccepted, checkAcceptable),
  condition(acceptanceWithdrawn, checkAcceptable),
]);

type Parked = Extract<Entry, { is: "parked" }>;

/** Finds a run; throws `LO_UNKNOWN_RUN` if there is none. */
export async function findRun(
  operator: OperatorApi,
  id: string,
): Promise<{ readonly summary: RunSummary; readonly journal: readonly Entry[] }> {
  const run = await operator.run(id);
  if (run) return run;
  throw new LightsoutError("LO_UNKNOWN_RUN", `No run has the id "${id}"`, { hint: "GET /v1/runs lists all runs" });
}

/** Finds a run that has not ended; throws `LO_RUN_FINISHED` if it has. */
async function findUnfinished(operator: OperatorApi, id: string): ReturnType<typeof findRun> {
  const run = await findRun(operator, id);
  const last = run.journal.at(-1);
  if (last?.is !== "finished" && run.summary.status !== "finished") return run;
  const how = last?.is === "finished" ? ` ${last.status}` : "";
  throw new LightsoutError("LO_RUN_FINISHED", `Run ${id} has finished${how}; it can no longer be changed`);
}

/** Finds where a run is parked; throws `LO_RUN_NOT_PARKED` if it is not parked, or not at `step`. */
export async function findParked(operator: OperatorApi, id: string, step?: string): Promise<Parked> {
  const { summary, journal } = await findUnfinished(operator, id);
  const parked = journal.findLast((entry) => entry.is === "parked" || entry.is === "word");
  if (parked?.is !== "parked") {
    throw new LightsoutError("LO_RUN_NOT_PARKED", `Run ${id} is not parked: it is ${summary.status} (${summary.reason})`, {
      hint: "You can only resume a run that is paused because the outcome of an action is unknown",
    });
  }
  // `lightsout runs` shows the title, so that is accepted too.
  if (step !== undefined && step !== parked.step && step !== summary.title) {
    throw new LightsoutError("LO_RUN_NOT_PARKED", `Run ${id} is parked at "${summary.title ?? parked.step}", not at "${step}"`, {
      hint: "Check the run again: it may have continued",
    });
  }
  return parked;
}

/** The open question with exactly this step, nonce and digest; throws `LO_QUESTION_CLOSED` for any other. */
async function findQuestion(
  operator: OperatorApi,
  about: { readonly run: string; readonly step: string; readonly nonce: string; readonly digest: string },
): Promise<Question> {
  const questions = (await operator.questions()).filter((question) => question.run === about.run);
  const same = questions.find(({ step, nonce, digest }) => step === about.step && nonce === about.nonce && digest === about.digest);
  if (same) return same;
  await findRun(operator, about.run);
  const why = questions.length === 0 ? "has no pending approval" : "now has a different approval request";
  throw new LightsoutError("LO_QUESTION_CLOSED", `Run ${about.run} ${why}: this step, nonce and digest match no pending request`, {
    hint: "GET /v1/questions lists the pending approvals; review the current plan there",
  });
}

/** Throws `LO_INVENTORY_UNKNOWN` unless a worker has refused the file with this id because too many machines are missing from it. */
async function checkUnaccepted(operator: OperatorApi, id: string): Promise<void> {
  const waiting = operator.configs.unaccepted();
  if (waiting === id) return;
  if ((await operator.attention()).some((entry) => offersCommand(entry, "config accept", id))) return;
  throw new LightsoutError("LO_INVENTORY_UNKNOWN", `No file with the id "${id}" is waiting to be accepted`, {
    hint:
      waiting === undefined
        ? "`lightsout config check` shows any file that is waiting"
        : `The newest is ${waiting}; first check which machines are missing from it`,
  });
}

/** Throws `LO_PROBLEM_UNKNOWN` unless the list has this problem with these machines, open or accepted, and it can be accepted. */
async function checkAcceptable(
  operator: OperatorApi,
  { machines = [], problem }: { readonly problem: string; readonly machines?: readonly string[] | undefined },
): Promise<void> {
  const all = await operator.attention();
  const entries = all.filter((entry) => offersCommand(entry, "accept", problem));
  const affected = new Set(entries.flatMap((entry) => entry.machines));
  const others = machines.filter((machine) => !affected.has(machine));
  if (entries.length > 0 && others.length === 0) return;
  const why =
    entries.length > 0
      ? `The problem ${problem} does not list ${listed(others)}`
      : all.some(({ id }) => id === problem)
        ? `The problem ${problem} cannot be accepted`
        : `No problem has the id "${problem}"`;
  throw new LightsoutError("LO_PROBLEM_UNKNOWN", why, {
    hint: "`lightsout attention` shows the command for each problem that you can accept",
  });
}
