import { type ActVerb, switchesOff } from "#events";
import type { FakeUps, FakeWorld } from "#functions/testing/mod.ts";
import type { FakeWorkload } from "#functions/testing/workloads.ts";
import type { Observed, SeenRun, Sent } from "./observed.ts";

/** A wake may be sent this long after the pods were pending that it was planned for. */
const plannedMs = 150_000;

/** Records from the outside which machines sleep, which pods wait, and whether the site has mains. It never reads the ledger. */
export function createObservedPool(
  observed: () => Pick<Observed, "now" | "runs" | "sent" | "wanted">,
  world: () => FakeWorld,
  ups: FakeUps | undefined,
) {
  const now = () => observed().now();
  const workloads = new Map<string, FakeWorkload>();
  /** When a sleep shut each machine down, and how often Lightsout had uncordoned it by then. */
  const shutDown = new Map<string, { readonly at: number; readonly uncordons: number }>();
  const changedAt = new Map<string, number>();
  const shed = new Set<string>();
  let counts: { readonly at: number; readonly name: string; readonly pending: number }[] = [];
  let battery: { readonly from: number; readonly to?: number } | undefined;

  /** Whether a machine's pods may need another: its Node is Unknown, or its recovery has not ended. */
  const isLost = (machine: string): boolean => {
    const box = world().machine(machine);
    if (!box.reports() && now() - box.lastUp() >= 30_000) return true;
    return observed()
      .runs.values()
      .some((run) => run.machine === machine && run.function === "node-lost" && (run.ended ?? now()) > now() - 20_000);
  };
  /** Notes which pods are pending, or bound to a lost machine. */
  const look = () => {
    counts = counts.filter(({ at }) => now() - at < plannedMs);
    for (const [name, { replicas }] of workloads) {
      const pending = replicas === 0 ? 0 : world().workloads.pending(name).length + world().workloads.running(name).filter(isLost).length;
      if (pending > 0) counts.push({ at: now(), name, pending });
    }
  };
  /** Whether a sleep has shut the machine down, and neither a run nor a person's power order has ended that sleep. */
  const wasPutToSleep = (machine: string): boolean => {
    const { at = -1, uncordons } = shutDown.get(machine) ?? {};
    return at >= (observed().wanted.get(machine)?.at ?? 0) && uncordons === world().machine(machine).did.uncordon;
  };
  /** Whether a run has switched the machine off that meant to switch it on again. A battery keeps it off without sending anything. */
  const isOffInCycle = (machine: string): boolean => {
    const last = observed().sent.findLast((one) => one.machine === machine);
    const isOff = last !== undefined && switchesOff(last.verb as ActVerb) && world().machine(machine).power() === "off";
    return isOff && !["sleep", "power-off"].includes(last.function);
  };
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
      if (name === "sleep") shutDown.set(machine, { at, uncordons: world().machine(machine).did.uncordon });
      if (name === "battery-off") shed.add(machine);
      else if (verb === "power-on") shed.delete(machine);
    },
    finished({ function: name, machine, ok }: SeenRun): void {
      if (ok && name === "battery-off" && isOffInCycle(machine)) shed.add(machine);
      // A sleeper that somebody has switched on may need no uncordon. One whose shutdown hangs is up too, and stays a sleeper.
      if (!ok || !["wake", "upgrade", "component-upgrade", "config-apply"].includes(name)) return;
      const box = world().machine(machine);
      if (box.up() && box.system.stage !== "shutting-down") shutDown.delete(machine);
    },
    deploy(name: string, workload: FakeWorkload): void {
      look();
      workloads.set(name, workload);
      changedAt.set(name, now());
      world().workloads.set(name, workload);
      // They may be pending only for seconds.
      look();
    },
    /** When the workload got the pods that it has now. */
    deployedAt: (name: string): number => changedAt.get(name) ?? 0,
    /** Whether no other workload has had pods since then. */
    wasAlone: (name: string, since: number): boolean =>
      workloads.entries().every(([other, { replicas }]) => other === name || (replicas === 0 && (changedAt.get(other) ?? 0) < since)),
    /** The most pods of each workload that were pending or on lost machines in the last minutes. */
    pendingLately: (): ReadonlyMap<string, number> =>
      new Map(counts.toSorted((a, b) => a.pending - b.pending).map(({ name, pending }) => [name, pending])),
    setMains(on: boolean): void {
      if (!ups || on === (!battery || battery.to !== undefined)) return;
      ups.set(on ? "OL" : "OB");
      battery = on && battery ? { ...battery, to: now() } : { from: now() };
    },
    /** Changes what the UPS says about mains that it has had for a while. During an outage and the return it tells the truth. */
    sayOnMains(status: string): void {
      if (!wasOnBattery(3_600_000)) ups?.set(status);
    },
    /** For how long the site has been on battery; 0 on mains. */
    batteryMs: (): number => (battery && battery.to === undefined ? now() - battery.from : 0),
    wasOnBattery,
    /** The machines that were shut down for the battery, and not switched on since. */
    shed: shed as ReadonlySet<string>,
    /** Whether the machine was shut down for the battery, and mains has not been back for long. */
    isShed: (machine: string): boolean => shed.has(machine) && wasOnBattery(15 * 60_000),
  };
}

export type ObservedPool = ReturnType<typeof createObservedPool>;
