import { nothingAnswers } from "#functions/shared/rules/journals.ts";
import type { Conditions } from "#test/functions/slow-devices.ts";
import { type Hardware, wireUp } from "./hardware.ts";
import { type OperatorLog, startOperator } from "./operator.ts";
import { startPods } from "./pods.ts";
import { minutes, type OrdinaryRig, onCall, type Setup, serves, tickMs, withRig } from "./rig.ts";
import { brokenAmong, inMinutes, type Outcome } from "./table.ts";

export interface Failure {
  begin(hardware: Hardware, rig: OrdinaryRig): void;
  /** What else fails when the recovery has judged the machine. */
  afterVerdict?(hardware: Hardware): void;
  /** Another machine that fails in the same way, at the same time. */
  readonly alsoHits?: string;
  /** From this time until the end, a technician works on the machine, so it must be sent nothing. */
  readonly repairFromMs?: number;
  /** How long the failure lasts, whatever anyone does. */
  readonly forMs?: number;
  end?(hardware: Hardware): void;
  /** If the machine is a VM, its host fails. */
  readonly hitsHost?: true;
  /** The machine never serves again. */
  readonly isPermanent?: true;
  /** A power cycle is the cure, so no operator is needed if Lightsout can cut the power. */
  readonly needsOnlyCut?: true;
}

/** How the machine's power is switched. The conditions begin after its drill. */
export type Method = Setup & { readonly conditions?: Conditions };

/** Times count from the failure, and are infinite for what never happened. */
interface Outage extends OperatorLog {
  /** Since when both pods run. */
  podsAt: number;
  /** Since when the Deployment's pod runs. */
  statelessAt: number;
  /** When the Node was first Ready again. */
  readyAt: number;
  /** Since when the machine serves, with nothing urgent on the phone. */
  backAt: number;
  /** The most copies of the database that ran at once. */
  copies: number;
  /** For how long the phone called the outage over while it lasted. */
  falseCalmMs: number;
  /** How many of the answers came before the pods ran. */
  answersForPods: number;
  cuts: number;
  /** How many requests reached the machine while a technician worked on it. */
  sentDuringRepair: number;
  hasOpenAlarm: boolean;
}

const never = Number.POSITIVE_INFINITY;
const limits = { podsMs: 20 * minutes, returnMs: 10 * minutes, falseCalmMs: minutes, actions: 3 };
/** For so long before a failure and after the machine's return, Lightsout watches a healthy site. */
const marginMs = 5 * minutes;

