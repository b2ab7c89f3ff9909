import { hash } from "node:crypto";
import { type GpuSign, harmless, type KernelMarks } from "#events";
import { judgeSign } from "../../shared/rules/gpus/gpu-verdict.ts";

// The lines are those of NVIDIA's driver (github.com/NVIDIA/open-gpu-kernel-modules). Every pattern is anchored at the start of the
// message, because later parts hold the name of a process, which any workload can choose.

/** A sign of a fault as its source reports it, with the PCI address or the uuid of its GPU. */
export type Sighting = Pick<GpuSign, "source" | "kind" | "code" | "asks" | "text" | "process" | "logged"> & { readonly gpu?: string };

/** What a line of the kernel says about GPUs. */
export type KernelLine =
  | { readonly sign: Sighting }
  | { readonly gpu: string; readonly uuid: string }
  | { readonly serial: string }
  | { readonly driver: string };

/** Talos writes `facility: priority: [time]: message`. */
const prefix = /^ {0,8}(\w{1,10}): {1,8}\w{1,10}: \[([\d:.T+Z-]{10,40})\]: /;
const pci = "([0-9a-f]{4,8}:[0-9a-f]{2}:[0-9a-f]{2})(?:\\.[0-7])?";
const pattern = (text: string) => new RegExp(`^${text}`, "i");
const xid = pattern(`NVRM: Xid \\((?:PCI:)?${pci}(?: GPU-[\\w: -]{1,30})?\\): (\\d{1,4}), `);
const sxid = pattern(`nvidia-nvswitch\\d{1,3}: SXid \\(PCI:${pci}\\): (\\d{1,6}), (Fatal|Non-fatal), `);
const fallen = pattern(`NVRM: GPU (?:at )?${pci}:? (?:GPU )?has fallen off the bus`);
const fallenAtStart = pattern(`NVRM: The NVIDIA GPU ${pci}.{0,120}fallen off the bus`);
const initFailed = pattern(`NVRM: GPU ${pci}: RmInitAdapter failed!`);
const uuid = pattern(`NVRM: GPU at (?:PCI:)?${pci}: (GPU-[0-9a-f-]{36})`);
const serial = /^NVRM: GPU Board Serial Number: (\w{4,40})/;
const driver = /^NVRM: loading NVIDIA UNIX [\w ]{1,50}? (\d{3,4}\.\d{1,3}(?:\.\d{1,3})?) /;
/** A workload cannot forge this text: a process name has at most 15 bytes, which is too short for these words. */
const recovery = /GPU recovery action changed from 0x[0-9a-f]{1,8} \([^)]{0,40}\) to 0x([0-9a-f]{1,8}) /;
/** The recovery actions by number, because their names differ between drivers. 3 is "drain P2P", 4 is "drain and reset". */
const recoveries: readonly GpuSign["asks"][] = ["nothing", "reset", "reboot", "drain", "reset"];

/** A PCI address as Talos writes it, `0000:3b:00.0`; `undefined` if the text is none. NVIDIA's tools write eight digits for the domain. */
export function pciAddress(text: string): string | undefined {
  const found = pattern(`(?:PCI:)?${pci}$`).exec(text)?.[1];
  return found && addressOf(found);
}

const addressOf = (found = "") => `${found.toLowerCase().replace(/^0+(?=[0-9a-f]{4}:)/, "")}.0`;

/** Shortens the text of a sign, and makes it safe to print. */
export const signText = (text: string): string => harmless(text.slice(0, 200).toWellFormed());

/** Reads one line of Talos's `Dmesg`. Returns `undefined` if it says nothing about a GPU, or only reports an application's own error. */
export function readKernelLine(line: string): KernelLine | undefined {
  const head = prefix.exec(line);
  if (!head) return undefined;
  const [{ length }, facility, logged = ""] = head;
  if (!line.startsWith("NVRM: ", length) && !line.startsWith("nvidia-nvswitch", length)) return undefined;
  const message = line.slice(length, length + 1000).replace(/(\\x0a|\n)\s*(NVRM: )?/g, " ");
  const sign = signOf(message);
  if (sign) {
    // Only the kernel can log with the facility `kern`. A line that a program writes to /dev/kmsg gets another facility.
    const seen: Sighting = { ...sign, source: "kernel", text: signText(message), logged };
    if (sign.asks !== "nothing" && judgeSign(seen).remedy === "none") return undefined;
    return { sign: facility === "kern" ? seen : { ...seen, source: "hint" } };
  }
  return facility === "kern" ? factOf(message) : undefined;
}

function signOf(message: string): Omit<Sighting, "source" | "text"> | undefined {
  const ofGpu = xid.exec(message);
  if (ofGpu) {
    const code = Number(ofGpu[2]);
    const asks = code === 154 ? recoveries[Number.parseInt(recovery.exec(message)?.[1] ?? "", 16)] : undefined;
    const name = /^pid=\d{1,10}, name=([^,]{1,15}),/.exec(message.slice(ofGpu[0].length))?.[1];
    return { kind: "xid", gpu: addressOf(ofGpu[1]), code, ...(asks && { asks }), ...(name && { process: signText(name) }) };
  }
  const ofSwitch = sxid.exec(message);
  if (ofSwitch)
    return { kind: "sxid", gpu: addressOf(ofSwitch[1]), code: Number(ofSwitch[2]), ...(ofSwitch[3] === "Fatal" && { asks: "reboot" }) };
  const unstarted = initFailed.exec(message);
  if (unstarted) return { kind: "init-failed", gpu: addressOf(unstarted[1]) };
  const off = fallen.exec(message) ?? fallenAtStart.exec(message);
  return off ? { kind: "fallen-off", gpu: addressOf(off[1]) } : undefined;
}

