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
import { judgeLastReading, readLoss, readLossWithoutApi, whyBooting } from "../shared/probes/judged-loss.ts";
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

/** The grace period that evidence has ended early for this run. It applies again if the evidence lapses before the power-off. */
async function shortenedGrace(intent: ActIntent, store: EventStore): Promise<Grace | undefined> {
  if (!leadsToCut(intent) || !isCut(intent) || intent.planned) return undefined;
  const { entries } = await readJournal(store, journalSubject(intent.function.id, intent.run));
  return (lastFinding(entries)?.result as { readonly grace?: Grace } | undefined)?.grace;
}

/** A forced power-off through the BMC also waits until the BMC responds, unless the outlets show that the machine is off. */
const mustWait = ({ is }: LossVerdict, intent: ActIntent, ports: Pick<Ports, "inventory">): boolean =>
  is === "wait" || is === "alive" || (is === "silent" && intent.verb === "force-off" && !hasNoMains(intent, ports));

/**
 * Whether the action is the cordon or the first power-off of a recovery that no operator requested. These actions wait while the machine
 * may be booting.
 */
function leadsToCut(intent: ActIntent): boolean {
  const { hasCut, observed, verb } = intent;
  return recovers(intent) && !isOrderedRecovery(intent) && !hasCut && !observed.isNeedless && (verb === "cordon" || switchesOff(verb));
}

/** In `atGate`, the last check before a request is sent, every guard must answer within a second. */
const gateMs = 700;

/**
 * Fences only a machine that is still unresponsive, and that Lightsout itself saw healthy and then failing. The recovery is refused if the
 * Node is Ready again, and waits if the machine shows a sign of life or has no open incident. Asks for approval if the machine failed while
 * Lightsout was not watching, or was started after a long silence of its BMC.
 * A machine that starts again gets a new grace period, also while the Kubernetes API is down, and any
 * approval request for its power cycle is withdrawn. The fifth start in a row no longer delays the recovery.
 */
export function lostGuard(
  ports: Pick<Ports, "inventory" | "power" | "cluster" | "os" | "history" | "restrictions">,
  incident: (machine: string) => Promise<Incident | undefined>,
  store: EventStore,
  clock: Clock,
): BuiltinGuard {
  const judge = async (intent: ActIntent, seenToGo: boolean, isFresh: boolean, signal?: AbortSignal): Promise<LossVerdict> => {
    const ignoresStarts = !leadsToCut(intent);
    const question = { seenToGo, isFresh, signal, ignoresStarts, isReadOnly: ignoresStarts || intent.planned };
    if (restoresQuorum(intent)) return (await readLossWithoutApi(intent.machine, question, ports)).verdict;
    return await readLoss(intent.machine, { ...question, grace: await shortenedGrace(intent, store) }, ports);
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
      return async (signal) => ["wait", "alive"].includes((await judge(intent, true, false, signal)).is);
    },
    async check(intent) {
      if (intent.isLater) return allow("the run's first action is refused for the same reasons");
      // Without the API, the guard `quorum-loss` judges from the same reading whether the machine is lost.
      if (restoresQuorum(intent)) {
        if (leadsToCut(intent) && !intent.planned) await judge(intent, true, true);
        return await unlessBooting(intent);
      }
      if (!recovers(intent) || !(intent.verb === "cordon" || switchesOff(intent.verb)))
        return allow("this action does not require an unresponsive machine");
      if (!isOrderedRecovery(intent) && isOnTrial(await ports.restrictions.trials.of(intent.machine), ports.history.now()))
        return wait("a configuration is on trial, and the machine may return when Talos reverts it");
      const loss = await incident(intent.machine);
      const open = loss?.state === "open";
      const found = await judge(intent, open, isCut(intent));
      const { is, why } = found;
      if (is === "returned") return { ...refuse(`${why}: there is nothing to recover`), ...(!intent.hasCut && { code: needlessCode }) };
      const ended = endedBy(loss, intent);
      if (ended !== undefined) return refuse(ended);
      if (found.is === "wait" || mustWait(found, intent, ports)) return wait(why);
      // A person requested the recovery, so nobody needs to be asked whether the machine was powered off on purpose.
      if (isOrderedRecovery(intent)) return allow(why);
      const doubts = open ? [loss.doubt, found.doubt].filter((doubt) => doubt !== undefined) : [];
      if (doubts.length > 0) return { ...ask(`${why}, but ${doubts.join(", and ")}. Recover it?`), about: doubts };
      if (open) return allow(why);
      return wait(`${why}, but Lightsout has not detected the failure itself yet. It fences only machines that it has seen healthy`);
    },
    /** Checks again whether the machine has started or come back: a slow BMC can delay the other guards by many seconds. */
    async atGate(intent) {
      const { machine, verb } = intent;
      if (!recovers(intent) || !switchesOff(verb)) return allow("this action does not require an unresponsive machine");
      if (restoresQuorum(intent)) return await unlessBooting(intent);
      if (leadsToCut(intent)) {
        const found = await judgeLastReading(machine, await shortenedGrace(intent, store), ports);
        if (!found || mustWait(found, intent, ports)) return wait(found?.why ?? "it must be read again");
      }
      const ended = endedBy(await incident(machine), intent);
      if (ended !== undefined) return wait(ended);
      const node = await ports.cluster.node(machine, timeoutOn(clock, gateMs)).catch(ignoreDeviceFailure);
      return node && node.ready !== "unknown" ? wait(`Node ${node.name} has come back`) : allow("its Node has not come back");
    },
  };
}
