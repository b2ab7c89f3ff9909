import type { RunLine } from "../../operator/port.ts";
import { now } from "./live.ts";

/** A number with a comma after thousands. Loading `Intl` would delay the first paint. */
export const figure = (value: number, digits = 0): string => value.toFixed(digits).replace(/\B(?=(\d{3})+(?!\d))/g, ",");
/** A number with its noun, such as `2 machines`. */
export const count = (many: number, one: string, more = `${one}s`): string => `${figure(many)} ${many === 1 ? one : more}`;
/** The text with a capital first letter. */
export const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
/** Joins the parts that are there. */
export const joined = (parts: readonly unknown[], by = ", "): string => parts.filter(Boolean).join(by);
/** The first names, and how many more there are. */
export const some = (names: readonly string[], most = 3): string =>
  names.length > most ? `${names.slice(0, most).join(", ")} and ${figure(names.length - most)} more` : names.join(", ");
/** Such as `57.6 kWh`. */
export const energy = (kWh: number): string => `${figure(kWh, kWh < 10 ? 2 : 1)} kWh`;

/** Such as `388 W`; empty if it is unknown. */
export function watts(value: number | undefined): string {
  if (value === undefined) return "";
  return value < 10_000 ? `${figure(value)} W` : `${figure(value / 1000, 1)} kW`;
}

/** A length of time, such as `1 min 52 s`. With `rough`, only its largest unit. */
export function span(ms: number, rough = false): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  const amounts = [seconds / 86_400, (seconds / 3600) % 24, (seconds / 60) % 60, seconds % 60].map(Math.floor);
  const first = amounts.findIndex((amount) => amount > 0);
  const parts = ["d", "h", "min", "s"].map((unit, index) => amounts[index] && `${amounts[index]}\u00a0${unit}`);
  return first === -1 ? "0\u00a0s" : joined(parts.slice(first, first + (rough ? 1 : 2)), "\u00a0");
}

/** How long before the board's time something was. */
export const age = (at: number): string => span(now.value - at, true);

/** The time of day in the browser's zone. */
export function clock(at: number, seconds = false): string {
  const date = new Date(at);
  const parts = [date.getHours(), date.getMinutes(), date.getSeconds()].slice(0, seconds ? 3 : 2);
  return parts.map((part) => String(part).padStart(2, "0")).join(":");
}

/** The time of day, with the date if it is more than 16 hours away. */
export const when = (at: number): string =>
  Math.abs(at - now.value) < 16 * 3_600_000 ? clock(at) : `${new Date(at).toDateString().slice(4, 10)} ${clock(at)}`;

const recovery = ["is being recovered", "was lost, and is back in service", "was not recovered"] as const;
const gpuRepair = ["has its GPUs repaired", "had its GPU faults handled", "was not repaired"] as const;
const passive = (done: string) => [`is being ${done}`, `was ${done}`, `was not ${done}`] as const;

/** What a function does to its subject: while it runs, after it has succeeded, and after any other end. */
const phrases: Readonly<Record<string, readonly [string, string, string]>> = {
  "node-lost": recovery,
  recover: recovery,
  "recover-each": passive("recovered, one machine at a time"),
  repair: passive("repaired"),
  "repair-now": passive("repaired"),
  "gpu-repair": gpuRepair,
  "gpu-repair-now": gpuRepair,
  "gpu-release": passive("opened to GPU pods"),
  "reboot-request": passive("rebooted for NVSentinel"),
  "power-cycle": passive("switched off and on"),
  "power-on": passive("switched on"),
  "power-off": passive("switched off"),
  wake: ["is waking", "was woken", "was not woken"],
  sleep: ["is going to sleep", "went to sleep", "did not go to sleep"],
  drill: ["is in a drill", "passed its drill", "did not pass its drill"],
  upgrade: passive("upgraded"),
  rollout: passive("upgraded, one machine at a time"),
  rebuild: passive("rebuilt"),
  install: passive("installed"),
  "scale-up": passive("planned"),
  "battery-off": passive("shut down to spare a battery"),
  "battery-back": passive("started after a power failure"),
  "drift-check": passive("compared with what is declared"),
};

/** What follows the subject of a run in a sentence. A run that was cut short may have acted, so nothing is claimed about it. */
export function predicate({ function: name, heldBack, needless, open, status }: RunLine): string {
  const phrase = phrases[name];
  if (status === "asking" || status === "parked") return `waits for a person in ${name}`;
  if (heldBack || status === "queued") return `waits in ${name}`;
  if (open) return phrase?.[0] ?? `is in ${name}`;
  if (status === "ok") return phrase?.[needless ? 2 : 1] ?? `finished ${name}`;
  return (status === "observed" && phrase?.[2]) || `did not finish ${name}`;
}

const statuses: Readonly<Record<RunLine["status"], string>> = {
  queued: "Queued",
  running: "Running",
  waiting: "Waits",
  asking: "Asks",
  parked: "Parked",
  ok: "Done",
  failed: "Failed",
  refused: "Refused",
  observed: "Only observed",
  denied: "Not approved",
  cancelled: "Stopped",
  superseded: "Replaced",
};

/** A run's status with its reason. */
export const progress = ({ reason, status }: RunLine): string => joined([statuses[status], reason], ": ");
