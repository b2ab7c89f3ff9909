// How Kubernetes, Talos and the BMC report a machine's sicknesses, with the messages of the real programs.
import type { BootError, MachineStatus, TalosService } from "#adapters/os/port.ts";
import type { Hardware, PartKind } from "#events";
import { runtimeCrashEvent } from "./deadlines.ts";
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

const healthy = (name: string): TalosService => ({ name, state: "Running", healthy: true, message: "Health check successful" });
const unhealthy = (name: string, message = "Health check failed: context deadline exceeded"): TalosService => ({
  name,
  state: "Running",
  healthy: false,
  message,
});
const waiting = (name: string, condition: string): TalosService => ({ name, state: "Waiting", message: `Waiting for ${condition}` });
const exited = (name: string): TalosService => ({
  name,
  state: "Failed",
  message: `Failed to run service: task "${name}" failed: exit code 1`,
});

const crash = (name: string, code: number, log: string): string =>
  `Error running Containerd(${name}), going to restart forever: task "${name}" failed: exit code ${code}: ${log}`;

/** The state of the kubelet or etcd before it can start. */
function unstarted({ boot }: FakeMachine, name: string): TalosService | undefined {
  if (boot.runtimeError?.() !== undefined) return waiting(name, 'service "cri" to be "up"');
  return boot.isDownloading?.() ? { name, state: "Preparing", message: "Running pre state" } : undefined;
}

function criOf(machine: FakeMachine): TalosService {
  const log = machine.boot.runtimeError?.();
  if (log !== undefined) return { name: "cri", state: "Waiting", healthy: false, message: runtimeCrashEvent(log) };
  return hasDeadRuntime(machine) ? unhealthy("cri") : healthy("cri");
}

function kubeletOf(machine: FakeMachine): TalosService {
  if (machine.reports()) return healthy("kubelet");
  if (machine.sickness.of("waits-for-time")) return waiting("kubelet", "time sync");
  const flag = machine.boot.mistakes().badKubeletFlag;
  if (flag === undefined) return exited("kubelet");
  const log = `failed to parse kubelet flag: unknown flag: --${flag}`;
  return { name: "kubelet", state: "Waiting", healthy: false, message: crash("kubelet", 1, log) };
}

function etcdOf(machine: FakeMachine): TalosService {
  const { etcdFailure } = machine.system;
  if (etcdFailure !== undefined) return { name: "etcd", state: "Failed", message: etcdFailure };
  const flag = machine.boot.mistakes().badEtcdFlag;
  if (flag === undefined) return healthy("etcd");
  return unhealthy("etcd", crash("etcd", 2, `flag provided but not defined: -${flag}`));
}

/** The errors that have stopped the current boot. */
export function bootErrorsOf({ boot }: FakeMachine): BootError[] {
  const { badFile, badVolume } = boot.mistakes();
  if (badVolume !== undefined)
    return [{ source: "volume", name: badVolume, message: "block dev type mismatch: xfs != luks", isConfiguration: true }];
  if (badFile === undefined) return [];
  const message = `create operation not allowed outside of /var: "${badFile}"`;
  return [{ source: "task", name: "writeUserFiles", message, isConfiguration: true }];
}

/** The services as Talos lists them, each with its last event. If the boot has stopped, the later services are not registered yet. */
export function servicesOf(machine: FakeMachine): TalosService[] {
  const early = [healthy("apid"), healthy("containerd")];
  if (bootErrorsOf(machine).length > 0) return early;
  const failed = machine.sickness.of("failed-extension");
  const { unconfiguredExtension } = machine.boot.mistakes();
  return [
    ...early,
    criOf(machine),
    ...(machine.facts.role === "control-plane" ? [unstarted(machine, "etcd") ?? etcdOf(machine)] : []),
    unstarted(machine, "kubelet") ?? kubeletOf(machine),
    ...(failed ? [exited(failed.service)] : []),
    ...(unconfiguredExtension === undefined ? [] : [waiting(`ext-${unconfiguredExtension}`, "extension service config")]),
  ];
}

/**
 * The service problems that Talos reports in its machine status. An extension that is waiting is left out, as in `servicesCheck` in
 * internal/app/machined/pkg/controllers/runtime/machine_status.go of Talos 1.13.9.
 */
function serviceProblemsOf(machine: FakeMachine): string[] {
  const services = servicesOf(machine);
  const running = services.filter(({ state }) => state === "Running");
  const failed = services.filter(({ state }) => state === "Failed").map(({ name }) => name);
  const expected = new Set([...failed, "kubelet", ...(machine.facts.role === "control-plane" ? ["etcd"] : [])]);
  return [
    ...running.filter((service) => !service.healthy).map(({ name }) => `${name} not healthy`),
    ...[...expected].filter((id) => !running.some(({ name }) => name === id)).map((id) => `${id} not running`),
  ];
}

/** Talos checks its conditions only while it boots and runs; in all other stages it says that it is ready. */
export function statusOf(machine: FakeMachine): MachineStatus {
  const { boot, facts, host, sickness, system } = machine;
  if (system.stage !== "running") return { stage: system.stage, ready: true, unmet: [] };
  const waits = sickness.of("waits-for-time") !== undefined;
  const services = serviceProblemsOf(machine);
  const unmet = [
    ...(waits ? [{ name: "time", reason: "time is not synced" }] : []),
    ...(services.length > 0 ? [{ name: "services", reason: services.join(", ") }] : []),
    ...(machine.isReady() ? [] : [{ name: "nodeReady", reason: host.sick ?? `node "${facts.node}" is not ready` }]),
  ];
  const isBooting = waits || !boot.isFinished() || system.etcdFailure !== undefined;
  return { stage: isBooting ? "booting" : "running", ready: unmet.length === 0, unmet };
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

/** Whether Lightsout's packets do not arrive at the machine. */
export const isOutOfReach = (machine: FakeMachine): boolean => hasMoved(machine) || machine.host.isUnrouted === true;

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
