import {
  driftCheckRequested,
  isSameJson,
  machineBooted,
  machineRecord,
  maintenanceEntered,
  present,
  type RuntimeContext,
  stableId,
  upgradeRolledBack,
} from "#events";
import type { Build } from "./build.ts";

/** What runs on a machine, in which boot. */
export interface Boot {
  readonly bootId: string;
  readonly version: string;
  readonly schematic?: string;
}

/** The last known state of a machine. It is kept in the store, so that a change is detected even if it happens while no process runs. */
export interface Seen {
  readonly presence: "ours" | "maintenance";
  readonly boot?: Boot;
  /** An upgrade waits for its reboot, or the boot after it is not confirmed yet. */
  readonly pending?: boolean;
  /** The last system that ran while no upgrade was pending. A rollback boots this system again. */
  readonly confirmed?: Pick<Boot, "version" | "schematic">;
  /** A digest of the running configuration. */
  readonly configuration?: string;
  /** What its system is made of. A rebuild of a dead machine keeps that. */
  readonly build?: Build;
}

/** What Lightsout's runs and the machine's logs add to a rollback that no run waits for. */
export interface RollbackSources {
  /** The version that a run installed in this boot, and then did not see come up. */
  unconfirmed(machine: string, bootId: string): Promise<string | undefined>;
  /** Returns why the failed boot did not finish, and corrects what the run has left about the machine. */
  explain(machine: string, rollback: { readonly running: string; readonly wanted: string | undefined }): Promise<string | undefined>;
}

/** Compares two states of a machine and publishes an event for each change. The first known state publishes nothing. */
export async function publishChanges(
  machine: string,
  before: Seen | undefined,
  now: Seen,
  runtime: Pick<RuntimeContext, "bus" | "claims" | "site">,
  rollbacks?: RollbackSources,
): Promise<void> {
  if (!before) return;
  const { bus, site } = runtime;
  const source = `lightsout/${site}/talos`;
  const { boot } = now;
  if (now.presence === "maintenance" && before.presence !== "maintenance") {
    const seen = "its Talos API reports that it has no configuration";
    await bus.publish(maintenanceEntered, { machine, seen }, { id: stableId("maintenance", machine, before.boot?.bootId ?? ""), source });
  }
  if (boot && before.boot?.bootId !== boot.bootId) {
    await bus.publish(machineBooted, { machine, ...boot }, { id: stableId("boot", machine, boot.bootId), source });
    const rollback = await findRollback(machine, before, { ...now, boot }, rollbacks);
    if (rollback) await publishRollback({ machine, running: boot.version, bootId: boot.bootId, ...rollback }, source, runtime, rollbacks);
  }
  if (before.configuration !== undefined && now.configuration !== before.configuration) {
    await bus.publish(driftCheckRequested, { machine }, { id: stableId("configuration", machine, now.configuration ?? ""), source });
  }
}

/** Whether a new boot is the old system after an upgrade. A system that never answered is known only from the run that installed it. */
async function findRollback(
  machine: string,
  { boot: last, confirmed, pending }: Seen,
  now: Seen & { readonly boot: Boot },
  rollbacks: RollbackSources | undefined,
): Promise<{ readonly wanted: string | undefined } | undefined> {
  if (!last || !sameSystem(confirmed, now.boot)) return undefined;
  // After `talosctl rollback`, the old system is pending until it is ready.
  if (!sameSystem(confirmed, last)) return { wanted: last.version };
  if (now.pending) return undefined;
  const wanted = await rollbacks?.unconfirmed(machine, last.bootId);
  return pending || wanted !== undefined ? { wanted } : undefined;
}

/** Publishes nothing while an upgrade run holds the machine: that run reports the rollback itself, with more detail. */
async function publishRollback(
  { wanted, ...data }: { readonly machine: string; readonly running: string; readonly bootId: string; readonly wanted: string | undefined },
  source: string,
  { bus, claims }: Pick<RuntimeContext, "bus" | "claims">,
  rollbacks: RollbackSources | undefined,
): Promise<void> {
  const { bootId, machine, running } = data;
  if ((await claims.holder(machine))?.function === "upgrade") return;
  if ((await bus.since(upgradeRolledBack, machine, 0)).some(({ event }) => event.data.bootId === bootId)) return;
  const cause = await rollbacks?.explain(machine, { running, wanted });
  await bus.publish(
    upgradeRolledBack,
    { ...data, ...present({ wanted, cause }) },
    { id: stableId("rolled back", machine, bootId), source },
  );
}

const sameSystem = (one: Seen["confirmed"], other: Boot) =>
  one !== undefined && one.version === other.version && one.schematic === other.schematic;

export const talosRecord = machineRecord<Seen>("seen", "");

/** The records of the bucket `seen`, one for each machine. They are cached here. Workers share them, so writes use compare-and-set. */
export function createSeen(store: RuntimeContext["store"]) {
  const known = new Map<string, { readonly seen: Seen; readonly revision: number }>();
  const read = async (machine: string) => {
    const entry = await talosRecord.entry(store, machine);
    if (entry) known.set(machine, { seen: entry.value, revision: entry.revision });
  };
  return {
    async of(machine: string): Promise<Seen | undefined> {
      if (!known.has(machine)) await read(machine);
      return known.get(machine)?.seen;
    },
    /** Removes the other machines from the cache. Another worker changes their records, and has published those changes. */
    forgetAllBut(machines: ReadonlySet<string>): void {
      for (const machine of known.keys()) if (!machines.has(machine)) known.delete(machine);
    },
    /** If another worker has written a record in the meantime, reads that record instead. The next check compares with it. */
    async keep(machine: string, seen: Seen): Promise<void> {
      const now = known.get(machine);
      if (now && isSameJson(now.seen, seen)) return;
      const revision = await talosRecord.put(store, machine, seen, now?.revision ?? 0);
      if (revision === undefined) await read(machine);
      else known.set(machine, { seen, revision });
    },
  };
}
