import type { Powers } from "#adapters/power/port.ts";
import {
  type BaseContext,
  type Clock,
  createLedger,
  createRecords,
  dayMs,
  endAsleep,
  milliseconds,
  noteSeenOff,
  RefusedError,
  replaceDesired,
  type Watts,
  wattsKey,
} from "#events";
import { drillLapsed } from "../../shared/fleet/drills.ts";
import { readFleet } from "../../shared/fleet/read-fleet.ts";
import type { Capacity } from "../../shared/ports/capacity.ts";
import { hasFlashedSince } from "../../shared/records/firmware.ts";
import {
  createScaleRecords,
  isSeenEarly,
  provenKey,
  type Sleep,
  type SystemOn,
  savingOf,
  withKeptAwake,
  withTemplate,
} from "../../shared/records/scaling.ts";
import { createPlanner, type PlannerSources } from "./planner.ts";

type Stored = Pick<BaseContext, "clock" | "store">;

const since = (clock: Clock) => new Date(clock.now()).toISOString();

/** Creates the capacity port. */
export function createCapacity(
  sources: PlannerSources & { readonly runtime: BaseContext; readonly ports: { readonly power: Powers } },
  { needsDrills }: Pick<Capacity, "needsDrills">,
): Capacity {
  const { ports, runtime } = sources;
  const { inventory, policy, scheduling } = ports;
  const { clock, ledger, store } = runtime;
  const records = createScaleRecords(store);
  return {
    ...createPlanner(sources, records),
    ...createSleepRecords(runtime),
    needsDrills,
    fleet: () => readFleet(sources),
    lacksDrill: async (machine) => (needsDrills ? drillLapsed(machine, runtime.settings, ports) : undefined),
    async fallAsleep(machine, sleep, { by, idleWatts, why }) {
      const node = scheduling.seen()?.nodes.get(inventory.machine(machine).node);
      // Right after a wake, the watch may still show a Node that offers nothing.
      const template = node?.ready ? node.template : undefined;
      const at = clock.now();
      // A Lightsout instance that was suspended may get here after the run has ended. So each write first checks that the ledger's `turn`
      // still names this run.
      const earlier = (await records.learned(machine)).sleep?.run;
      const ended = new RefusedError(`run ${sleep.run} no longer holds ${machine}`);
      if ((await ledger.of(machine)).turn !== sleep.run) throw ended;
      await records.learn(machine, (now) => {
        if (now.sleep && (now.sleep.run === sleep.run || now.sleep.run !== earlier)) return {};
        if (!template && !now.template)
          throw new RefusedError(`Lightsout has not seen the resources of ${machine} yet, so pending pods could not wake it`);
        const isEarly = isSeenEarly(now, template, at);
        return { ...(!isEarly && withTemplate(now, template, at)), sleep: { ...sleep, at }, idleWatts: idleWatts ?? now.idleWatts };
      });
      const entry = await ledger.change(machine, (now) => {
        if (now.event === sleep.run || now.turn !== sleep.run) return now;
        if (now.before || now.want === "off")
          throw new RefusedError(`${now.by} set the desired power state of ${machine} to ${now.want} (${now.why})`);
        return replaceDesired(now, { want: "off", asleep: true, emitted: true, why, by, since: since(clock), event: sleep.run });
      });
      if (entry.event === sleep.run) return;
      if (entry.want !== "off" && !entry.before)
        await records.learn(machine, (now) => (now.sleep?.run === sleep.run && !now.sleep.off ? { sleep: undefined } : {}));
      throw ended;
    },
    async takeTurn(queue) {
      const now = clock.now();
      const staggerMs = milliseconds(policy.coldStart.stagger);
      // A turn that is further away than the stagger of all machines together was reserved by an instance with a wrong clock.
      const latest = now + staggerMs * inventory.machines().length;
      const next = ({ at } = { at: 0 }) => ({ at: at > latest ? now + staggerMs : Math.max(now, at + staggerMs) });
      return ((await createRecords<{ at: number }>(store.kv, "capacity").change(`turn.${queue}`, next))?.at ?? now) - now;
    },
    async adopt(machine) {
      // Read the sleep record before the claim and the ledger, so that a sleep that begins meanwhile is not ended.
      const { sleep } = await records.learned(machine);
      if (!sleep || (await runtime.claims.holder(machine))) return;
      const { before, want } = await ledger.of(machine);
      if (want === "off" || before) return;
      await scheduling.restoreNode(machine, sleep.node);
      await endSleep(runtime, machine, sleep, []);
    },
  };
}

