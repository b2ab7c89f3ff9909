import { milliseconds } from "../util/duration.ts";

/** Why a wake cannot be ordered `now` for the time `at`. A minute is allowed for the order's way. */
export function whyNotAt(at: string, now: number): string | undefined {
  const inMs = Date.parse(at) - now;
  if (inMs < -60_000) return `${at} is in the past: it is ${new Date(now).toISOString()} now`;
  return inMs > milliseconds("90d") ? `${at} is more than 90 days away` : undefined;
}
