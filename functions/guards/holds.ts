import type { NodeView } from "#adapters/cluster/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import type { ActIntent, LedgerEntry, Settings } from "#events";
import { commandText, isLeftHalfInstalled, personText, releaseHold, restartsMachine } from "#events";
import {
  byOperator,
  disrupts,
  isOrderedRecovery,
  liftsTaint,
  preparesStop,
  stopsOrRestarts,
  worksWithoutCluster,
} from "../shared/rules/acts.ts";
import { annotationText, heldAsLastSeen, heldByNode, holdText, judgeLedger } from "../shared/rules/holds.ts";
import { type Answer, allow, type BuiltinGuard, held, refuse, wait } from "../shared/rules/verdict.ts";

/**
 * All actions wait during a freeze, whether it is set in the store or by the local STOP file. The file is read first, so it works even
 * while the store is down.
 */
export function freezeGuard(options: { stopFile: () => string | undefined; settings: Pick<Settings, "freeze"> }): BuiltinGuard {
  const check = async (): Promise<Answer> => {
    const stop = options.stopFile();
    if (stop !== undefined) return wait(`the STOP file ${stop} exists`);
    const freeze = await options.settings.freeze();
    return freeze ? wait(`frozen by ${personText(freeze.by)}: ${freeze.reason}`) : allow("not frozen");
  };
  return { name: "freeze", check, atGate: check };
}

/**
 * Blocks actions on a machine with a hold on itself, its pool, its rack or the site, or with a hold annotation on its Node. A run that has
 * changed nothing is refused; other runs wait. A hold also blocks powering on, because someone may be working on the machine. While the
 * cluster is unreachable, the last seen annotation applies. If there was none, the machine can still be powered on, or forced off by an
 * operator.
 */
export function holdGuard(options: {
  settings: Settings;
  inventory: Inventory;
  now: () => number;
  node: (machine: string) => Promise<NodeView | undefined>;
}): BuiltinGuard {
  const { inventory, node, now, settings } = options;

  const annotated = async (intent: ActIntent): Promise<string | undefined> => {
    try {
      return heldByNode(await node(intent.machine), now());
    } catch (error) {
      const seen = heldAsLastSeen(intent.machine, await settings.nodeHold(intent.machine), now());
      if (seen === undefined && disrupts(intent) && !worksWithoutCluster(intent)) throw error;
      return seen;
    }
  };

  return {
    name: "hold",
    async check(intent) {
      if (liftsTaint(intent)) return allow("it only removes a taint whose cause is over");
      const hold = await settings.holdOn(inventory.machine(intent.machine), now());
      // An installation often follows the work for which the machine was held.
      if (hold && intent.function.acts.includes("configure"))
        return held(intent, `${holdText(hold)}. If that work is done, first run ${commandText(releaseHold(hold))}`);
      const reason = hold ? holdText(hold) : await annotated(intent);
      return reason === undefined ? allow("not held") : held(intent, reason);
    },
    async atGate({ machine }) {
      const [hold, noted] = await Promise.all([settings.holdOn(inventory.machine(machine), now()), settings.nodeHold(machine)]);
      const annotated = annotationText(noted, now());
      if (hold) return wait(holdText(hold));
      return annotated === undefined ? allow("not held") : wait(`its Node was last seen with the annotation ${annotated}`);
    },
  };
}

/** Whether the action begins a restart that no operator has requested, and that installs no system. */
function beginsAutomaticRestart(intent: ActIntent): boolean {
  if (!restartsMachine(intent.function) || intent.function.acts.includes("configure")) return false;
  if (byOperator(intent) !== undefined || isOrderedRecovery(intent) || intent.hasCut) return false;
  return stopsOrRestarts(intent.verb) || preparesStop(intent);
}

/**
 * Refuses actions on a quarantined machine, automatic restarts of a half-installed machine, and runs that contradict the machine's desired
 * power state.
 */
export function ledgerGuard(of: (machine: string) => Promise<LedgerEntry>): BuiltinGuard {
  const check = async (intent: ActIntent): Promise<Answer> => {
    const entry = await of(intent.machine);
    const answer = judgeLedger(entry, intent);
    // A run takes the marks out of the ledger when it claims its machine. A plan does not.
    const isHalfInstalled = intent.isHalfInstalled ?? isLeftHalfInstalled(entry);
    if (answer.says !== "allow" || !isHalfInstalled || !beginsAutomaticRestart(intent)) return answer;
    return refuse(
      `it is half installed, and may have no system to boot. To reinstall it: lightsout rebuild ${intent.machine}`,
      "half-installed",
    );
  };
  return { name: "ledger", check, atGate: check };
}
