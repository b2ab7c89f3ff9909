import {
  type ActIntent,
  type Clock,
  type EventStore,
  type Incident,
  ignoreDeviceFailure,
  journalSubject,
  needlessCode,
  readJournal,
  switchesOff,
  timeoutOn,
} from "#events";
import type { Ports } from "../shared/define/define.ts";
import { isOnTrial } from "../shared/fleet/trials.ts";
import { judgeLastReading, type LossQuestion, readLoss, readLossWithoutApi, whyBooting } from "../shared/probes/judged-loss.ts";
import { isOrderedRecovery, recovers, restoresQuorum } from "../shared/rules/acts.ts";
import { lastFinding } from "../shared/rules/journals.ts";
import type { Grace, LossVerdict } from "../shared/rules/recovery/loss.ts";
import { type Answer, allow, ask, type BuiltinGuard, refuse, wait } from "../shared/rules/verdict.ts";

/**
 * Why a recovery that no operator requested must not begin: an operator has stopped the recovery of this incident. The check is needed
 * because another program may report the machine again at any time.
 */
const endedBy = (loss: Incident | undefined, intent: Pick<ActIntent, "event" | "function" | "machine">): string | undefined =>
  loss?.ended && !isOrderedRecovery(intent)
    ? `an operator stopped its recovery (${loss.ended.why}). To recover it: lightsout recover ${intent.machine}`
    : undefined;

const hasNoMains = ({ machine, observed }: ActIntent, { inventory }: Pick<Ports, "inventory">): boolean =>
  observed.is === "done" && inventory.machine(machine).mains !== undefined;

/** Whether the action would really power the machine off. */
const isCut = ({ observed, verb }: ActIntent): boolean => switchesOff(verb) && observed.is !== "done";

/** A start that is noticed this soon after an operator's request may have happened before it. */
const noticedMs = 30_000;

/**
 * What the run's journal adds to the verdict. A grace period that evidence has ended early applies again if the evidence lapses before the
 * power-off. An operator who requests a recovery overrules earlier starts, but cannot know of one that happens while the run waits.
 */
async function termsOfRun(intent: ActIntent, store: EventStore): Promise<LossQuestion> {
  if (!leadsToCut(intent)) return { ignoresStartsUntil: Number.POSITIVE_INFINITY, isReadOnly: true };
  const entries = intent.planned ? [] : (await readJournal(store, journalSubject(intent.function.id, intent.run))).entries;
  const { grace } = (lastFinding(entries)?.result ?? {}) as { readonly grace?: Grace };
  const requestedAt = entries[0]?.at ?? Number.POSITIVE_INFINITY;
  return {
    isReadOnly: intent.planned,
    ...(isCut(intent) && { grace }),
    ...(isOrderedRecovery(intent) && { ignoresStartsUntil: requestedAt + noticedMs }),
  };
}

/** A forced power-off through the BMC also waits until the BMC responds, unless the outlets show that the machine is off. */
const mustWait = ({ is }: LossVerdict, intent: ActIntent, ports: Pick<Ports, "inventory">): boolean =>
  is === "wait" ||
  is === "alive" ||
  (is === "silent" && intent.verb === "force-off" && !intent.observed.isNeedless && !hasNoMains(intent, ports));

/** Whether the action is the cordon or the first power-off of a recovery. These actions wait while the machine may be booting. */
function leadsToCut(intent: ActIntent): boolean {
  const { hasCut, observed, verb } = intent;
  return recovers(intent) && !hasCut && !observed.isNeedless && (verb === "cordon" || switchesOff(verb));
}

/** In `atGate`, the last check before a request is sent, every guard must answer within a second. */
const gateMs = 700;

/**
 * Fences only a machine that is still unresponsive, and that Lightsout itself saw healthy and then failing. The recovery is refused if the
 * Node is Ready again, and waits if the machine shows a sign of life or has no open incident. Asks for approval if the machine failed while
 * Lightsout was not watching, if its BMC was silent for 30 minutes, or if it was started after an operator was sent to it.
 * A machine that starts again gets a new grace period, also while the Kubernetes API is down, and any
 * approval request for its power cycle is withdrawn. The fifth start in a row no longer delays the recovery.
 */
