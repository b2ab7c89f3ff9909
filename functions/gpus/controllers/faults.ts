import { type Gpu, type GpuFault, type GpuSign, type MachineGpus, maxGpuFaults, openFaults, stableId } from "#events";
import { startMs } from "../../shared/probes/gpus-offered.ts";
import { causeOf, hasFailedToStart, isRecoveryAction, isSerious, judgeFault } from "../../shared/rules/gpus/gpu-verdict.ts";
import type { Sighting } from "./kernel-log.ts";
import type { Reports } from "./reports.ts";

/** Signs of one GPU within this time of each other count as one fault. */
const burstMs = 3 * 60_000;
const maxSigns = 12;
const maxHints = 3;
/** A fault that needs no repair ends when it has shown no sign for this long. */
const quietMs = 86_400_000;
/** A fault that Lightsout may not repair ends when a new boot has shown no sign of it for this long. */
const soakMs = 10 * 60_000;

/** A sighting with its time and boot. */
type Dated = Sighting & Pick<GpuSign, "bootId" | "heard" | "key"> & { readonly at: number };

/** When the fault last showed a sign. */
export const lastAtOf = ({ signs }: GpuFault): number => Math.max(...signs.map(({ lastAt }) => lastAt));

/** Whether a sign repeats another one. */
const isSameSign = (one: Omit<Sighting, "text">, other: Omit<Sighting, "text">): boolean =>
  one.source === other.source && one.kind === other.kind && one.code === other.code && one.asks === other.asks;

/** The open fault that a sign belongs to. */
function faultFor(open: readonly GpuFault[], sign: Dated): GpuFault | undefined {
  const own = open.filter(({ gpu }) => gpu === sign.gpu || gpu === undefined || sign.gpu === undefined);
  const ofBoot = own.filter(({ bootId }) => bootId === sign.bootId);
  const isRecent = (fault: GpuFault) => fault.bootId === sign.bootId && Math.abs(sign.at - lastAtOf(fault)) <= burstMs;
  const sameCause = own.find(({ signs }) => signs.some((one) => causeOf(one) === causeOf(sign)));
  if (isRecoveryAction(sign)) {
    // When one GPU needs a reboot, the driver requests it on all GPUs. That must not open a fault for each of the others.
    const asked = sign.asks === "reboot" ? open.findLast((fault) => fault.bootId === sign.bootId && isSerious(fault)) : undefined;
    return sameCause ?? ofBoot.findLast(isSerious) ?? own.findLast(isRecent) ?? asked;
  }
  // Anybody may send hints, so they open one fault for each GPU at most.
  if (sign.source === "hint") return sameCause ?? own.findLast(isSerious) ?? own.at(-1);
  // A sign without a code joins an existing fault of the GPU. A sign with a code may join a fault that has no code yet.
  const hasCode = ({ code, kind }: Omit<Sighting, "text">) => code !== undefined || kind === "fallen-off";
  // If the driver could not start a card, that fault is the most likely reason for a lower GPU count.
  const unstarted = sign.kind === "missing" ? ofBoot.findLast(hasFailedToStart) : undefined;
  if (!hasCode(sign)) return own.findLast(isSerious) ?? unstarted ?? sameCause ?? ofBoot.at(-1);
  // A fault that comes back after its repair may show another code.
  const isBack = (fault: GpuFault) => fault.repairs.length > 0 && fault.bootId !== sign.bootId;
  return sameCause ?? own.findLast(isRecent) ?? own.findLast(isBack) ?? ofBoot.find(({ signs }) => !signs.some(hasCode));
}

function withSign(signs: readonly GpuSign[], { at, gpu: _, ...sign }: Dated): readonly GpuSign[] {
  const before = signs.find((one) => isSameSign(one, sign));
  if (!before) {
    if (sign.source === "hint" && signs.filter(({ source }) => source === "hint").length >= maxHints) return signs;
    // A flood of harmless codes must not displace the one that decides the verdict.
    const added = [...signs, { ...sign, firstAt: at, lastAt: at, count: 1 }];
    const needless = added.length > maxSigns && added.findLast((one) => !isRecoveryAction(one) && !isSerious({ signs: [one] }));
    return added.filter((one) => one !== needless).slice(0, 2 * maxSigns);
  }
  const { heard, ...known } = before;
  const count = heard && !sign.heard && before.bootId === sign.bootId ? before.count : before.count + 1;
  const again = {
    ...known,
    ...(sign.heard && { heard: sign.heard }),
    ...(sign.key && { key: sign.key }),
    bootId: sign.bootId,
    lastAt: Math.max(at, before.lastAt),
    count,
  };
  // Only the driver's latest recovery action counts, so it must come last.
  return isRecoveryAction(sign) ? [...signs.filter((one) => one !== before), again] : signs.map((one) => (one === before ? again : one));
}

