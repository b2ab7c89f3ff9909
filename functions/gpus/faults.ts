import { type Gpu, type GpuFault, type GpuSign, type MachineGpus, mostGpuFaults, openFaults, stableId } from "#events";
import { causeOf, isDriversWord, judgeFault, needsRepair } from "../rules/gpu-verdict.ts";
import type { Sighting } from "./kernel-log.ts";

/** Signs of one GPU that are closer than this have one cause. */
const burstMs = 3 * 60_000;
const mostSigns = 12;

/** A sighting with its time and boot. */
export type Dated = Sighting & { readonly at: number; readonly bootId: string };

const lastAtOf = ({ signs }: GpuFault) => Math.max(...signs.map(({ lastAt }) => lastAt));

/** Whether a sign repeats another one. */
export const isSameSign = (one: Omit<Sighting, "text">, other: Omit<Sighting, "text">): boolean =>
  one.source === other.source && one.kind === other.kind && one.code === other.code && one.asks === other.asks;

/** The open fault that a sign belongs to. */
function faultFor(open: readonly GpuFault[], sign: Dated): GpuFault | undefined {
  const own = open.filter(({ gpu }) => gpu === sign.gpu || gpu === undefined || sign.gpu === undefined);
  const ofBoot = own.filter(({ bootId }) => bootId === sign.bootId);
  const isRecent = (fault: GpuFault) => fault.bootId === sign.bootId && Math.abs(sign.at - lastAtOf(fault)) <= burstMs;
  const isSerious = (fault: GpuFault) => needsRepair(judgeFault(fault));
  const sameCause = own.find(({ signs }) => signs.some((one) => causeOf(one) === causeOf(sign)));
  if (isDriversWord(sign)) {
    // When one GPU needs a reboot, the driver asks for it on all of them. The others have no fault of their own.
    const asked = sign.asks === "reboot" ? open.findLast((fault) => fault.bootId === sign.bootId && isSerious(fault)) : undefined;
    return sameCause ?? ofBoot.findLast(isSerious) ?? own.findLast(isRecent) ?? asked;
  }
  // A sign without a code adds to what is known of the GPU, and a sign with a code explains a fault that had none.
  const hasCode = ({ code, kind }: Omit<Sighting, "text">) => code !== undefined || kind === "fallen-off";
  if (!hasCode(sign)) return own.findLast(isSerious) ?? sameCause ?? ofBoot.at(-1);
  // A fault that comes back after its repair may show another code.
  const isBack = (fault: GpuFault) => fault.repairs.length > 0 && fault.bootId !== sign.bootId;
  return sameCause ?? own.findLast(isRecent) ?? own.findLast(isBack) ?? ofBoot.find(({ signs }) => !signs.some(hasCode));
}

function withSign(signs: readonly GpuSign[], { at, gpu: _, ...sign }: Dated): readonly GpuSign[] {
  const before = signs.find((one) => isSameSign(one, sign));
  if (!before) {
    // A flood of codes must not keep out the one that decides.
    const added = [...signs, { ...sign, firstAt: at, lastAt: at, count: 1 }];
    const needless = added.length > mostSigns && added.findLast((one) => !isDriversWord(one) && !needsRepair(judgeFault({ signs: [one] })));
    return added.filter((one) => one !== needless).slice(0, 2 * mostSigns);
  }
  const again = { ...before, bootId: sign.bootId, lastAt: Math.max(at, before.lastAt), count: before.count + 1 };
  // The driver's last word counts, so it must come last.
  return isDriversWord(sign) ? [...signs.filter((one) => one !== before), again] : signs.map((one) => (one === before ? again : one));
}

/** Adds a sign to the open fault of its GPU and cause, or opens a fault. */
export function addSign(record: MachineGpus, given: Dated): MachineGpus {
  const card = record.gpus.find(({ address, uuid }) => given.gpu !== undefined && (given.gpu === address || given.gpu === uuid));
  // Only the kernel can name a device that Lightsout does not know. A hint could invent any number of them.
  const gpu = card?.address ?? (given.source === "kernel" ? given.gpu : undefined);
  const { gpu: _, ...rest } = given;
  const sign: Dated = { ...rest, ...(gpu && { gpu }) };
  const open = openFaults(record);
  const full = open.length >= mostGpuFaults ? open.findLast((fault) => fault.gpu === gpu) : undefined;
  const joined = faultFor(open, sign) ?? full;
  if (!joined && (sign.asks === "nothing" || open.length >= 2 * mostGpuFaults)) return record;
  const { driver, faults, machine } = record;
  const before: GpuFault = joined ?? {
    ...{ id: stableId(machine, sign.bootId, sign.at, faults.at(-1)?.id ?? "").slice(0, 12), openedAt: sign.at, bootId: sign.bootId },
    ...{ signs: [], repairs: [], ...(driver && { driver }) },
  };
  const after: GpuFault = {
    ...before,
    ...(before.gpu === undefined && gpu && { gpu, ...namesOf(card) }),
    // A hint cannot show that a fault has come back.
    ...(sign.source !== "hint" && { bootId: sign.bootId }),
    signs: withSign(before.signs, sign),
  };
  return { ...record, faults: joined ? faults.map((fault) => (fault === joined ? after : fault)) : [...faults, after] };
}

const namesOf = (gpu: Gpu | undefined) => ({ ...(gpu?.uuid && { uuid: gpu.uuid }), ...(gpu?.serial && { serial: gpu.serial }) });

/** Changes the open faults that have these ids. */
export const changeFaults = (record: MachineGpus, ids: readonly string[], change: (fault: GpuFault) => GpuFault): MachineGpus => ({
  ...record,
  faults: record.faults.map((fault) => (!fault.ended && ids.includes(fault.id) ? change(fault) : fault)),
});

/** Joins the GPUs that were just read with those that are remembered. A card is known by its uuid, or else by its address. */
export function rememberGpus(known: readonly Gpu[], read: readonly Gpu[]): Gpu[] {
  const present = read.map((gpu) => {
    const there = known.find(({ address, uuid }) => address === gpu.address && !(uuid && gpu.uuid));
    const before = known.find(({ uuid }) => uuid !== undefined && uuid === gpu.uuid) ?? there;
    const { missing: _, ...remembered } = before ?? gpu;
    return { ...remembered, ...gpu };
  });
  const missing = known.filter((gpu) => !present.some(({ address, uuid }) => address === gpu.address || (uuid && uuid === gpu.uuid)));
  return [...present, ...missing.map((gpu) => ({ ...gpu, missing: true as const }))].sort((a, b) => (a.address < b.address ? -1 : 1));
}