export function lostGuard(
  ports: Pick<Ports, "inventory" | "power" | "cluster" | "os" | "history" | "restrictions">,
  incident: (machine: string) => Promise<Incident | undefined>,
  store: EventStore,
  clock: Clock,
): BuiltinGuard {
  const judge = async (intent: ActIntent, how: LossQuestion): Promise<LossVerdict> => {
    const question = { ...how, ...(await termsOfRun(intent, store)) };
    if (restoresQuorum(intent)) return (await readLossWithoutApi(intent.machine, question, ports)).verdict;
    return await readLoss(intent.machine, question, ports);
  };
  const unlessBooting = async (intent: ActIntent): Promise<Answer> => {
    const why = leadsToCut(intent) ? await whyBooting(intent.machine, ports) : undefined;
    return why === undefined ? allow("nothing shows that it is booting") : wait(why);
  };
  return {
    name: "lost",
    withdrawsQuestions: true,
    interrupts(intent) {
      if (!leadsToCut(intent)) return undefined;
      return async (signal) => ["wait", "alive"].includes((await judge(intent, { seenToGo: true, signal })).is);
    },
    async check(intent) {
      if (intent.isLater) return allow("the run's first action is refused for the same reasons");
      // Without the API, the guard `quorum-loss` judges from the same reading whether the machine is lost.
      if (restoresQuorum(intent)) {
        if (leadsToCut(intent) && !intent.planned) await judge(intent, { isFresh: true });
        return await unlessBooting(intent);
      }
      if (!recovers(intent) || !(intent.verb === "cordon" || switchesOff(intent.verb)))
        return allow("this action does not require an unresponsive machine");
      if (!isOrderedRecovery(intent) && isOnTrial(await ports.restrictions.trials.of(intent.machine), ports.history.now()))
        return wait("a configuration is on trial, and the machine may return when Talos reverts it");
      const loss = await incident(intent.machine);
      const open = loss?.state === "open";
      const found = await judge(intent, { seenToGo: open, isFresh: isCut(intent) && !intent.planned, mayBeOlder: true });
      const { is, why } = found;
      if (is === "returned") return { ...refuse(`${why}: there is nothing to recover`), ...(!intent.hasCut && { code: needlessCode }) };
      const ended = endedBy(loss, intent);
      if (ended !== undefined) return refuse(ended);
      if (found.is === "wait" || mustWait(found, intent, ports)) return wait(why);
      // A person requested the recovery, so nobody needs to be asked whether the machine was powered off on purpose.
      const isOrdered = isOrderedRecovery(intent);
      const doubts = open ? [isOrdered ? undefined : loss.doubt, found.doubt].filter((doubt) => doubt !== undefined) : [];
      if (doubts.length > 0) return { ...ask(`${why}, but ${doubts.join(", and ")}. Recover it?`), about: doubts };
      if (open || isOrdered) return allow(why);
      return wait(`${why}, but Lightsout has not detected the failure itself yet. It fences only machines that it has seen healthy`);
    },
    /** Checks again whether the machine has started or come back: a slow BMC can delay the other guards by many seconds. */
    async atGate(intent) {
      const { machine, verb } = intent;
      if (!recovers(intent) || !switchesOff(verb)) return allow("this action does not require an unresponsive machine");
      if (restoresQuorum(intent)) return await unlessBooting(intent);
      if (leadsToCut(intent)) {
        const found = await judgeLastReading(machine, await termsOfRun(intent, store), ports);
        if (!found || mustWait(found, intent, ports)) return wait(found?.why ?? "it must be read again");
      }
      const ended = endedBy(await incident(machine), intent);
      if (ended !== undefined) return wait(ended);
      const node = await ports.cluster.node(machine, timeoutOn(clock, gateMs)).catch(ignoreDeviceFailure);
      return node && node.ready !== "unknown" ? wait(`Node ${node.name} has come back`) : allow("its Node has not come back");
    },
  };
}