function factOf(message: string): KernelLine | undefined {
  const named = uuid.exec(message);
  if (named?.[2]) return { gpu: addressOf(named[1]), uuid: named[2] };
  const board = serial.exec(message)?.[1];
  const version = driver.exec(message)?.[1];
  if (board) return { serial: board };
  return version ? { driver: version } : undefined;
}

/** A sign in the log, with the mark that identifies its line. */
export interface LoggedSign {
  readonly sign: Sighting;
  readonly mark: KernelMarks[number];
  /** How long before the newest line of the log this line was written. A wrong clock on the machine does not change this. */
  readonly ageMs: number;
}

/** What the whole log of a boot says about GPUs, as far as the kernel still has it. */
export interface KernelLog {
  readonly signs: readonly LoggedSign[];
  readonly names: ReadonlyMap<string, { uuid: string; serial?: string }>;
  readonly driver: string | undefined;
  /** Whether the kernel still has the first lines of the boot. */
  readonly isWhole: boolean;
}

/** The kernel's buffer holds far fewer lines. This ends the reading of a log that is written faster than it is read. */
const maxLines = 100_000;

/** The time of a line in microseconds; 0 if it has none. */
function microsOf(line: string): number {
  const time = prefix.exec(line)?.[2] ?? "";
  const fraction = /\.(\d+)/.exec(time)?.[1] ?? "";
  return Date.parse(time.replace(/\.\d+/, "")) * 1000 + Number(fraction.padEnd(6, "0").slice(0, 6)) || 0;
}

/** Reads a log to its end. */
export async function readKernelLog(lines: AsyncIterable<string>): Promise<KernelLog> {
  const signs: Omit<LoggedSign, "ageMs">[] = [];
  const names = new Map<string, { uuid: string; serial?: string }>();
  /** The GPUs whose uuid has been logged, but not yet their serial. The line with the serial does not name its GPU. */
  let naming: { readonly name: { uuid: string; serial?: string }; readonly micros: number }[] = [];
  let version: string | undefined;
  let last = "";
  let count = 0;
  let isWhole = false;
  for await (const line of lines) {
    last = line;
    count += 1;
    if (count > maxLines) break;
    isWhole ||= count <= 3 && line.includes("]: Linux version ");
    const read = readKernelLine(line);
    if (!read) continue;
    const micros = microsOf(line);
    if ("sign" in read) signs.push({ sign: read.sign, mark: [hash("sha256", read.sign.text).slice(0, 12), micros] });
    else if ("driver" in read) version = read.driver;
    else if ("uuid" in read) {
      const name = { uuid: read.uuid };
      names.set(read.gpu, name);
      naming = [...naming.slice(-1), { name, micros }];
    } else {
      const [one, other] = naming.filter((named) => micros - named.micros < 1e6);
      if (one && !other) one.name.serial = read.serial;
      naming = [];
    }
  }
  const end = microsOf(last);
  return {
    signs: signs.map((found) => ({ ...found, ageMs: Math.max(0, Math.round((end - found.mark[1]) / 1000)) })),
    names,
    driver: version,
    isWhole,
  };
}

type Logged = Pick<KernelLog, "isWhole" | "signs">;

/** The times of one line in two readings differ by less than this many microseconds, unless the machine's clock was set in between. */
const nearMicros = 2e6;

/**
 * The marks to remember when all signs of the log have been counted. The old marks are kept unless there are new signs or the clock was
 * set.
 */
export function marksOf({ signs }: Logged, before: KernelMarks, hasNews: boolean): KernelMarks {
  const shift = (signs.at(-1)?.mark[1] ?? 0) - (before.at(-1)?.[1] ?? 0);
  return hasNews || (signs.length > 0 && Math.abs(shift) > nearMicros) ? signs.slice(-8).map(({ mark }) => mark) : before;
}

/**
 * The signs that were logged after the last of `marks`. Talos sends no sequence numbers, and recomputes the times for each reader, from a
 * clock that may have been set meanwhile. So the position is found by the texts of the lines and the intervals between them.
 */
export function signsAfter(marks: KernelMarks, { isWhole, signs }: Logged): readonly LoggedSign[] {
  const places = signs.flatMap(({ mark }, at) => {
    const shift = mark[1] - (marks.at(-1)?.[1] ?? 0);
    const fits = fitting(marks, signs, at, shift);
    const isNear = Math.abs(shift) < nearMicros;
    // If the kernel may have dropped old lines, a single matching line with another time is taken to be a new line.
    return fits > (isNear || isWhole ? 0 : 1) ? { at, fits, isNear, apart: Math.abs(shift) } : [];
  });
  const [best] = places.sort((a, b) => Number(b.isNear) - Number(a.isNear) || b.fits - a.fits || a.apart - b.apart);
  return signs.slice((best?.at ?? -1) + 1);
}

/** How much the interval between two lines may differ from one reading to the next, in microseconds. */
const jitter = 2000;

/** How many marks match the signs up to `at`, counted backwards; 0 if any differs. The kernel may have dropped the oldest lines. */
function fitting(marks: KernelMarks, signs: readonly LoggedSign[], at: number, shift: number): number {
  const count = Math.min(marks.length, at + 1);
  for (let back = 0; back < count; back += 1) {
    const wanted = marks.at(-1 - back);
    const found = signs[at - back]?.mark;
    if (!wanted || wanted[0] !== found?.[0] || Math.abs(found[1] - wanted[1] - shift) > jitter) return 0;
  }
  return count;
}
