// The chat commands that recover a machine or switch its power.
import {
  cut,
  hourMs,
  humanDuration,
  minuteMs,
  offAttested,
  powerCycle,
  powerOffRequested,
  powerOnRequested,
  readDuration,
  recoveryRequested,
  withinOr,
} from "#events";
import type { PlannedRun } from "../operator/port.ts";
import type { Caller, NotifierContext, Send } from "./context.ts";
import { repeatedText, replyToOrder } from "./replies.ts";
import { subjectOf, truncateLines } from "./wording.ts";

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

/** A command that shows its plan first. */
interface PlannedCommand {
  /** The words before the machine's name. */
  readonly words: string;
  readonly event: { readonly type: string };
  readonly noun: string;
  /** Follows the heading of the plan. */
  readonly caveat?: string;
  /** Replaces a plan that takes too long. */
  readonly outline: string;
}

const recovery: PlannedCommand = {
  words: "recover",
  event: recoveryRequested,
  noun: "recovery",
  caveat: ", without a graceful shutdown",
  outline: "forces the machine off, releases its pods and volumes, and powers it on",
};

const powerCommands: readonly PlannedCommand[] = [
  { words: "power on", event: powerOnRequested, noun: "power-on", outline: "powers the machine on" },
  { words: "power off", event: powerOffRequested, noun: "power-off", outline: "drains the machine and shuts it down" },
  { words: "power cycle", event: powerCycle, noun: "power cycle", outline: "drains the machine, shuts it down, and powers it on" },
];

type Reply = Promise<string[] | undefined>;

/** `recover <machine> [now]`. Without a machine, lists those that are down. */
export const recover = (words: readonly string[], send: Send, context: NotifierContext, caller: Caller): Reply =>
  words.length === 0 ? listLost(context) : planOrStart(recovery, words, send, context, caller);

/** `power <on|off|cycle> <machine> [now]`. */
export async function power([action = "", ...rest]: readonly string[], send: Send, context: NotifierContext, caller: Caller): Reply {
  const command = powerCommands.find(({ words }) => words === `power ${action.toLowerCase()}`);
  return command && planOrStart(command, rest, send, context, caller);
}

/** Shows the plan. With `now`, starts the run instead, but only for a caller who has just seen that plan. */
async function planOrStart(
  command: PlannedCommand,
  [machine, ...rest]: readonly string[],
  send: Send,
  context: NotifierContext,
  caller: Caller,
): Reply {
  const { caveat = "", event, noun, words } = command;
  const isConfirmed = rest.join(" ").toLowerCase() === "now";
  if (machine === undefined || (rest.length > 0 && !isConfirmed)) return undefined;
  const data = { machine, reason: "from chat" };
  const key = `${caller.name} ${words} ${machine}`;
  if (isConfirmed && recentPlans(context).delete(key)) return replyToOrder(`${noun} of ${machine}`, await send(event, data), context);

  const { clock } = context.runtime;
  const plans = await withinOr(clock, planWithinMs, caller.plan(event, data), undefined);
  // A power command also sets the desired power state, so it has an effect even without an action.
  if (command === recovery && plans?.every(changesNothing))
    return [`A recovery of ${machine} would do nothing. For its state, send: why ${machine}`];
  recentPlans(context).set(key, clock.mono());
  const lines = plans ? planLines(plans) : [slowPlanText(command)];
  // The plan is shortened here, so that the limit of a reply never removes the last line.
  const shortened = truncateLines(lines, 900);
  return [`Plan for the ${noun} of ${machine}${caveat}:`, ...shortened, `Nothing was done yet. To start, send: ${words} ${machine} now`];
}

const changesNothing = ({ steps, stops }: PlannedRun): boolean => stops === undefined && steps.every(({ verdicts }) => !verdicts);

const slowPlanText = ({ noun, outline }: PlannedCommand): string =>
  `The machine and the guards could not be checked within ${humanDuration(planWithinMs)}. ` +
  `A ${noun} checks them first. It then ${outline}.`;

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