/** The part of the capacity port that needs only the store. */
export function createSleepRecords({ clock, store }: Stored) {
  const records = createScaleRecords(store);
  const ledger = createLedger(store);
  const of: Capacity["of"] = async (machine) => {
    const [entry, learned, { value }] = await Promise.all([ledger.of(machine), records.learned(machine), records.wakes()]);
    return { entry, learned, planned: Object.hasOwn(value, machine) ? value[machine] : undefined };
  };

  return {
    of,
    async noteOff(machine, log) {
      await noteSeenOff(store, machine, since(clock));
      await records.learn(machine, ({ sleep }) =>
        sleep ? { sleep: { off: { at: clock.now(), log }, ...sleep }, keptAwake: undefined } : {},
      );
    },
    noteOffAgain: (machine) =>
      records.learn(machine, ({ sleep }) => (sleep?.off ? { sleep: { ...sleep, off: { ...sleep.off, at: clock.now() } } } : {})),
    excuse: (machine, happened) =>
      records.learn(machine, ({ sleep }) =>
        sleep ? { sleep: { ...sleep, excused: [...new Set([...(sleep.excused ?? []), ...happened])] } } : {},
      ),
    keepAwake: (machine, forMs, why) => records.learn(machine, (now) => withKeptAwake(now, { until: clock.now() + forMs, why })),
    async wakeUp(machine, { bootMs, by, run, why }) {
      const { learned, planned } = await of(machine);
      await ledger.change(machine, (now) => endAsleep(now, { why, by, since: since(clock), event: run }));
      const usualBootMs = bootMs !== undefined && (await hasFlashedSince(store, machine, clock.now() - bootMs)) ? undefined : bootMs;
      await endSleep({ clock, store }, machine, learned.sleep, planned?.run === run ? planned.causes : [], usualBootMs);
    },
    async noteProven(system) {
      await createRecords<SystemOn>(store.kv, "capacity").change(provenKey(system), (known) => (known ? undefined : system));
    },
    isProven: async (system) => (await store.kv.get("capacity", provenKey(system))) !== undefined,
  } satisfies Partial<Capacity>;
}

async function endSleep(
  { clock, store }: Stored,
  machine: string,
  sleep: Sleep | undefined,
  causes: readonly string[],
  bootMs?: number,
): Promise<void> {
  const watts = (await store.kv.get("capacity", wattsKey(machine)))?.value as Watts | undefined;
  const records = createScaleRecords(store);
  const demands = await Promise.all(causes.map(records.demand));
  const refused = causes.filter((_, index) => demands[index]?.refused);
  const at = clock.now();
  await records.learn(machine, (now) => {
    if (!now.sleep || now.sleep.run !== sleep?.run) return {};
    const saved = savingOf(now, watts?.standby, at - (bootMs ?? 0));
    return {
      ...{ sleep: undefined, backoff: undefined, wakes: (now.wakes ?? 0) + 1 },
      lately: [...(now.lately ?? []).filter((wake) => at - wake.at < dayMs), { at, causes }],
      refusedElsewhere: refused.length > 0 ? refused : undefined,
      ...(bootMs !== undefined && { bootMs }),
      ...(saved !== undefined && { savedWh: (now.savedWh ?? 0) + saved }),
    };
  });
}
