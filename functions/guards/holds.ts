import type { NodeView } from "#adapters/cluster/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import type { ActIntent, Guard, LedgerEntry, Settings } from "#events";
import { personText } from "#events";
import { disrupts, worksWithoutCluster } from "../rules/acts.ts";
import { annotationText, heldAsLastSeen, heldByNode, holdText, judgeLedger } from "../rules/holds.ts";
import { allow, held, wait } from "../rules/verdict.ts";

/**
 * During a freeze, set in the store or by the local STOP file, every act waits. The file is read first, so it works even while the store is
 * down.
 */
export function freezeGuard(options: { stopFile: () => string | undefined; settings: Pick<Settings, "freeze"> }): Guard {
  const check: Guard["check"] = async () => {
    const stop = options.stopFile();
    if (stop !== undefined) return wait(`the STOP file ${stop} exists`);
    const freeze = await options.settings.freeze();
    return freeze ? wait(`frozen by ${personText(freeze.by)}: ${freeze.reason}`) : allow("not frozen");
  };
  return { name: "freeze", check, atGate: check };
}

/**
 * Blocks acts on a machine that is held: by a hold on the machine, its pool, its rack or everything, or by an annotation on its Node. A run
 * that has not acted yet is refused; a run that has acted waits. If the cluster does not answer, the hold last seen on the Node counts. It
 * also blocks powering on, because somebody may be working on a machine that is off. If no hold was seen, the machine can still be powered
 * on, and a person can still cut its power.
 */
export function holdGuard(options: {
  settings: Settings;
  inventory: Inventory;
  now: () => number;
  node: (machine: string) => Promise<NodeView | undefined>;
}): Guard {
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
      const hold = await settings.holdOn(inventory.machine(intent.machine), now());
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

/** Refuses acts on a quarantined machine, and runs that would leave a machine on that is meant to be off, or off that is meant to be on. */
export function ledgerGuard(of: (machine: string) => Promise<LedgerEntry>): Guard {
  const check: Guard["check"] = async (intent) => judgeLedger(await of(intent.machine), intent);
  return { name: "ledger", check, atGate: check };
}
