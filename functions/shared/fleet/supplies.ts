import type { Ups } from "#adapters/ups/port.ts";
import { createRecords, type EventStore, encodeToken } from "#events";
import { batteryReason, type UpsPolicy, type UpsSeen } from "../rules/ups/battery.ts";

/** A UPS of the configuration. */
export interface Supply extends UpsPolicy {
  readonly name: string;
  readonly device: Ups;
  /** The machines that it feeds. */
  readonly feeds: ReadonlySet<string>;
  /** The machine that runs its NUT server, if `server` is a machine's name or address. */
  readonly host?: string | undefined;
}

/** The key of a UPS in the bucket `capacity`. */
export const upsKey = (name: string): string => `ups.${encodeToken(name)}`;

/** What was last seen of each UPS, in the order of `supplies`. `store` may be the fleet picture's. */
export function upsSeen(supplies: readonly Supply[], { kv }: Pick<EventStore, "kv">): Promise<UpsSeen[]> {
  const records = createRecords<UpsSeen>(kv, "capacity");
  const unread = (name: string): UpsSeen => ({ name, on: "unknown", why: "it has not been read yet" });
  return Promise.all(supplies.map(async ({ name }) => (await records.get(upsKey(name)))?.value ?? unread(name)));
}

/** The entries of the result of `upsSeen` for the UPSes that feed this machine. */
export const feedsOf = (machine: string, supplies: readonly Supply[], seen: readonly UpsSeen[]): UpsSeen[] =>
  seen.filter((_, index) => supplies[index]?.feeds.has(machine));

/** Reads one record for each UPS. Returns a function that says why a machine must not be switched on, or `undefined` if it may. */
export async function onBattery(
  supplies: readonly Supply[],
  store: Pick<EventStore, "kv">,
): Promise<(machine: string) => string | undefined> {
  if (supplies.length === 0) return () => undefined;
  const seen = await upsSeen(supplies, store);
  return (machine) => batteryReason(feedsOf(machine, supplies, seen));
}
