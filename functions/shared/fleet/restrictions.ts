import type { CheckState } from "#adapters/checks/port.ts";
import type { Inventory, Trust } from "#adapters/inventory/port.ts";
import type { OutForRepair } from "#adapters/operator/port.ts";
import type { Clock } from "#events";
import {
  createClaims,
  createLedger,
  createRuns,
  createSettings,
  type EventStore,
  endShed,
  failedRevival,
  type Hold,
  hasActed,
  hourMs,
  type LedgerEntry,
  lastDisruption,
  offSince,
  oldEtcdText,
  personText,
  powerRecord,
  readJournal,
  type Settings,
  switchedOffBy,
} from "#events";
import { storeResult, verdictOf } from "../records/checks.ts";
import { createFlashes, type Flashes } from "../records/firmware.ts";
import { createRemovals, type Removals } from "../records/removal.ts";
import { annotationText, holdText, isCorrectable } from "../rules/holds.ts";
import { outForRepairOf } from "../rules/out-for-repair.ts";
import { createFences, type Fences } from "./fences.ts";
import { createTrials, type Trials } from "./trials.ts";

/** Which machines must be left alone or are meant to be off. Functions that work on many machines skip them. */
export interface MachineRestrictions {
  /** Why a machine must be left as it is: held, quarantined, or meant to be off. `undefined` if it is free, or only sleeps. */
  whyLeftAlone(
    machine: string,
    purpose?: { readonly isCorrection?: boolean | undefined; readonly isColdStart?: boolean | undefined },
  ): Promise<string | undefined>;
  /** Whether a hold or a quarantine has taken the machine out for repair. It reads neither the Node nor the GPUs. */
  outForRepair(machine: string): Promise<OutForRepair | undefined>;
  /** Ends a quarantine for a failed boot or check. Such a quarantine does not prevent applying a corrected configuration. */
  endCorrectableQuarantine(machine: string): Promise<void>;
  /** Ends the quarantine that this run has caused, and no other. */
  endQuarantineOf(machine: string, run: string): Promise<void>;
  /** Replaces the quarantine of a recovery that timed out by one that `lightsout check` ends. Any other quarantine stays. */
  quarantineForCheck(machine: string, failure: { readonly recovery: string; readonly run: string; readonly reason: string }): Promise<void>;
  /** Stores how a check ended. Anything but a pass is reported as a problem. */
  recordCheck(machine: string, check: string, state: CheckState): Promise<void>;
  readonly fences: Fences;
  readonly removals: Removals;
  readonly flashes: Flashes;
  /** A machine is neither recovered nor repaired while a configuration is on trial. */
  readonly trials: Trials;
  /** Whether the machine's trust is `observe`, so that no run changes it. */
  isObserved(machine: string): Promise<boolean>;
  /** Whether the machine is meant to be off or asleep. */
  isMeantToBeOff(machine: string): Promise<boolean>;
  /** Whether the machine is meant to be away: it should be off, or the run that claims it has taken it down. */
  isMeantToBeGone(machine: string): Promise<boolean>;
  /** The run that claims the machine and is paused until a person checks its outcome. */
  parkedRunOn(machine: string): Promise<{ readonly run: string; readonly function: string } | undefined>;
  /** The finished run that switched the machine off, if the machine has been off ever since. */
  switchedOffBy(machine: string): Promise<{ readonly run: string; readonly function: string } | undefined>;
  /** Whether the machine is kept off because it may have the data of an etcd that a restore replaces. */
  hasOldEtcd(machine: string): Promise<boolean>;
  /** Keeps the machine off because it may have old etcd data. Pass `undefined` to end the restriction. */
  setOldEtcd(machine: string, oldEtcd: LedgerEntry["oldEtcd"]): Promise<void>;
  /** The run that turned off the machine's outlets to revive its BMC, if the BMC has not responded since. */
  failedRevivalOf(machine: string): Promise<{ readonly run: string } | undefined>;
  /** Records that this run turned off the outlets of a machine whose BMC was unresponsive. Pass `undefined` when the BMC responds again. */
  setRevival(machine: string, run: string | undefined): Promise<void>;
  /** The run that has asked the machine's BMC to restart within the last hour, or may have. */
  recentBmcRestart(machine: string): Promise<string | undefined>;
}

/** Why a machine must be left as it is, judged by the given facts: held, quarantined, or meant to be off. */
export function leftAlone(
  {
    annotated,
    entry,
    hold,
  }: {
    readonly hold: Hold | undefined;
    readonly annotated: string | undefined;
    readonly entry: LedgerEntry | undefined;
  },
  sleeper?: "may be woken",
): string | undefined {
  if (hold) return holdText(hold);
  if (annotated !== undefined) return `its Node is annotated ${annotated}`;
  const { by = "somebody", oldEtcd, quarantine, want, why = "no reason given" } = entry ?? {};
  if (quarantine) return `quarantined since ${quarantine.since}: ${quarantine.reason}`;
  if (oldEtcd) return oldEtcdText(oldEtcd);
  if (entry?.asleep) return sleeper ? undefined : "it is asleep";
  return want === "off" ? `${personText(by)} requested power off (${why})` : undefined;
}

function withoutCorrectable(entry: LedgerEntry): LedgerEntry {
  const { quarantine, ...rest } = entry;
  return isCorrectable(quarantine) ? rest : entry;
}

