// What Kubernetes, Talos and the BMC show of a machine's sicknesses, in their own words.
import type { MachineStatus, TalosService } from "#adapters/os/port.ts";
import type { Hardware, PartKind } from "#events";
import type { FakeMachine } from "./machine.ts";

/** Whether the container runtime is down, so that no pod can end. */
export const hasDeadRuntime = ({ sickness }: FakeMachine): boolean =>
  sickness.of("hung-runtime") !== undefined || sickness.of("dead-disk") !== undefined;

/** The kubelet's message if it reports that it is not ready. */
export function notReadyOf(machine: FakeMachine, now: number): string | undefined {
  if (machine.host.sick !== undefined) return machine.host.sick;
  if (hasDeadRuntime(machine)) return "container runtime is down";
  const flapping = machine.sickness.of("flapping");
  if (!flapping || (now - flapping.since) % flapping.everyMs >= 0.4 * flapping.everyMs) return undefined;
  return "PLEG is not healthy: pleg was last seen active 3m4s ago; threshold is 3m0s";
}

/** The conditions of the Node that are True, apart from Ready. */
export const pressuresOf = ({ sickness }: FakeMachine): { type: string; reason: string; message: string }[] =>
  sickness.of("full-disk") ? [{ type: "DiskPressure", reason: "KubeletHasDiskPressure", message: "kubelet has disk pressure" }] : [];

/** The services of Talos that do not run, or run and fail their health check. */
function failingServicesOf(machine: FakeMachine): { id: string; running: boolean }[] {
  const extension = machine.sickness.of("failed-extension");
  return [
    ...(hasDeadRuntime(machine) ? [{ id: "cri", running: true }] : []),
    ...(extension ? [{ id: extension.service, running: false }] : []),
    ...(machine.reports() ? [] : [{ id: "kubelet", running: false }]),
  ];
}

/** The services as Talos lists them, each with its last event. */
export function servicesOf(machine: FakeMachine): TalosService[] {
  const failing = failingServicesOf(machine);
  const waits = machine.sickness.of("waits-for-time") !== undefined;
  return [...new Set(["apid", "containerd", "cri", "kubelet", ...failing.map(({ id }) => id)])].map((name) => {
    const found = failing.find(({ id }) => id === name);
    if (!found) return { name, state: "Running", healthy: true, message: "Health check successful" };
    if (found.running) return { name, state: "Running", healthy: false, message: "Health check failed: context deadline exceeded" };
    if (waits) return { name, state: "Waiting", message: "Waiting for time sync" };
    return { name, state: "Failed", message: `Failed to run service: task "${name}" failed: exit code 1` };
  });
}

/** Talos checks its conditions only while it boots and runs; in all other stages it says that it is ready. */
export function statusOf(machine: FakeMachine): MachineStatus {
  const { facts, host, sickness, system } = machine;
  if (system.stage !== "running") return { stage: system.stage, ready: true, unmet: [] };
  const waits = sickness.of("waits-for-time") !== undefined;
  const services = failingServicesOf(machine).map(({ id, running }) => `${id} not ${running ? "healthy" : "running"}`);
  const unmet = [
    ...(waits ? [{ name: "time", reason: "time is not synced" }] : []),
    ...(services.length > 0 ? [{ name: "services", reason: services.join(", ") }] : []),
    ...(machine.isReady() ? [] : [{ name: "nodeReady", reason: host.sick ?? `node "${facts.node}" is not ready` }]),
  ];
  return { stage: waits ? "booting" : "running", ready: unmet.length === 0, unmet };
}

/** How many GPUs are not on the bus, without a fault that the driver has logged. */
export const missingGpusOf = ({ host, sickness }: FakeMachine): number => host.gpusMissing + (sickness.of("missing-gpus")?.count ?? 0);

/** The addresses that the machine has now. */
export function addressesOf({ facts, sickness }: FakeMachine): string[] {
  const address = sickness.of("new-address")?.address ?? facts.address;
  return address === undefined ? [] : [address];
}

/** Whether nothing answers at the address in the inventory. Without such an address, Lightsout follows the Node. */
export const hasMoved = ({ facts, sickness }: FakeMachine): boolean =>
  facts.address !== undefined && sickness.of("new-address") !== undefined;

const partNames: Readonly<Record<PartKind, string>> = { supply: "PSU2", fan: "FAN2", memory: "DIMM_B1", drive: "Disk0" };

/** The health of the parts, as the BMC reports it. */
export function hardwareOf({ sickness }: FakeMachine): Hardware {
  const failed = new Set(sickness.all().flatMap(({ kind, part }) => (kind === "failed-part" || kind === "dead-disk" ? [part] : [])));
  const of = (kind: PartKind) => (failed.has(kind) ? "failed" : "ok");
  return {
    firmware: {},
    parts: { supply: of("supply"), fan: of("fan"), memory: of("memory"), drive: of("drive") },
    system: failed.size > 0 ? "failed" : "ok",
    faults: [...failed].map((kind) => ({ kind, name: partNames[kind], health: "failed", raw: "Critical" })),
  };
}
