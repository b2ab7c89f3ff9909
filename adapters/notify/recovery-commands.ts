// The chat commands for a machine that is down.
import { cut, hourMs, humanDuration, minuteMs, offAttested, readDuration, recoveryRequested, withinOr } from "#events";
import type { PlannedRun } from "../operator/port.ts";
import type { Caller, NotifierContext, Send } from "./context.ts";
import { repeatedText, replyToOrder } from "./replies.ts";
import { subjectOf } from "./wording.ts";

/** A plan reads the BMC, which may be slow. Some services pass on one command at a time, and the next may be `freeze`. */
const planWithinMs = 15_000;
const planValidMs = 10 * minuteMs;
/** The default of `lightsout attest`. */
const attestedMs = 4 * hourMs;

/** When each caller was shown the plan for a machine. After a restart or a reload, the plan is simply shown again. */
const shownPlans = new WeakMap<NotifierContext, Map<string, number>>();

function recentPlans(context: NotifierContext): Map<string, number> {
  const oldest = context.runtime.clock.mono() - planValidMs;
  const recent = new Map([...(shownPlans.get(context) ?? [])].filter(([, shownAt]) => shownAt > oldest));
  shownPlans.set(context, recent);
  return recent;
}

/** `recover <machine>` shows the plan. `recover <machine> now` starts the recovery, but only for a caller who has just seen that plan. */
export async function recover(
  [machine, ...rest]: readonly string[],
  send: Send,
  context: NotifierContext,
  caller: Caller,
): Promise<string[] | undefined> {
  if (machine === undefined) return listLost(context);
  const isConfirmed = rest.join(" ").toLowerCase() === "now";
  if (rest.length > 0 && !isConfirmed) return undefined;
  const data = { machine, reason: "from chat" };
  const key = `${caller.name} ${machine}`;
  if (isConfirmed && recentPlans(context).delete(key))
    return replyToOrder(`recovery of ${machine}`, await send(recoveryRequested, data), context);

  const { clock } = context.runtime;
  const plans = await withinOr(clock, planWithinMs, caller.plan(recoveryRequested, data), undefined);
  if (plans?.every(changesNothing)) return [`A recovery of ${machine} would do nothing. For its state, send: why ${machine}`];
  recentPlans(context).set(key, clock.mono());
  const lines = plans ? planLines(plans) : [slowPlanText];
  // The plan is shortened here, so that the limit of a reply never removes the last line.
  const shortened = cut(lines.join("\n"), 900).split("\n");
  return [
    `Plan for the recovery of ${machine}, without a graceful shutdown:`,
    ...shortened,
    `Nothing was done yet. To start, send: recover ${machine} now`,
  ];
}

const changesNothing = ({ steps, stops }: PlannedRun): boolean => stops === undefined && steps.every(({ verdicts }) => !verdicts);

const slowPlanText =
  `The machine and the guards could not be checked within ${humanDuration(planWithinMs)}. ` +
  "A recovery checks them first. It then forces the machine off, releases its pods and volumes, and powers it on.";

/** What stands in the way, and then the steps that change something. */
function planLines(plans: readonly PlannedRun[]): string[] {
  const acts = plans.flatMap(({ steps }) => steps).filter(({ verdicts }) => verdicts !== undefined);
  const objections = acts.flatMap(({ verdicts = [] }) =>
    verdicts.flatMap(({ reason, says }) => (says === "allow" ? [] : `${objectionTexts[says]}: ${reason}`)),
  );
  const stops = plans.flatMap(({ fails, stops }) => (objections.length > 0 ? fails : stops) ?? []);
  const obstacles = [...new Set(objections), ...stops.map((why) => `It would stop: ${why}`)];
  const steps = acts.map(({ step, title = step }, index) => `${index + 1}. ${title}`);
  const warnings = plans.flatMap(({ warnings = [] }) => warnings.map((warning) => `Warning: ${warning}`));
  return [...warnings, ...(obstacles.length > 0 ? obstacles : ["No guard blocks."]), ...steps];
}

const objectionTexts = {
  refuse: "It would be refused",
  observe: "It would only be observed",
  wait: "It would wait",
  ask: "It would ask for approval",
};

async function listLost({ operator }: NotifierContext): Promise<string[]> {
  const names = (await operator.outage()).lost.map(({ machine }) => machine);
  return names.length === 0 ? ["No machine is down."] : [`${subjectOf(names)} down.`, "To see a plan, send: recover <machine>"];
}

/** `attest <machine> off [reason]`. A wrong confirmation gives a volume two writers, so there is no button for it. */
export async function attest(
  [machine, what, ...words]: readonly string[],
  send: Send,
  { operator, placeOf }: NotifierContext,
): Promise<string[] | undefined> {
  // Neither a second machine nor a duration may pass as a reason.
  const [first = ""] = words;
  if (machine === undefined || what?.toLowerCase() !== "off" || placeOf(first) || readDuration(first)) return undefined;
  const reason = cut(words.join(" ").replace(/^["'“„‘]|["'”“’]$/g, ""), 200) || "from chat";
  const until = new Date(operator.now() + attestedMs).toISOString();
  if ((await send(offAttested, { machine, reason, until })).repeated) return [repeatedText];
  const { counts } = await operator.attested(machine);
  return counts
    ? [`${machine} is confirmed off. Leave it unplugged, because its volumes may be attached to other machines.`]
    : [`Your confirmation has no effect: ${machine} shows signs of life. To check it, send: why ${machine}`];
}
