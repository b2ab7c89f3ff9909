import type { MachineHistory, Series, SiteHistory } from "#adapters/operator/port.ts";
import { type Controller, createRecords, dayMs, encodeToken, forEachConcurrently, isSameJson, type RuntimeContext } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { drawOf, viewCapacity } from "../capacity.ts";

/** How often a sample is taken. */
export const everyMs = 5 * 60_000;
/** Every Lightsout instance holds these records in memory, so a fleet with more machines than this keeps only the site's totals. */
const maxMachines = 100;
const maxDays = 31;
const siteKey = "history";
const keyOf = (machine: string) => `${siteKey}.${encodeToken(machine)}`;

/** `at` is the time of the last sample, and `kWh` is the total energy that sleeping machines had saved by then. */
type Kept = SiteHistory & { readonly at: number; readonly kWh: number };

/**
 * Adds a sample if it differs from the last one, and drops what ended more than a day ago.
 *
 * @param before when the last sample was taken. If some were missed, the time between is unknown
 */
export function withSample(series: Series | undefined, value: number | undefined, now: number, before = now): Series {
  const known: Series = [...(series ?? []), ...(now - before > 3 * everyMs ? [[before + everyMs, null] as const] : [])];
  const all: Series = (known.at(-1)?.[1] ?? undefined) === value ? known : [...known, [now, value ?? null]];
  return all.filter((_, index) => (all[index + 1]?.[0] ?? now) > now - dayMs);
}

/** Samples the power draw and savings every five minutes, from memory. With several instances, the first to write takes the sample. */
export function historyController(
  runtime: Pick<RuntimeContext, "clock" | "log" | "picture" | "store" | "worker">,
  ports: Pick<Ports, "capacity" | "cluster" | "inventory" | "policy" | "scheduling" | "supplies">,
  timeZone: string,
): Controller {
  const { clock, store } = runtime;
  const began = clock.now();
  const sample = async () => {
    const now = Math.round(clock.now());
    const { revision = 0, value: kept } = (await createRecords<Kept>(store.kv, "capacity").get(siteKey)) ?? {};
    // The first sample waits for the BMCs, because a sum over a few of them would look like a small draw.
    if (kept ? now - kept.at < everyMs : now - began < everyMs / 2) return;
    const { halted, pools, saved, watts } = await viewCapacity(runtime, ports);
    const awake = halted || pools.length === 0 ? undefined : pools.reduce((sum, pool) => sum + (pool.awake ?? 0), 0);
    const kWh = saved?.kWh ?? 0;
    const next = {
      ...{ at: now, kWh },
      watts: withSample(kept?.watts, watts.now, now, kept?.at),
      awake: withSample(kept?.awake, awake, now, kept?.at),
      saved: kept && saved ? withSaving(kept, kWh, new Date(now).toLocaleDateString("sv", { timeZone })) : (kept?.saved ?? []),
    };
    if ((await store.kv.put("capacity", siteKey, next, revision)) !== undefined) await sampleMachines(runtime, ports, now, kept?.at);
  };
  return { name: "history", task: "record the power draw of the fleet", runsOn: "all", everyMs: everyMs / 5, reconcile: sample };
}

function withSaving({ kWh: before, saved }: Kept, total: number, day: string): Kept["saved"] {
  const kWh = (saved.find((one) => one.day === day)?.kWh ?? 0) + Math.max(0, total - before);
  return [...saved.filter((one) => one.day !== day), { day, kWh }].slice(-maxDays);
}

async function sampleMachines(
  { picture, store }: Pick<RuntimeContext, "picture" | "store">,
  ports: Pick<Ports, "capacity" | "cluster" | "inventory">,
  now: number,
  before: number | undefined,
): Promise<void> {
  const records = createRecords<MachineHistory>(store.kv, "capacity");
  const members = ports.inventory.machines().length > maxMachines ? [] : [...(await ports.capacity.fleet()).members.values()];
  const byKey = new Map(members.map((member) => [keyOf(member.name), member]));
  const stored = [...(await picture.records("capacity")).keys()].filter((key) => key.startsWith(`${siteKey}.`));
  const seen = ports.cluster.seen();
  const serving = seen?.reachable ? new Set(seen.nodes.filter(({ ready }) => ready === "true").map(({ machine }) => machine)) : undefined;
  await forEachConcurrently([...new Set([...stored, ...byKey.keys()])], 8, async (key) => {
    await records.change(key, (kept) => {
      const member = byKey.get(key);
      if (!member) return null;
      const { name, power } = member;
      const next = {
        watts: withSample(kept?.watts, drawOf(member), now, before),
        powered: withSample(kept?.powered, power?.state && !power.silent ? Number(power.state === "on") : undefined, now, before),
        ready: withSample(kept?.ready, serving && Number(serving.has(name)), now, before),
      };
      return isSameJson(kept, next) ? undefined : next;
    });
  });
}

/** The samples of the whole site. */
export async function siteHistory({ clock, picture }: Pick<RuntimeContext, "clock" | "picture">): Promise<SiteHistory> {
  const kept = (await picture.records<Kept>("capacity")).get(siteKey)?.value;
  // Sampling ends when `watts` is removed from the configuration. The last value must not be shown as current after that.
  const { awake = [], saved = [], watts = [] } = kept && clock.now() - kept.at < 3 * everyMs ? kept : {};
  return { awake, saved, watts };
}

/** The samples of one machine; none if sampling has ended. */
export async function samplesOf(name: string, runtime: Pick<RuntimeContext, "clock" | "picture">): Promise<MachineHistory | undefined> {
  const isSampled = Object.values(await siteHistory(runtime)).some(({ length }) => length > 0);
  return isSampled ? (await runtime.picture.records<MachineHistory>("capacity")).get(keyOf(name))?.value : undefined;
}
