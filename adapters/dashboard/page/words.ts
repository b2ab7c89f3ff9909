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

/** A length of time, such as `1m 52s`, as in the server's texts and in lightsout.yaml. With `rough`, only its largest unit. */
export function span(ms: number, rough = false): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  const amounts = [seconds / 86_400, (seconds / 3600) % 24, (seconds / 60) % 60, seconds % 60].map(Math.floor);
  const parts = ["d", "h", "m", "s"].flatMap((unit, index) => (amounts[index] ? `${amounts[index]}${unit}` : []));
  return parts.slice(0, rough ? 1 : 2).join("\u00a0") || "0s";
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

/** A text with its times in the browser's zone, and with only the beginning of each SHA-256. */
export const readable = (text: string): string =>
  text
    .replace(/\b\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d+)?)?Z/g, (time) => (Number.isNaN(Date.parse(time)) ? time : when(Date.parse(time))))
    .replace(/\b([\da-f]{8})[\da-f]{56}\b/g, "$1…");

/** Such as ` by Anna`. Without tokens, everybody is called “local”, which names nobody. */
export const byWhom = (name: string): string => (name === "local" ? "" : ` by ${name}`);

/** The word for each status of a run. */
export const statuses: Readonly<Record<RunLine["status"], string>> = {
  queued: "Queued",
  running: "Running",
  waiting: "Waiting",
  asking: "Needs approval",
  parked: "Parked",
  ok: "Done",
  failed: "Failed",
  refused: "Refused",
  observed: "Only observed",
  denied: "Not approved",
  cancelled: "Stopped",
  superseded: "Replaced",
};

/** A run's status with its reason. A title such as "Wait until Ready" needs no "Waiting:" before it. */
export const progress = ({ reason, status }: RunLine): string =>
  status === "waiting" && reason.startsWith("Wait ") ? reason.replace("Wait", "Waiting") : joined([statuses[status], reason], ": ");

/** What a run's sentence leaves out: its result, or what it is busy with. */
export const detailOf = (run: RunLine): string => (run.open || (run.status === "cancelled" && run.reason) ? progress(run) : run.reason);
