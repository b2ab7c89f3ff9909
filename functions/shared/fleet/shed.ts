import { createLedger, type EventStore, endShed, offSince, setShed, switchedOffBy } from "#events";
import { coldStartObstacle } from "../rules/ups/battery.ts";
import { type Supply, upsSeen } from "./supplies.ts";

/** Tracks the machines that are shed: shut down to save battery, and to be powered on when utility power is back. */
export interface Shed {
  /** Records that the machine is shed, unless it is meant to be off anyway. With `offBy`, it stays off for that person instead. */
  begin(order: { readonly machine: string; readonly reason: string; readonly offBy?: string | undefined }): Promise<void>;
  /** Restores the desired power that the machine had before it was shed. */
  end(machine: string): Promise<void>;
  /** Whether a run powered the machine off, and was superseded by another run before it could power the machine on again. */
  wasLeftOff(machine: string): Promise<boolean>;
  /** Why its UPS does not allow a cold start of the machine; `undefined` if it does. */
  whyNoColdStart(machine: string, supplies: readonly Supply[]): Promise<string | undefined>;
}

/** Records shed machines in the ledger. */
export function createShed(store: EventStore, now: () => number): Shed {
  const ledger = createLedger(store);
  return {
    async begin({ machine, offBy, reason }) {
      await ledger.change(machine, (entry) => setShed(entry, { why: reason, since: new Date(now()).toISOString() }, offBy));
    },
    async end(machine) {
      await ledger.change(machine, endShed);
    },
    async whyNoColdStart(machine, supplies) {
      const feeding = supplies.filter(({ feeds }) => feeds.has(machine));
      return coldStartObstacle(await upsSeen(feeding, store));
    },
    async wasLeftOff(machine) {
      const entry = await ledger.of(machine);
      const cut = switchedOffBy(entry, (await offSince(store, machine))?.at ?? now());
      return cut?.ended === "superseded" && cut.position > (entry.anew?.position ?? -1);
    },
  };
}
