import { type ManualCode, traitsOf } from "#events";
import { fenceStepOf, groupingMs, type Item, leftAlone, machineKey, maxMachines, offersColdStart, outageKey } from "./grouping.ts";
import { answeredAlarm, isWithin, type Notification } from "./notification.ts";

/** Something that people must be told, unless `Matter.known` has its name or one of `follows`. */
interface AlarmCause {
  readonly name: string;
  readonly isUrgent: boolean;
  /** Whoever knows one of these expects the problem. */
  readonly follows: readonly string[];
}

/** A problem that returns after so long is a new one. */
const forgetAfterMs = 15 * 60_000;
const justRangMs = 60_000;
const maxKnown = 4000;
/** The offer of a cold start needs an answer, so it rings like a first question. */
const coldStartOffer: AlarmCause = { name: "cold start", isUrgent: true, follows: [] };

/** The name in `Matter.known` after a person has approved a run on a machine. */
export const approvedFor = (machine: string): string => `approved ${machine}`;

/** Decides whether these items start a new alarm, and updates the problems that people know of. */
export function alarmFor(matter: Notification, items: readonly Item[], now: number): Pick<Notification, "alarm" | "known"> {
  const before = new Map(Object.entries(matter.known).filter(([, goneAt]) => goneAt === null || isWithin(forgetAfterMs, goneAt, now)));
  const offers = items.some((item) => item.severity === "urgent" && offersColdStart(item)) ? [coldStartOffer] : [];
  const problems = [...offers, ...items.flatMap(problemsOf)].slice(0, maxKnown);
  const fresh = problems.filter(({ follows, name }) => ![name, ...follows].some((one) => before.has(one)));
  const names = [...before].slice(-maxKnown).map(([name, goneAt]) => [name, goneAt ?? now]);
  const current = [...problems.map(({ name }) => name), ...items.flatMap(factsOf).slice(0, maxKnown)];
  const known = Object.fromEntries([...names, ...current.map((name) => [name, null])]);

  const { severity, state } = matter;
  const steps = newFenceSteps(items, before);
  const isConfirmed = (steps.has("leave-off") || steps.has("plug-in")) && matter.alarm.count > 0 && areUrgentOnesConfirmed(items);
  const alarm = isConfirmed ? answeredAlarm(matter.alarm) : matter.alarm;
  const nonces = items.flatMap(({ question }) => question?.nonce ?? []);
  const beginsToAsk = fresh.includes(coldStartOffer) || (nonces.length > 0 && nonces.every((nonce) => !before.has(nonce)));
  const isUnanswered = alarm.count > 0 && state === "open" && !alarm.answered;
  const isEscalating = isUnanswered && severity === "urgent";
  const isUrgent = fresh.some((problem) => problem.isUrgent);
  // While the last alarm is unanswered, a less urgent problem only edits the message. For `groupingMs`, so does an equally urgent one.
  const isLessUrgent = isEscalating && !isUrgent && items.some((item) => item.severity === "urgent");
  const isUnseen = isUnanswered || (state === "open" && alarm.isUnseen === true);
  const isMoreOfTheSame = isUnseen && isWithin(groupingMs, alarm.at, now) && !beginsToAsk && (isEscalating || !isUrgent);
  // The request to unplug a machine may follow an approval request for it within seconds.
  const followsQuestion = nonces.length > 0 && isEscalating && isWithin(justRangMs, alarm.at, now);
  const mustRing = (steps.has("unplug") && !followsQuestion) || steps.has("plug-in");
  if (!mustRing && (fresh.length === 0 || isLessUrgent || isMoreOfTheSame)) return { alarm, known };
  const count = alarm.count + 1;
  const next = { count, first: isEscalating ? alarm.first : count, at: now, ...(steps.has("plug-in") && { isAwaited: true as const }) };
  const staysAnswered = alarm.answered && !isUrgent && !steps.has("unplug");
  return { known, alarm: staysAnswered ? { ...next, answered: true, isUnseen: true } : next };
}

