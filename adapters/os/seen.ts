import {
  driftCheckRequested,
  isSameJson,
  machineBooted,
  machineRecord,
  maintenanceEntered,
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

/** Compares two states of a machine and publishes an event for each change. The first known state publishes nothing. */
export async function publishChanges(
  machine: string,
  before: Seen | undefined,
  now: Seen,
  runtime: Pick<RuntimeContext, "bus" | "claims" | "site">,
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
    if (before.pending && !now.pending && sameSystem(before.confirmed, boot)) await publishRollback(machine, boot, source, runtime);
  }
  if (before.configuration !== undefined && now.configuration !== before.configuration) {
    await bus.publish(driftCheckRequested, { machine }, { id: stableId("configuration", machine, now.configuration ?? ""), source });
  }
}

/** Publishes nothing while an upgrade run holds the machine: that run reports the rollback itself, with more detail. */
async function publishRollback(
  machine: string,
  { bootId, version }: Boot,
  source: string,
  { bus, claims }: Pick<RuntimeContext, "bus" | "claims">,
): Promise<void> {
  if ((await claims.holder(machine))?.function === "upgrade") return;
  if ((await bus.since(upgradeRolledBack, machine, 0)).some(({ event }) => event.data.bootId === bootId)) return;
  await bus.publish(upgradeRolledBack, { machine, running: version, bootId }, { id: stableId("rolled back", machine, bootId), source });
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
