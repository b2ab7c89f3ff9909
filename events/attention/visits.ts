import type { NewEntry } from "../problems/list.ts";
import type { RuntimeContext } from "../runtime/context.ts";
import type { LedgerEntry } from "../state/ledger.ts";
import { encodeToken } from "../store/store.ts";

/** Other manual work, such as replacing a fan, may be listed for weeks, and says nothing about who is at the machine now. */
const sendsPerson = ({ advice = [], down, kind }: NewEntry): boolean =>
  advice.some((step) => step.is === "manual" && (step.machine !== undefined || down || kind === "cluster" || kind === "hypervisor"));

/**
 * Records the lost machines to which these entries send a person. The entry may be gone when that person starts the machine, and a
 * recovery must then still know that it may not cut the power without approval.
 */
export async function recordVisits(entries: readonly NewEntry[], { clock, ledger, picture }: RuntimeContext): Promise<void> {
  const withVisit = (entry: LedgerEntry): LedgerEntry => {
    const { life } = entry;
    return !life || life.visit ? entry : { ...entry, life: { ...life, visit: { since: life.silentSince?.at ?? clock.now() } } };
  };
  const machines = new Set(entries.filter(sendsPerson).flatMap((entry) => entry.machines));
  if (machines.size === 0) return;
  const stored = await picture.records<LedgerEntry>("ledger");
  for (const machine of machines) {
    const entry = stored.get(encodeToken(machine))?.value;
    if (entry && withVisit(entry) !== entry) await ledger.change(machine, withVisit);
  }
}