const stepName = (step: ManualCode, { machines }: Item): string => `${step} ${machines[0]}`;

/** What people learn from an item besides its problem: its machines, whether they are down, and the step of a manual fence. */
function factsOf(item: Item): string[] {
  const step = fenceStepOf(item);
  const outages = item.down ? item.machines.slice(0, maxMachines).map(outageKey) : [];
  const urgent = item.severity === "urgent" ? outages.map((name) => `urgent ${name}`) : [];
  return [...(step ? [stepName(step, item)] : []), ...outages, ...urgent, ...item.machines.slice(0, maxMachines).map(machineKey)];
}

/** The steps of manual fences that people do not know yet. A request that returns after its confirmation has expired is new again. */
function newFenceSteps(items: readonly Item[], known: ReadonlyMap<string, number | null>): ReadonlySet<ManualCode> {
  const isNew = (step: ManualCode, item: Item): boolean => {
    const goneAt = known.get(stepName(step, item));
    return goneAt === undefined || (goneAt !== null && known.has(stepName("leave-off", item)));
  };
  return new Set(
    items.flatMap((item) => {
      const step = fenceStepOf(item);
      return step && isNew(step, item) ? step : [];
    }),
  );
}

/** A confirmation that a machine is off answers the alarm, unless something else is urgent too. */
const areUrgentOnesConfirmed = (items: readonly Item[]): boolean =>
  items.every((item) => item.severity !== "urgent" || fenceStepOf(item) === "leave-off" || fenceStepOf(item) === "plug-in");

/** An urgent problem has a second name. So a known problem that becomes urgent starts a new alarm. */
function problemsOf(item: Item): AlarmCause[] {
  const { actions = [], hands, id, kind, machines, parts, question, severity } = item;
  const named = (isUrgent: boolean): AlarmCause[] => {
    const prefix = isUrgent ? "urgent " : "";
    // Failing functions share one entry, and people are notified of each.
    const failing = kind === "function-error" ? actions.filter(({ verb }) => verb === "functions pause") : [];
    if (failing.length > 0) return failing.map(({ target }) => ({ name: `${prefix}${kind}/${target}`, isUrgent, follows: [] }));
    if (question || machines.length === 0) return [{ name: prefix + (question?.nonce ?? id), isUrgent, follows: [] }];
    const many = `${prefix}many ${id}`;
    if (machines.length > maxMachines) return [{ name: many, isUrgent, follows: [] }];
    return machines.flatMap((machine): AlarmCause | AlarmCause[] => {
      const follows = [many];
      if (traitsOf(kind).followsDecline) follows.push(leftAlone(machine));
      // A failed fan alerts someone who knows of a failed supply, but not someone who has read an event that names no part.
      if (kind === "hardware") follows.push(`bmc-critical ${machine}`);
      const name = kind === "hardware" ? `${id} ${machine}` : `${prefix}${kind} ${machine}`;
      // A BMC's event, its health, a diagnosis and the baseline may all report one part. Messages of earlier releases know it by `name`.
      if (parts && !isUrgent) return parts.map((part) => ({ name: `part ${part} ${machine}`, isUrgent, follows: [...follows, name] }));
      // This entry lasts as long as a recovery does, so it also stands for a repair that has failed meanwhile.
      if (kind === "control-plane" && hands !== undefined) return { name: `${name} needs hands`, isUrgent, follows };
      if (kind === "control-plane" || kind === "down") follows.push(approvedFor(machine), `${name} needs hands`);
      // These add nothing to an outage that people know of. The steps of a manual fence start their own alarms.
      if (["control-plane", "down", "cordoned-down"].includes(kind) || item.outForRepair || fenceStepOf(item))
        follows.push(prefix + outageKey(machine));
      return { name, isUrgent, follows };
    });
  };
  // A person who has left a machine alone must still be told when its matter becomes urgent.
  return severity === "urgent" ? [{ name: severity, isUrgent: true, follows: [] }, ...named(true), ...named(false)] : named(false);
}
