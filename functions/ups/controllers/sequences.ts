import type { Machine } from "#adapters/inventory/port.ts";
import {
  type BucketCopy,
  batteryBackRequested,
  batteryOffRequested,
  bucketCopy,
  encodeToken,
  forEachConcurrently,
  type LedgerEntry,
  milliseconds,
  powerRecord,
  type Worker,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { Supply } from "../../shared/fleet/supplies.ts";
import { bootTimeout } from "../../shared/probes/lost.ts";
import { batteryReason, dueSince, type UpsSeen } from "../../shared/rules/ups/battery.ts";
import { stagesOf } from "../rules/stages.ts";
import { createOrders, endedAs, hasEnded, isFrozen, type Order, obstacle, type Stuck, stuckOf } from "./orders.ts";

/** What is known in one round of the UPS controller. */
export interface Round {
  readonly seen: readonly UpsSeen[];
  feedsOf(machine: string): readonly UpsSeen[];
  /** The machines that hold replicated storage. */
  readonly storage: ReadonlySet<string>;
  readonly ledger: ReadonlyMap<string, { readonly value: LedgerEntry }>;
}

/** How long the next group waits for a machine to go off; less if the battery is low. */
const groupMs = { usual: 180_000, low: 45_000 };

/** Returns a function that requests the next shutdowns in each round: worker Nodes, then storage, then control planes. */
export function createShutdown(worker: Worker, { inventory }: Pick<Ports, "inventory">): (round: Round) => Promise<Stuck[]> {
  const { clock, picture } = worker.runtime;
  const orders = createOrders(worker, "battery-off", batteryOffRequested);
  return async ({ feedsOf, ledger, seen, storage }) => {
    const entryOf = (name: string) => ledger.get(encodeToken(name))?.value;
    const causes = new Map<string, string>();
    for (const machine of seen.some(({ outage }) => outage) ? inventory.machines() : []) {
      const since = dueSince(machine, feedsOf(machine.name), entryOf(machine.name), clock.now());
      if (since !== undefined && !machine.carriesLightsout) causes.set(machine.name, String(since));
    }
    await orders.update(causes);
    if (causes.size === 0) return [];
    const [powers, claims] = await Promise.all([bucketCopy(picture, "seen"), picture.records("claims")]);
    const needsOrder = (name: string) => {
      const order = orders.of(name);
      const entry = entryOf(name);
      const power = powerRecord.in(powers, name);
      // A machine that was shut down for the battery is checked again. It may have started when utility power returned, after its power
      // state was last read.
      if (!order) return !(entry?.want === "off" && !entry.shed && power?.state === "off" && !claims.has(encodeToken(name)));
      const isOnAgain = power?.state === "on" && (power.since ?? "") > (order.summary?.updatedAt ?? "");
      return orders.mayRepeat(order) && (!endedAs(order, "ok") || isOnAgain);
    };
    const give = (machine: string) => {
      const { asleep, by, emitted, shed, want } = entryOf(machine) ?? {};
      const stays = want === "off" && !shed && !asleep && !emitted && by !== undefined;
      return orders.give(
        { machine, reason: batteryReason(feedsOf(machine)) ?? "", ...(stays && { offBy: by }) },
        causes.get(machine) ?? "",
      );
    };
    const withinMs = seen.some(({ outage }) => outage?.low) ? groupMs.low : groupMs.usual;
    const isLate = (order: Order) => !hasEnded(order) && (order.attempt > 0 || clock.mono() - order.at >= withinMs);
    const isAwaited = (order?: Order) => order && (isFrozen(order) || !(hasEnded(order) || isLate(order) || obstacle(order)));
    const rank = (name: string) => (inventory.machine(name).role === "control-plane" ? 2 : storage.has(name) ? 1 : 0);
    const due = [...causes.keys()];
    for (const group of [0, 1, 2].map((index) => due.filter((name) => rank(name) === index))) {
      await forEachConcurrently(group.filter(needsOrder), 16, give);
      if (group.some((name) => isAwaited(orders.of(name)))) break;
    }
    return due.flatMap((machine) => {
      const order = orders.of(machine);
      return order ? stuckOf(machine, order, isLate(order)) : [];
    });
  };
}

/** Returns a function that requests the next power-on in each round: storage first, then in the order of a cold start. */
export function createReturn(worker: Worker, ports: Pick<Ports, "inventory" | "policy">): (round: Round) => Promise<Stuck[]> {
  const { inventory, policy } = ports;
  const { clock } = worker.runtime;
  const orders = createOrders(worker, "battery-back", batteryBackRequested);
  let lastAt = Number.NEGATIVE_INFINITY;

  const nextOf = (machines: readonly Machine[], storage: Round["storage"]): string | undefined => {
    const holdsStorage = ({ name }: Machine) => storage.has(name);
    const groups = [machines.filter(holdsStorage), machines.filter((machine) => !holdsStorage(machine))];
    const stages = groups.flatMap((group) => stagesOf(group, policy.coldStart.pools));
    const etcdAt = stages.findLastIndex(({ etcd }) => etcd);
    for (const [index, stage] of stages.entries()) {
      const fresh = stage.machines.find((name) => !orders.of(name));
      if (fresh !== undefined) return fresh;
      const boots = (name: string) => {
        const order = orders.of(name);
        // Before the control planes run, no Node can become Ready. So such a machine only gets its `bootTime`.
        const within = index < etcdAt ? inventory.machine(name).bootTime : bootTimeout(name, ports);
        return order?.attempt === 0 && !hasEnded(order) && !obstacle(order) && clock.mono() - order.at < milliseconds(within);
      };
      if (stage.machines.some(boots)) return undefined;
    }
    return machines.find(({ name }) => orders.mayRepeat(orders.of(name)))?.name;
  };

  return async (round) => {
    const { causes, stuck } = findDueBack(round, inventory);
    await orders.update(causes);
    const frozen = [...causes.keys()].map(orders.of).find((order) => order && isFrozen(order));
    // Otherwise all machines would start at once when the freeze ends.
    if (frozen) lastAt = clock.mono();
    for (const machine of causes.keys()) {
      // The freeze also blocks the machines whose turn has not come.
      const order = orders.of(machine) ?? frozen;
      if (!order) continue;
      const isLate = order.attempt > 0 || clock.mono() - order.at > 2 * milliseconds(bootTimeout(machine, ports));
      stuck.push(...stuckOf(machine, order, isLate));
    }
    if (causes.size === 0 || clock.mono() - lastAt < milliseconds(policy.coldStart.stagger)) return stuck;
    const due = inventory.machines().filter(({ name }) => causes.has(name));
    const machine = nextOf(due, round.storage);
    if (machine === undefined) return stuck;
    lastAt = clock.mono();
    await orders.give({ machine }, causes.get(machine) ?? "");
    return stuck;
  };
}

/**
 * The machines that were shut down for the battery, are still off, and wait for a UPS that cannot be read. `host` is the machine among them
 * that runs the NUT server.
 */
export function findStranded(
  { name, on }: UpsSeen,
  supplies: readonly Supply[],
  { feedsOf, ledger }: Round,
  powers: BucketCopy<"seen">,
): { readonly stranded: readonly string[]; readonly host?: string | undefined } {
  const supply = supplies.find((one) => one.name === name);
  if (on !== "unknown" || !supply) return { stranded: [] };
  const stranded = [...ledger.values()]
    .flatMap(({ value: { machine, shed } }) => (shed && supply.feeds.has(machine) ? machine : []))
    .filter((machine) => feedsOf(machine).every((feed) => feed.on !== "mains") && powerRecord.in(powers, machine)?.state !== "on")
    .toSorted();
  return { stranded, host: stranded.find((machine) => machine === supply.host) };
}

/**
 * Of the machines that were shut down for the battery, `causes` has those whose utility power is steady again, and `stuck` has those that
 * cannot be powered back on.
 */
function findDueBack({ feedsOf, ledger }: Round, inventory: Ports["inventory"]) {
  const causes = new Map<string, string>();
  const stuck: Stuck[] = [];
  for (const { value } of ledger.values()) {
    const { machine, quarantine, shed, since = "" } = value;
    if (!shed || !inventory.has(machine)) continue;
    const feeds = feedsOf(machine);
    if (feeds.length === 0) stuck.push({ machine, why: "it is no longer assigned to a UPS in the configuration" });
    // A quarantined machine is reported as stuck whenever its UPS has utility power. The test uses `outage`, because one missed reading of
    // the UPS clears `steady`, and the report would then come and go.
    if (quarantine && feeds.some(({ outage }) => !outage)) stuck.push({ machine, why: `it is quarantined: ${quarantine.reason}` });
    if (!quarantine && feeds.some(({ steady }) => steady)) causes.set(machine, since);
  }
  return { causes, stuck };
}
