import { LightsoutError } from "./errors.ts";

/** A length of time as people write it: `"500ms"`, `"90s"`, `"5m"`, `"6h"`, `"7d"`. */
export type Duration = `${number}${"ms" | "s" | "m" | "h" | "d"}`;

export const minuteMs = 60_000;
export const hourMs = 60 * minuteMs;
export const dayMs = 24 * hourMs;

const unit = { ms: 1, s: 1000, m: minuteMs, h: hourMs, d: dayMs } as const;
/** The format of a duration. */
export const durationPattern = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/;

/** Whether `text` is a duration. */
export const isDuration = (text: string): text is Duration => durationPattern.test(text);

const part = "(\\d{1,9}(?:\\.\\d{1,9})?) ?(ms|s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?)";
/** Every spelling that `readDuration` takes. */
export const durationSpelling = new RegExp(`${durationPattern.source}|^${part}( ?${part}){0,4}$`);

/** Reads a duration as people and Go programs spell it: `1h30m` is `90m`; `5m0s` and `5 min` are `5m`. `undefined` for any other text. */
export function readDuration(text: string): Duration | undefined {
  if (isDuration(text)) return text;
  if (!durationSpelling.test(text)) return undefined;
  const parts = Array.from(text.matchAll(/([\d.]+) ?(ms|[smhd])/g), ([, count, name]) => milliseconds(`${count}${name}` as Duration));
  const total = Math.round(parts.reduce((sum, length) => sum + length));
  const largest = (["d", "h", "m", "s"] as const).find((name) => total % unit[name] === 0) ?? "ms";
  return `${total / unit[largest]}${largest}`;
}

/** Milliseconds of a duration. Throws `LO_DURATION` naming the text. */
export function milliseconds(duration: Duration): number {
  const match = durationPattern.exec(duration);
  if (!match) throw new LightsoutError("LO_DURATION", `"${duration}" is not a duration`, { hint: 'Write it like "90s", "5m" or "2h"' });
  return Number(match[1]) * unit[match[2] as keyof typeof unit];
}

/** Milliseconds as a person reads them: `"2m 5s"`. */
export function humanDuration(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)}ms`;
  const seconds = Math.round(ms / 1000);
  const parts = [
    [Math.floor(seconds / 86_400), "d"],
    [Math.floor((seconds % 86_400) / 3600), "h"],
    [Math.floor((seconds % 3600) / 60), "m"],
    [seconds % 60, "s"],
  ] as const;
  const shown = parts.filter(([count]) => count > 0).slice(0, 2);
  return shown.map(([count, name]) => `${count}${name}`).join(" ");
}

/** A device's speed in words. Unlike `humanDuration`, it keeps tenths of a second. */
export const perRequest = (ms: number): string => `${ms < 1000 ? humanDuration(ms) : `${Math.round(ms / 100) / 10}s`} per request`;