/** The card that a sign names. If the machine has only one GPU, a `fallen-off` sign that names no card means that GPU. */
function cardOf({ gpu, kind }: Sighting, gpus: readonly Gpu[]): Gpu | undefined {
  if (gpu !== undefined) return gpus.find(({ address, uuid }) => gpu === address || gpu === uuid);
  return kind === "fallen-off" && gpus.length === 1 ? gpus[0] : undefined;
}

/** Adds a sign to the open fault of its GPU and cause, or opens a fault. */
export function addSign(record: MachineGpus, given: Dated): MachineGpus {
  const card = cardOf(given, record.gpus);
  // Only the kernel may name a device that Lightsout does not know. Hints could invent any number of devices.
  const gpu = card?.address ?? (given.source === "kernel" ? given.gpu : undefined);
  const { gpu: _, ...rest } = given;
  const sign: Dated = { ...rest, ...(gpu && { gpu }) };
  const open = openFaults(record);
  const full = open.length >= maxGpuFaults ? open.findLast((fault) => fault.gpu === gpu) : undefined;
  const joined = faultFor(open, sign) ?? full;
  if (!joined && (sign.asks === "nothing" || open.length >= 2 * maxGpuFaults)) return record;
  const { driver, faults, machine } = record;
  const before: GpuFault = joined ?? {
    ...{ id: stableId(machine, sign.bootId, sign.at, faults.at(-1)?.id ?? "").slice(0, 12), openedAt: sign.at, bootId: sign.bootId },
    ...{ signs: [], repairs: [], ...(driver && { driver }) },
  };
  const named = { ...before, ...(before.gpu === undefined && gpu && { gpu, ...namesOf(card) }) };
  const after = shownBy(named, sign, driver);
  return { ...record, faults: joined ? faults.map((fault) => (fault === joined ? after : fault)) : [...faults, after] };
}

/** The fault with one more sign. */
function shownBy(before: GpuFault, sign: Dated, driver: string | undefined): GpuFault {
  const signs = withSign(before.signs, sign);
  const after = { ...before, signs };
  if (sign.source === "hint") return after;
  // A serious fault counts as having recurred in this boot only if a GPU is missing, or the new sign would need a repair by itself.
  if (isSerious(before))
    return sign.kind === "missing" || isSerious({ signs: signs.filter((one) => isSameSign(one, sign)) })
      ? { ...after, bootId: sign.bootId }
      : after;
  if (!isSerious(after) || before.repairs.length > 0) return { ...after, bootId: sign.bootId };
  // A fault begins when it becomes serious. An earlier restart was no attempt to repair it, and the check for a mass failure counts it from
  // now.
  const { workloads: _, ...begun } = after;
  return { ...begun, bootId: sign.bootId, openedAt: sign.at, ...(driver && { driver }) };
}

/**
 * Adds a fault message from the streamed kernel log, unless the same message is already recorded for this boot. Repeated messages are
 * counted when the whole log is read.
 */
export function addStreamed(record: MachineGpus, sign: Dated): MachineGpus {
  const signs = faultFor(openFaults(record), sign)?.signs ?? [];
  const isKnown = signs.some((one) => isSameSign(one, sign) && one.bootId === sign.bootId);
  return isKnown || record.boot?.id !== sign.bootId ? record : addSign(record, { ...sign, heard: true });
}

/** Adds the lasting signs that are new, and forgets those that are over. */
export function withReports(before: MachineGpus, reports: Reports, at: number): MachineGpus {
  const { boot, standing: known = [] } = before;
  const signs = [...new Map(Object.values(reports).flatMap((some) => some.map((sign) => [sign.key, sign] as const))).values()];
  const standing = [...known.filter((key) => !Object.hasOwn(reports, key.split("/")[0] ?? "")), ...signs.map(({ key }) => key)].sort();
  // When all GPUs are back, the sign for the low count is dropped, and so is a fault that had no other sign.
  const stands = ({ key = "", kind }: GpuSign) => kind !== "missing" || standing.includes(key);
  // A card that has failed to start again keeps its fault, which records the restarts so far, until this boot's GPU count is complete.
  const mayLack = at - (boot?.at ?? 0) < startMs || standing.some((key) => key.startsWith("count/"));
  const failsAgain = ({ signs: all }: GpuFault) => mayLack && hasFailedToStart({ signs: all.filter(({ bootId }) => bootId === boot?.id) });
  const faults = before.faults
    .map((fault) =>
      fault.ended || fault.repairs.length > 0 || failsAgain(fault) ? fault : { ...fault, signs: fault.signs.filter(stands) },
    )
    .filter((fault) => fault.signs.length > 0);
  const fresh = signs.filter(({ key }) => !known.includes(key));
  return fresh.reduce<MachineGpus>((sum, sign) => addSign(sum, { ...sign, bootId: boot?.id ?? "", at }), { ...before, faults, standing });
}

