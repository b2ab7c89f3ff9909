import type { Talos } from "#adapters/os/port.ts";
import {
  type Clock,
  createGpuRecords,
  DeviceError,
  dayMs,
  type EventStore,
  ignoreDeviceFailure,
  isSameJson,
  type MachineGpus,
  openFaults,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { Gpus } from "../../shared/ports/gpus.ts";
import { withOffered } from "../../shared/probes/gpus-offered.ts";
import { isRecoveryAction, judgeFault, judgeSign } from "../../shared/rules/gpus/gpu-verdict.ts";
import { addSign, changeFaults, endByThemselves, lastAtOf, rememberGpus, withNames, withReports } from "./faults.ts";
import { type LoggedSign, marksOf, readKernelLog, signsAfter } from "./kernel-log.ts";
import { bmcMs, countSigns, hintedSign, readBmc, readCluster } from "./reports.ts";

export type InspectPorts = Pick<Ports, "cluster" | "inventory" | "power" | "talos">;

const unread = (target: string, why: string) => new DeviceError("LO_TALOS_UNREACHABLE", { target, operation: "GPUs", effect: "none" }, why);

/**
 * The machine's current boot id. Before Talos 1.14 only the admin role may read it, so other roles use the boot id that the Node reports.
 */
export async function bootOf(machine: string, { cluster, talos }: Pick<Ports, "cluster" | "talos">, signal?: AbortSignal): Promise<string> {
  const ofNode = async (error: unknown) => {
    const node = await cluster.node(machine, signal);
    if (node?.ready === "true" && node.bootID !== "") return node.bootID;
    throw error;
  };
  if (talos.absent) return ofNode(unread(machine, "no talosconfig is configured, and its Node is not Ready"));
  const isRefused = (error: unknown) => error instanceof DeviceError && error.code === "LO_TALOS_AUTH";
  return talos
    .of(machine)
    .bootId(signal)
    .catch((error: unknown) => (isRefused(error) ? ofNode(error) : Promise.reject(error)));
}

async function readTalos(talos: Talos, signal: AbortSignal | undefined) {
  const [{ driver, gpus }, log] = await Promise.all([talos.gpus(signal), readKernelLog(talos.dmesg({}, signal))]);
  return { log, driver: driver ?? log.driver, gpus: gpus.map((gpu) => ({ ...log.names.get(gpu.address), ...gpu })) };
}

/**
 * Gives a logged sign its time. A GPU may have been reset, or have worked for weeks, since an Xid that is more than a day old, so such a
 * line is only a hint. The exceptions stay true until the machine restarts: a recovery action that the driver requests, and an Xid that
 * needs more than a reset. A failed start also stays true, and gets the current time, so that its fault does not expire before the GPUs are
 * counted.
 */
const dated = ({ ageMs, sign }: LoggedSign, now: number) =>
  ageMs > dayMs && !isRecoveryAction(sign) && judgeSign(sign).remedy === "reboot"
    ? { ...sign, source: "hint" as const, at: now }
    : { ...sign, at: sign.kind === "init-failed" ? now : now - ageMs };

/** Adds the new GPUs and signs from a reading of Talos to a record of the same boot. */
function withTalos(before: MachineGpus, read: Awaited<ReturnType<typeof readTalos>>, expected: number, now: number): MachineGpus {
  const { boot } = before;
  if (!boot) return before;
  const fresh = signsAfter(boot.marks, read.log);
  const record: MachineGpus = {
    ...before,
    ...(read.driver && { driver: read.driver }),
    gpus: rememberGpus(before.gpus, read.gpus, expected),
    boot: { ...boot, marks: marksOf(read.log, boot.marks, fresh.length > 0) },
  };
  return fresh.reduce((sum, logged) => addSign(sum, { ...dated(logged, now), bootId: boot.id }), withNames(record));
}

/** Implements `Gpus.inspect`. Runs and controllers may call it at the same time: only one of them counts each line of the kernel log. */
export function createInspect({ clock, ports, store }: { store: EventStore; clock: Clock; ports: InspectPorts }): Gpus["inspect"] {
  const records = createGpuRecords(store);

  /** Records nothing if another caller has counted lines meanwhile, because that caller's reading may be newer than this one. */
  const count = async (machine: string, signal: AbortSignal | undefined) => {
    const { gpus: expected } = ports.inventory.machine(machine);
    const from = (await records.of(machine)).boot ?? null;
    const bootId = await bootOf(machine, ports, signal);
    const [read, { answers, node, reports }] = await Promise.all([
      ports.talos.absent ? undefined : readTalos(ports.talos.of(machine), signal),
      readCluster(machine, bootId, ports, signal),
    ]);
    if ((await bootOf(machine, ports, signal)) !== bootId) throw unread(machine, "it has just restarted");
    const now = clock.now();
    const record = await records.change(machine, now, (stored) => {
      if (!isSameJson(stored.boot ?? null, from)) return stored;
      const { unread: _, ...before } = stored;
      const ofBoot = before.boot?.id === bootId ? before : { ...before, boot: { id: bootId, at: now, marks: [] } };
      const next = read ? withTalos(ofBoot, read, expected, now) : ofBoot;
      const all = { ...reports, ...(answers && { count: countSigns(next, node, expected, now) }) };
      return withOffered(withReports(next, all, now), node, now);
    });
    const isCounted = record.boot?.id === bootId && (!read || signsAfter(record.boot.marks, read.log).length === 0);
    return { record, bootId, isCounted };
  };

  /** Adds the BMC's log and the workloads. They matter only if there is a fault, so a healthy machine causes no such requests. */
  const describe = async ({ boot, faults, machine }: MachineGpus, signal: AbortSignal | undefined) => {
    const from = Math.max(boot?.at ?? 0, ...faults.map(({ ended }) => ended?.at ?? 0));
    const withLog = faults.some((fault) => !fault.ended && fault.repairs.length === 0 && clock.now() - lastAtOf(fault) < bmcMs);
    const [bmc, pods] = await Promise.all([
      readBmc(machine, { from, now: clock.now(), withLog }, { power: ports.power, store }, signal),
      openFaults({ faults }).some(({ workloads }) => !workloads)
        ? ports.cluster.pods(machine, signal).catch(ignoreDeviceFailure)
        : undefined,
    ]);
    const users = pods?.filter((pod) => pod.risk === "gpu" && !pod.daemonSet && pod.phase === "Running");
    const workloads = users && [...new Set(users.map(({ name, namespace, owner }) => `${namespace}/${owner ?? name}`))].slice(0, 16);
    const ids = faults.map(({ id }) => id);
    return records.change(machine, clock.now(), (before) => {
      const record = changeFaults(before, ids, (fault) => ({ ...(workloads && { workloads }), ...fault }));
      const joined = openFaults(record).length > 0 ? withReports(record, { bmc }, clock.now()) : record;
      return endByThemselves(joined, { now: clock.now(), isRepaired: ports.inventory.machine(machine).gpuFaults !== undefined });
    });
  };

  return async (machine, signal, hint) => {
    let { bootId, isCounted, record } = await count(machine, signal);
    // During a flood of lines, the controller may write first in every attempt. Its record is then as recent as ours would be.
    for (let attempt = 1; !isCounted && attempt < 3; attempt += 1) ({ bootId, isCounted, record } = await count(machine, signal));
    if (record.boot?.id !== bootId) throw unread(machine, "it has just restarted");
    const hinted = hint && hintedSign(hint);
    if (hinted) record = await records.change(machine, clock.now(), (before) => addSign(before, { ...hinted, bootId, at: clock.now() }));
    if (openFaults(record).length > 0) record = await describe(record, signal);
    return {
      ...{ bootId, ...(record.driver && { driver: record.driver }), ...(record.offered !== undefined && { offered: record.offered }) },
      gpus: record.gpus.filter((gpu) => !gpu.missing),
      missing: record.gpus.filter((gpu) => gpu.missing),
      faults: openFaults(record).map((fault) => ({ ...fault, verdict: judgeFault(fault) })),
    };
  };
}
