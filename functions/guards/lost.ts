import {
  type ActIntent,
  type EventStore,
  type Incident,
  ignoreDeviceFailure,
  needlessCode,
  type Runs,
  readJournal,
  switchesOff,
} from "#events";
import type { Ports } from "../shared/define/define.ts";
import { isOnTrial } from "../shared/fleet/trials.ts";
import { noteLife, noteLifeWithoutApi, whyBooting } from "../shared/probes/life.ts";
import { confirmLost, findingOfNode, type LossEvidence } from "../shared/probes/lost.ts";
import { isOrderedRecovery, recovers, restoresQuorum } from "../shared/rules/acts.ts";
import { lastFinding } from "../shared/rules/journals.ts";
import { isStale } from "../shared/rules/recovery/evidence.ts";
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

/** The result of a probe is reused for this long. It is then no older than the guard verdicts with which any action is sent. */
const freshMs = 5000;

/**
 * Returns a function that gives the evidence with which a run has just found its machine unresponsive. Probing again would take seconds.
 */
export const createJustFound =
  (runs: Runs, store: EventStore, now: () => number) =>
  async ({ machine, run }: ActIntent): Promise<LossEvidence | undefined> => {
    const summary = await runs.get(run, machine);
    const last = summary && lastFinding((await readJournal(store, summary.subject)).entries);
    const found = last && Math.abs(now() - last.at) <= freshMs ? (last.result as LossEvidence | undefined) : undefined;
    return found?.is === "lost" ? found : undefined;
  };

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
 * Lightsout was not watching. A machine that starts again gets a new grace period, also while the Kubernetes API is down, and any
 * approval request for its power cycle is withdrawn. The fifth start in a row no longer delays the recovery.
 */
export function lostGuard(
  ports: Pick<Ports, "inventory" | "power" | "cluster" | "os" | "history" | "restrictions">,
  incident: (machine: string) => Promise<Incident | undefined>,
  justFound: (intent: ActIntent) => Promise<LossEvidence | undefined>,
): BuiltinGuard {
  const unlessBooting = async (intent: ActIntent): Promise<Answer | undefined> => {
    const why = leadsToCut(intent) ? await whyBooting(intent.machine, ports) : undefined;
    return why === undefined ? undefined : wait(why);
  };
  const notBooting = allow("nothing shows that it is booting");
  return {
    name: "lost",
    withdrawsQuestions: true,
    interrupts(intent) {
      if (!leadsToCut(intent)) return undefined;
      const { machine } = intent;
      return async (signal) => {
        if (restoresQuorum(intent)) await noteLifeWithoutApi(machine, ports, signal);
        else await noteLife(machine, await confirmLost(machine, ports, signal, true), ports, signal);
        return (await whyBooting(machine, ports)) !== undefined;
      };
    },
    async check(intent) {
      const recordsLife = leadsToCut(intent) && !intent.planned;
      // Without the API, the guard `quorum-loss` judges whether the machine is lost.
      if (restoresQuorum(intent)) {
        if (recordsLife) await noteLifeWithoutApi(intent.machine, ports);
        return (await unlessBooting(intent)) ?? notBooting;
      }
      if (!recovers(intent) || !(intent.verb === "cordon" || switchesOff(intent.verb)))
        return allow("this action does not require an unresponsive machine");
      if (!isOrderedRecovery(intent) && isOnTrial(await ports.restrictions.trials.of(intent.machine), ports.history.now()))
        return wait("a configuration is on trial, and the machine may return when Talos reverts it");
      const loss = await incident(intent.machine);
      const open = loss?.state === "open";
      // Probe again before a power-off that would really be sent, unless it is the run's first action.
      const known = intent.first || intent.observed.is === "done" ? await justFound(intent) : undefined;
      const node = known && (await ports.cluster.node(intent.machine));
      const reported = known && !(open && isStale(node, loss)) ? findingOfNode(node, open) : undefined;
      const found = reported ?? known ?? (await confirmLost(intent.machine, ports, undefined, open));
      if (recordsLife && !known) await noteLife(intent.machine, found, ports);
      const { is, why } = found;
      if (is === "returned") return { ...refuse(`${why}: there is nothing to recover`), ...(!intent.hasCut && { code: needlessCode }) };
      const ended = endedBy(loss, intent);
      if (ended !== undefined) return refuse(ended);
      // A forced power-off through the BMC waits until the BMC responds, unless the outlets show that the machine is off.
      if (is === "alive" || (is === "silent" && intent.verb === "force-off" && !hasNoMains(intent, ports))) return wait(why);
      const booting = await unlessBooting(intent);
      if (booting) return booting;
      // A person requested the recovery, so nobody needs to be asked whether the machine was powered off on purpose.
      if (isOrderedRecovery(intent)) return allow(why);
      if (open && loss.doubt !== undefined) return { ...ask(`${why}, but ${loss.doubt}. Recover it?`), about: [loss.doubt] };
      if (open) return allow(why);
      return wait(`${why}, but Lightsout has not detected the failure itself yet. It fences only machines that it has seen healthy`);
    },
    /** Checks again whether the machine has started or come back: a slow BMC can delay the other guards by many seconds. */
    async atGate(intent) {
      const { machine, verb } = intent;
      if (!recovers(intent) || !switchesOff(verb)) return allow("this action does not require an unresponsive machine");
      const booting = await unlessBooting(intent);
      if (booting || restoresQuorum(intent)) return booting ?? notBooting;
      const ended = endedBy(await incident(machine), intent);
      if (ended !== undefined) return wait(ended);
      const node = await ports.cluster.node(machine, AbortSignal.timeout(gateMs)).catch(ignoreDeviceFailure);
      return node && node.ready !== "unknown" ? wait(`Node ${node.name} has come back`) : allow("its Node has not come back");
    },
  };
}