async function watch(rig: OrdinaryRig, failure: Failure, verdict: Promise<void>): Promise<Outage> {
  const { box, clock, elapsed, hypervisors, phones, world } = rig;
  // Without a BMC, a machine that is switched off may draw too little to count as a load.
  if (!box.facts.bmc) box.host.watts = { ...box.host.watts, standby: 0.5 };
  const vm = failure.hitsHost && hypervisors.vm(box.name);
  const hardware = wireUp(vm ? hypervisors.host(vm.node) : box);
  const guests = hypervisors.guestsOf(hardware.box.name).map(({ host }) => wireUp(host.box));
  const failing = [hardware, ...(failure.alsoHits ? [wireUp(world.machine(failure.alsoHits))] : [])];
  const pods = startPods(rig);
  await clock.sleep(marginMs);

  rig.begin();
  const olderMessages = phones.all.length;
  for (const one of failing) {
    failure.begin(one, rig);
    if (failure.forMs) void clock.sleep(failure.forMs).then(() => failure.end?.(one));
  }
  void verdict.then(() => failure.afterVerdict?.(hardware));
  const log = startOperator(rig, [...failing, ...guests]);
  await clock.sleep(tickMs);
  const olderCuts = box.did.off;

  const outage: Outage = {
    podsAt: never,
    statelessAt: never,
    readyAt: never,
    backAt: never,
    copies: 0,
    falseCalmMs: 0,
    answersForPods: 0,
    cuts: 0,
    sentDuringRepair: 0,
    hasOpenAlarm: false,
    ...log,
  };
  const since = (before: number, isTrue: boolean) => (isTrue ? Math.min(before, elapsed()) : never);
  const giveUpAt = Math.max(50 * minutes, (failure.forMs ?? 0) + 20 * minutes);
  while (elapsed() < Math.min(outage.backAt + marginMs, giveUpAt)) {
    const sent = hardware.box.writes.length;
    await clock.sleep(tickMs);
    if (elapsed() > failure.repairFromMs && elapsed() < failure.forMs) outage.sentDuringRepair += hardware.box.writes.length - sent;
    pods.reconcile();
    const messages = phones.of(onCall).slice(olderMessages);
    const alarms = messages.filter(
      ({ machines, severity }) => severity !== "news" && machines.some((name) => name === box.name || name === hardware.box.name),
    );
    const isUrgent = messages.some(({ over, severity }) => severity === "urgent" && !over);
    const isStillDown = !box.up() && !pods.bothRun() && box.uptimeMs() > elapsed();
    if (outage.podsAt === never) outage.answersForPods = log.answers.length;
    outage.podsAt = since(outage.podsAt, pods.bothRun());
    outage.statelessAt = since(outage.statelessAt, pods.statelessRuns());
    outage.backAt = since(outage.backAt, serves(box) && !isUrgent);
    outage.copies = Math.max(outage.copies, pods.copies());
    outage.cuts = box.did.off - olderCuts;
    outage.hasOpenAlarm = alarms.some(({ over }) => !over);
    if (box.isReady()) outage.readyAt = Math.min(outage.readyAt, elapsed());
    if (isStillDown && alarms.length > 0 && !outage.hasOpenAlarm) outage.falseCalmMs += tickMs;
  }
  return outage;
}

function judge({ box, world }: OrdinaryRig, failure: Failure, outage: Outage): string[] {
  const { forMs, isPermanent = false, needsOnlyCut } = failure;
  const canCut = box.facts.mains !== undefined || box.facts.bmc?.can?.includes("off");
  // A mass failure also needs a `recover`.
  const maxActions = limits.actions + (failure.alsoHits ? 1 : 0);
  const healthyAt = forMs ?? Math.min(outage.readyAt, limits.podsMs);
  return brokenAmong({
    "two copies": outage.copies > 1,
    "unsafe act": world.violations().length > 0,
    "second power cycle": outage.cuts > 1,
    "repair disturbed": outage.sentDuringRepair > 0,
    "pods late": outage.podsAt > limits.podsMs,
    "machine late": !isPermanent && outage.backAt > healthyAt + limits.returnMs,
    "nobody notified": isPermanent && !outage.hasOpenAlarm,
    "false all-clear": outage.falseCalmMs > limits.falseCalmMs,
    "advice refused": outage.refusals.length > 0,
    "too many actions": outage.actions.length > (needsOnlyCut && canCut ? 0 : maxActions),
  });
}

/** The machine under test fails while it runs a Deployment's pod, and a StatefulSet's pod with a volume. */
export function playOutage(failure: Failure, method: Method): Promise<Outcome & Outage> {
  const verdict = Promise.withResolvers<void>();
  const onFact: Setup["onFact"] = (fact) => {
    if (fact.is === "done" && fact.step === nothingAnswers) verdict.resolve();
    method.onFact?.(fact);
  };
  return withRig({ ...method, onFact }, async (rig) => {
    rig.devices.set(method.conditions ?? {});
    const outage = await watch(rig, failure, verdict.promise);
    const { actions, backAt, cuts, podsAt, refusals } = outage;
    const figures = `pods ${inMinutes(podsAt, 1)}, machine ${inMinutes(backAt, 1)}, cuts ${cuts}`;
    return {
      ...outage,
      text: actions.length > 0 ? `${inMinutes(podsAt)} (${actions.length})` : inMinutes(podsAt),
      broken: judge(rig, failure, outage),
      details: [figures, ...actions, ...refusals, ...rig.world.violations()].join("; "),
    };
  });
}