/**
 * Ends the faults that are over without a repair by Lightsout.
 *
 * @param options.isRepaired whether Lightsout repairs this machine. If so, a restart alone does not end a fault: the repair must verify
 * that the fault is gone
 */
export function endByThemselves(record: MachineGpus, { isRepaired, now }: { now: number; isRepaired: boolean }): MachineGpus {
  const { boot, gpus, standing = [] } = record;
  const whyOver = (fault: GpuFault): string | undefined => {
    const { remedy, why } = judgeFault(fault);
    const signs = fault.signs.filter(({ source }) => source !== "hint" && source !== "bmc");
    const card = gpus.find(({ address }) => address === fault.gpu);
    if (remedy === "none") return why;
    if (isRepaired && fault.repairs.length > 0) return undefined;
    if (fault.uuid && card?.uuid && card.uuid !== fault.uuid) return "the card was replaced";
    if (signs.length > 0 && signs.every(({ key }) => key && !standing.includes(key))) return "it is no longer reported";
    if (signs.some(({ key = "" }) => standing.includes(key)) && fault.bootId === boot?.id) return undefined;
    if (remedy === "report") return now - lastAtOf(fault) >= quietMs ? "it has not recurred for a day" : undefined;
    const isClean = boot && fault.bootId !== boot.id && now - boot.at >= soakMs && !card?.missing;
    return isClean && !isRepaired && remedy !== "replace" ? "it has not recurred since the machine restarted" : undefined;
  };
  const ids = openFaults(record).map(({ id }) => id);
  return changeFaults(record, ids, (fault) => {
    const why = whyOver(fault);
    return why === undefined ? fault : { ...fault, ended: { at: now, how: "gone", why } };
  });
}

/** Gives open faults the uuid and serial of their card, where these became known later. */
export function withNames(record: MachineGpus): MachineGpus {
  const ids = openFaults(record).map(({ id }) => id);
  return changeFaults(record, ids, (fault) => {
    const card = record.gpus.find(({ address, uuid }) => (fault.uuid ? uuid === fault.uuid : address === fault.gpu));
    return { ...namesOf(card), ...fault };
  });
}

/** Adds the serials that a BMC reports. A BMC writes a uuid without NVIDIA's prefix `GPU-`. */
export function withSerials(record: MachineGpus, known: readonly { readonly uuid: string; readonly serial: string }[]): MachineGpus {
  const bare = (uuid = "") => uuid.toLowerCase().replace(/^gpu-/, "");
  const gpus = record.gpus.map((gpu) => {
    const serial = known.find(({ uuid }) => gpu.uuid && bare(uuid) === bare(gpu.uuid))?.serial;
    return serial ? { serial, ...gpu } : gpu;
  });
  return withNames({ ...record, gpus });
}

const namesOf = (gpu: Gpu | undefined) => ({ ...(gpu?.uuid && { uuid: gpu.uuid }), ...(gpu?.serial && { serial: gpu.serial }) });

/** Changes the open faults that have these ids. */
export const changeFaults = (record: MachineGpus, ids: readonly string[], change: (fault: GpuFault) => GpuFault): MachineGpus => ({
  ...record,
  faults: record.faults.map((fault) => (!fault.ended && ids.includes(fault.id) ? change(fault) : fault)),
});

/**
 * Merges the GPUs that were just read with the stored GPUs. A card is identified by its uuid, or else by its address.
 *
 * @param expected how many GPUs the inventory declares. With that many on the bus, none is missing
 */
export function rememberGpus(known: readonly Gpu[], read: readonly Gpu[], expected: number): Gpu[] {
  const present = read.map((gpu) => {
    const there = known.find(({ address, uuid }) => address === gpu.address && !(uuid && gpu.uuid));
    const before = known.find(({ uuid }) => uuid !== undefined && uuid === gpu.uuid) ?? there;
    const { missing: _, ...remembered } = before ?? gpu;
    return { ...remembered, ...gpu };
  });
  const missing = (present.length < expected ? known : []).filter(
    (gpu) => !present.some(({ address, uuid }) => address === gpu.address || (uuid && uuid === gpu.uuid)),
  );
  return [...present, ...missing.map((gpu) => ({ ...gpu, missing: true as const }))].sort((a, b) => (a.address < b.address ? -1 : 1));
}
