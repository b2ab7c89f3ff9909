import type { Talos } from "#adapters/os/port.ts";
import { type Clock, createGpuRecords, DeviceError, type EventStore, isSameJson, type MachineGpus, openFaults } from "#events";
import type { Ports } from "../define.ts";
import { judgeFault, judgeSign } from "../rules/gpu-verdict.ts";
import { addSign, rememberGpus } from "./faults.ts";
import { marksOf, pciAddress, readKernelLog, type Sighting, signsAfter, signText } from "./kernel-log.ts";
import type { GpuHint, GpusNow } from "./port.ts";

export type LookPorts = Pick<Ports, "talos" | "cluster">;

/** Reads the GPUs and the kernel's log, both of the same boot. */
async function readBoot(talos: Talos, signal: AbortSignal | undefined) {
  const bootId = await talos.bootId(signal);
  const [{ driver, gpus }, log] = await Promise.all([talos.gpus(signal), readKernelLog(talos.dmesg({}, signal))]);
  if ((await talos.bootId(signal)) !== bootId)
    throw new DeviceError("LO_TALOS_UNREACHABLE", { target: talos.machine, operation: "dmesg", effect: "none" }, "it has just restarted");
  return { bootId, log, driver: driver ?? log.driver, gpus: gpus.map((gpu) => ({ ...log.names.get(gpu.address), ...gpu })) };
}

/** Adds what is new in a reading to the record. */
function withBoot(before: MachineGpus, { bootId, driver, gpus, log }: Awaited<ReturnType<typeof readBoot>>, now: number): MachineGpus {
  const boot = before.boot?.id === bootId ? before.boot : { id: bootId, at: now, marks: [] };
  const fresh = signsAfter(boot.marks, log.signs);
  const record: MachineGpus = {
    ...before,
    ...(driver && { driver }),
    gpus: rememberGpus(before.gpus, gpus),
    boot: fresh.length > 0 ? { ...boot, marks: marksOf(log.signs) } : boot,
  };
  return fresh.reduce((sum, { ageMs, sign }) => addSign(sum, { ...sign, bootId, at: now - ageMs }), record);
}

function sightingOf({ gpu, reason = "another program reports a fault", xid }: GpuHint): Sighting | undefined {
  const what = xid ? ({ kind: "xid", code: xid } as const) : ({ kind: "unhealthy" } as const);
  const sign: Sighting = { source: "hint", ...what, text: signText(reason), ...(gpu && { gpu: pciAddress(gpu) ?? gpu }) };
  return judgeSign(sign).remedy === "none" ? undefined : sign;
}

/** Implements `Gpus.look`. Runs and watchers may look at the same time: each line of the kernel is counted by one of them. */
export function createLook({ clock, ports, store }: { readonly store: EventStore; readonly clock: Clock; readonly ports: LookPorts }) {
  const records = createGpuRecords(store);
  return async (machine: string, { hint, signal }: { signal?: AbortSignal | undefined; hint?: GpuHint | undefined }): Promise<GpusNow> => {
    const hinted = hint && sightingOf(hint);
    for (let attempt = 1; ; attempt += 1) {
      // If somebody else has counted lines since this moment, his reading may be newer than ours.
      const from = (await records.of(machine)).boot ?? null;
      const read = await readBoot(ports.talos.of(machine), signal);
      const { bootId } = read;
      const now = clock.now();
      let counted = false;
      const record = await records.change(machine, now, (before) => {
        counted = isSameJson(before.boot ?? null, from);
        const next = counted ? withBoot(before, read, now) : before;
        return hinted && counted ? addSign(next, { ...hinted, bootId, at: now }) : next;
      });
      if (!counted && (attempt < 3 || record.boot?.id !== bootId)) continue;
      return {
        ...{ bootId, ...(record.driver && { driver: record.driver }) },
        gpus: record.gpus.filter((gpu) => !gpu.missing),
        missing: record.gpus.filter((gpu) => gpu.missing),
        faults: openFaults(record).map((fault) => ({ ...fault, verdict: judgeFault(fault) })),
      };
    }
  };
}