export function createRestrictions(options: {
  store: EventStore;
  inventory: Inventory;
  now: () => number;
  clock?: Clock;
}): MachineRestrictions {
  const { inventory, now, store } = options;
  const claims = createClaims(store);
  const ledger = createLedger(store);
  const settings = createSettings(store, options.clock);
  return {
    trials: createTrials(store),
    removals: createRemovals(store, settings, now),
    flashes: createFlashes(store, now),
    fences: createFences(store, now),
    recordCheck: (machine, name, state) => storeResult(store, machine, { name, at: now(), is: verdictOf(state), seen: state.seen }),
    async quarantineForCheck(machine, { reason, recovery, run }) {
      const quarantine = { reason, run, since: new Date(now()).toISOString(), failedCheck: true } as const;
      await ledger.change(machine, (entry) => (entry.quarantine && entry.quarantine.run !== recovery ? entry : { ...entry, quarantine }));
    },
    async endQuarantineOf(machine, run) {
      await ledger.change(machine, (entry) => {
        const { quarantine, ...rest } = entry;
        return quarantine?.run === run ? rest : entry;
      });
    },
    async endCorrectableQuarantine(machine) {
      await ledger.change(machine, withoutCorrectable);
    },
    async whyLeftAlone(machine, { isColdStart, isCorrection } = {}) {
      const place = inventory.machine(machine);
      const [hold, node, stored] = await Promise.all([settings.holdOn(place, now()), settings.nodeHold(machine), ledger.of(machine)]);
      // A cold start also brings back the machines that were shut down to save battery.
      const entry = isColdStart ? endShed(stored) : stored;
      return leftAlone(
        { hold, annotated: annotationText(node, now()), entry: isCorrection ? withoutCorrectable(entry) : entry },
        "may be woken",
      );
    },
    async outForRepair(machine) {
      const place = inventory.machine(machine);
      const [stored, noted, entry] = await Promise.all([settings.holdOn(place, now()), settings.nodeHold(machine), ledger.of(machine)]);
      const reason = annotationText(noted, now());
      const hold = stored ?? (reason === undefined ? undefined : { by: "its Node", reason });
      return outForRepairOf({ entry, hold, node: undefined, gpus: undefined });
    },
    hasOldEtcd: async (machine) => (await ledger.of(machine)).oldEtcd !== undefined,
    async setOldEtcd(machine, oldEtcd) {
      await ledger.change(machine, ({ oldEtcd: _, ...rest }) => ({ ...rest, ...(oldEtcd && { oldEtcd }) }));
    },
    async failedRevivalOf(machine) {
      const [entry, seen] = await Promise.all([ledger.of(machine), powerRecord.get(store, machine)]);
      return failedRevival(entry, seen);
    },
    async recentBmcRestart(machine) {
      const since = now() - hourMs;
      for (const { run, subject } of await createRuns(store).since(since, machine)) {
        const recent = (await readJournal(store, subject)).entries.filter(({ at }) => at >= since);
        if (hasActed(recent, "reset-controller")) return run;
      }
      return undefined;
    },
    async setRevival(machine, run) {
      const revival = run === undefined ? {} : { revival: { run, at: new Date(now()).toISOString() } };
      await ledger.change(machine, ({ revival: _, ...rest }) => ({ ...rest, ...revival }));
    },
    isObserved: async (machine) => (await trustNow(machine, settings, inventory)).set === "observe",
    isMeantToBeOff: async (machine) => (await ledger.of(machine)).want === "off",
    async isMeantToBeGone(machine) {
      if ((await ledger.of(machine)).want === "off") return true;
      const holder = await claims.holder(machine);
      return holder !== undefined && lastDisruption((await readJournal(store, holder.subject)).entries) !== undefined;
    },
    async parkedRunOn(machine) {
      const holder = await claims.holder(machine);
      return holder && (await createRuns(store).unfinished(holder.run))?.status === "parked" ? holder : undefined;
    },
    async switchedOffBy(machine) {
      const [entry, off] = await Promise.all([ledger.of(machine), offSince(store, machine)]);
      // The caller has just found the machine off, and the power controller may not have recorded that yet.
      return switchedOffBy(entry, off?.at ?? now());
    },
  };
}

/** Trust as it was set, and as it applies now. */
export interface TrustNow {
  /** The trust that an operator set for the machine, or else for its pool, or else the trust in the configuration. */
  readonly set: Trust;
  /** `auto` counts as `ask` without a valid drill. */
  readonly inForce: Trust;
  /** Why `inForce` is lower than `set`. */
  readonly why?: string;
}

/** Says why `auto` counts only as `ask` for a machine: it has passed no drill, or it has changed since its drill. */
export type Lapsed = (machine: string) => Promise<string | undefined>;

/** Reads the trust in a machine. Without `lapsed`, `auto` needs no drill. */
export async function trustNow(machine: string, settings: Settings, inventory: Inventory, lapsed?: Lapsed): Promise<TrustNow> {
  const { pool, trust } = inventory.machine(machine);
  const set = (await settings.trust("machine", machine)) ?? (await settings.trust("pool", pool)) ?? trust;
  const why = set === "auto" ? await lapsed?.(machine) : undefined;
  return why === undefined ? { set, inForce: set } : { set, inForce: "ask", why };
}
