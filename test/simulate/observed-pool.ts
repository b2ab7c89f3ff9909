import type { FakeUps, FakeWorld } from "#functions/testing/mod.ts";
import type { FakeWorkload } from "#functions/testing/workloads.ts";
import type { Observed, Sent } from "./observed.ts";
import { takesPods } from "./pool.ts";

/** A wake may be sent this long after the pods were pending that it was planned for. */
const plannedMs = 150_000;

/** Records from the outside which machines sleep, which pods wait, and whether the site has mains. It never reads the ledger. */
export function createObservedPool(observed: () => Pick<Observed, "now" | "wanted">, world: () => FakeWorld, ups: FakeUps | undefined) {
  const now = () => observed().now();
  const workloads = new Map<string, FakeWorkload>();
  const shutDownAt = new Map<string, number>();
  const shed = new Set<string>();
  let counts: { readonly at: number; readonly name: string; readonly pending: number }[] = [];
  let battery: { readonly from: number; readonly to?: number } | undefined;

  /** Notes the present state. */
  const look = () => {
    for (const machine of shutDownAt.keys()) if (takesPods(world().machine(machine))) shutDownAt.delete(machine);
    counts = counts.filter(({ at }) => now() - at < plannedMs);
    for (const [name, { replicas }] of workloads) {
      const pending = replicas === 0 ? 0 : world().workloads.pending(name).length;
      if (pending > 0) counts.push({ at: now(), name, pending });
    }
  };
  /** Whether a sleep has shut the machine down, and it has neither served nor got a person's power order since. */
  const wasPutToSleep = (machine: string): boolean => (shutDownAt.get(machine) ?? -1) >= (observed().wanted.get(machine)?.at ?? 0);
  const wasOnBattery = (withinMs: number): boolean => battery !== undefined && now() - (battery.to ?? now()) <= withinMs;

  return {
    workloads: workloads as ReadonlyMap<string, FakeWorkload>,
    /** When each machine last lost mains, or was opened or switched, while it slept. */
    touched: new Map<string, number>(),
    look,
    wasPutToSleep,
    sleeps: (machine: string): boolean => wasPutToSleep(machine) && world().machine(machine).power() === "off",
    reached({ at, function: name, machine, verb }: Sent): void {
      look();
      if (name === "sleep") shutDownAt.set(machine, at);
      if (name === "battery-off") shed.add(machine);
      else if (verb === "power-on") shed.delete(machine);
    },
    deploy(name: string, workload: FakeWorkload): void {
      look();
      workloads.set(name, workload);
      world().workloads.set(name, workload);
    },
    /** The most pods of each workload that were pending in the last minutes. */
    pendingLately: (): ReadonlyMap<string, number> =>
      new Map(counts.toSorted((a, b) => a.pending - b.pending).map(({ name, pending }) => [name, pending])),
    setMains(on: boolean): void {
      if (!ups || on === (!battery || battery.to !== undefined)) return;
      ups.set(on ? "OL" : "OB");
      battery = on && battery ? { ...battery, to: now() } : { from: now() };
    },
    /** For how long the site has been on battery; 0 on mains. */
    batteryMs: (): number => (battery && battery.to === undefined ? now() - battery.from : 0),
    wasOnBattery,
    /** Whether the machine was shut down for the battery, and mains has not been back for long. */
    isShed: (machine: string): boolean => shed.has(machine) && wasOnBattery(15 * 60_000),
  };
}

export type ObservedPool = ReturnType<typeof createObservedPool>;
