import { createRecords } from "../store/records.ts";
import { decodeToken, type EventStore, encodeToken } from "../store/store.ts";
import type { Clock } from "../util/clock.ts";
import { isSameJson } from "../util/json.ts";
import { permissionEnd, restrictionEnd, startTimer, type Timed } from "./expiry.ts";
import type { FenceAnswer } from "./incidents.ts";

export type HoldScope = "machine" | "pool" | "rack" | "all";
export type Trust = "observe" | "ask" | "auto";

/** A person's order that Lightsout must leave some machines alone. */
export interface Hold {
  readonly scope: HoldScope;
  readonly name: string;
  readonly reason: string;
  readonly by: string;
  readonly since: string;
  readonly until?: string;
  /** The program that has last extended the hold. `by` and `reason` are still those of whoever set it. */
  readonly extendedBy?: string;
}

/** When a hold ends, in milliseconds. Infinite if it lasts until it is released. */
export const holdEnd = ({ until }: { readonly until?: string | undefined }): number =>
  until === undefined ? Number.POSITIVE_INFINITY : Date.parse(until);

/** The names by which a hold can cover a machine. */
export interface Place {
  readonly name: string;
  readonly pool: string;
  readonly rack?: string;
}

/** Whether a hold covers a machine: by its name, its pool or its rack, or because it covers everything. */
export const covers = ({ name, scope }: Hold, { name: machine, pool, rack }: Place): boolean =>
  scope === "all" || { machine, pool, rack }[scope] === name;

/** The positions in each list of holds, by what they hold. */
const holdIndexes = new WeakMap<readonly Hold[], ReadonlyMap<string, readonly number[]>>();

/** The holds that cover a machine, in their order. It indexes a list once, so that many holds are not compared with many machines. */
export function holdsCovering(holds: readonly Hold[], { name, pool, rack }: Place): Hold[] {
  if (holds.length === 0) return [];
  const targetOf = (hold: Hold | undefined) => (hold?.scope === "all" ? "all" : `${hold?.scope} ${hold?.name}`);
  const index = holdIndexes.get(holds) ?? Map.groupBy(holds.keys(), (at) => targetOf(holds[at]));
  holdIndexes.set(holds, index);
  const targets = ["all", `machine ${name}`, `pool ${pool}`, ...(rack === undefined ? [] : [`rack ${rack}`])];
  const positions = targets.flatMap((target) => index.get(target) ?? []).sort((a, b) => a - b);
  return positions.flatMap((at) => holds[at] ?? []);
}

/** A hold that a person has set on a machine's Node, as it was last seen. */
export interface NodeHold {
  readonly reason: string;
  /** The end of the hold, as the person wrote it. */
  readonly until?: string;
}

/** A person's statement that a machine is off. */
export interface Attestation {
  readonly by: string;
  readonly reason: string;
  readonly since: string;
  /** ISO 8601. */
  readonly until: string;
  /** Set if a recovery had asked for it. It then allows only the fence of that recovery, and a removal. */
  readonly answers?: FenceAnswer;
}

/** A drill that a machine has passed, and the machine's hardware at that time. */
export interface Drill {
  /** ISO 8601. */
  readonly at: string;
  readonly run: string;
  /** How long it took from the request to off, and from on to Ready with its GPUs. */
  readonly offMs: number;
  readonly bootMs: number;
  readonly gpus: number;
  /** The typical time of one request to the BMC. It changes with the BMC's load, so it serves only predictions, and sets no limit. */
  readonly requestMs?: number;
  /** Set if only a sign of life proved the return. Such a drill does not count once there is a cluster. */
  readonly withoutCluster?: true;
  /** Set when a new mainboard was accepted. The drill no longer counts. */
  readonly voided?: true;
  /** `passed` if the drill included a forced power-off. `failed` if the last one in any drill failed, so that this drill does not count. */
  readonly forceOff?: "passed" | "failed";
  /** The drill counts only while these stay the same: the machine's identity, and its BMC's firmware and address. */
  readonly hardware: Readonly<Record<string, string>>;
  /** The outlets that were shown to feed the machine alone, each with the id of its plug or PDU if that reports one. */
  readonly outlets?: Readonly<Record<string, string | null>>;
  /** Set if the machine started by itself when they came on. */
  readonly startsWithMains?: true;
}

/** The `by` of a freeze that a run has set because it found something wrong. */
export const frozenByLightsout = "Lightsout";

/** What people have set: the freeze, holds, trust and attestations. Also the last drill of each machine. */
export interface Settings {
  /** Moves holds with the scope `all` from the keys of earlier versions to one key. Until then, each check of a machine reads all settings. */
  migrateHolds(): Promise<void>;
  freeze(): Promise<{ readonly reason: string; readonly by: string; readonly since: string } | undefined>;
  setFreeze(freeze: { reason: string; by: string; since: string } | undefined): Promise<void>;
  /**
   * Holds in force at `now` (milliseconds); expired ones are left out. With `places`, reads only the keys of holds that could cover them, and
   * may leave out the others.
   */
  holds(now: number, places?: readonly Place[]): Promise<Hold[]>;
  /** The hold in force at `now` that covers a machine. Reads four keys, however many machines there are. */
  holdOn(place: Place, now: number): Promise<Hold | undefined>;
  setHold(hold: Hold): Promise<void>;
  /** Returns false if there was no such hold. */
  dropHold(scope: HoldScope, name: string): Promise<boolean>;
  /** The hold on the machine's Node as it was last seen, for use while the cluster is unreachable. Releasing the machine deletes it. */
  nodeHold(machine: string): Promise<NodeHold | undefined>;
  /** Replaces all Node holds by those that are seen now. */
  keepNodeHolds(holds: ReadonlyMap<string, NodeHold>): Promise<void>;
  dropNodeHold(machine: string): Promise<void>;
  /**
   * Records that the release with this id begins now, until `releaseStored`. Returns the time of its first start if this is a repetition: its worker
   * may have died after the release took effect and before its event was stored.
   */
  releaseBegins(id: string, now: number): Promise<string | undefined>;
  releaseStored(id: string): Promise<void>;
  /** Removes the records of releases that began before this time and whose event was never stored. */
  forgetReleases(before: number): Promise<void>;
  /** The trust that an operator has set. It overrides the configuration. */
  trust(scope: "machine" | "pool", name: string): Promise<Trust | undefined>;
  setTrust(scope: "machine" | "pool", name: string, trust: Trust, by: string): Promise<void>;
  /** The attestation that the machine is off, if one is valid at `now` (milliseconds). */
  attestation(machine: string, now: number): Promise<Attestation | undefined>;
  setAttestation(machine: string, attestation: Attestation | undefined): Promise<void>;
  /** The last drill that the machine has passed. */
  drill(machine: string): Promise<Drill | undefined>;
  setDrill(machine: string, drill: Drill): Promise<void>;
}

/** Holds with the scope `all` are stored together under this key, so that a check of one machine finds them. */
export const holdsOnAllKey = "holds-on-all";
/** The key of the fingerprint that a machine's BMC showed on first use. */
export const pinKey = (machine: string): string => `pin.${encodeToken(machine)}`;
const drillKey = (machine: string) => `drill.${encodeToken(machine)}`;
const nodeHolds = "node-hold.";
const nodeHoldKey = (machine: string) => `${nodeHolds}${encodeToken(machine)}`;
const trustKey = (scope: string, name: string) => `trust.${scope}.${encodeToken(name)}`;

/** What is set for one machine, from the records of the fleet picture. Its own trust comes before that of its pool. */
export function settingsOf(
  { name, pool }: { readonly name: string; readonly pool: string },
  records: ReadonlyMap<string, { readonly value: unknown }>,
) {
  const trust = records.get(trustKey("machine", name)) ?? records.get(trustKey("pool", pool));
  return {
    drill: records.get(drillKey(name))?.value as Drill | undefined,
    nodeHold: records.get(nodeHoldKey(name))?.value as NodeHold | undefined,
    trust: (trust?.value as { trust: Trust } | undefined)?.trust,
  };
}

/** A setting with the end that `endOf` gives it, or nothing if it is over at `now`. Without a clock, only its date counts. */
function inForce<Setting extends { readonly until?: string }>(
  stored: Timed<Setting>,
  endOf: typeof restrictionEnd,
  now: number,
  clock?: Clock,
): Setting[] {
  if (stored.until === undefined) return [stored];
  const { timer, ...setting } = stored;
  const date = Date.parse(stored.until);
  const end = clock ? endOf(date, timer, clock) : date;
  return end > now ? [{ ...setting, until: end === date ? stored.until : new Date(end).toISOString() } as Setting] : [];
}

const holdsInForce = (holds: readonly Hold[], now: number, clock?: Clock): Hold[] =>
  holds.flatMap((hold) => inForce(hold, restrictionEnd, now, clock));

/** The settings in a store. With a `clock`, a jump of the wall clock shortens no hold and extends no attestation. */
export function createSettings(store: EventStore, clock?: Clock): Settings {
  const records = createRecords<unknown>(store.kv, "settings");
  const holdKey = (scope: HoldScope, name: string) => `hold.${scope}.${encodeToken(name)}`;
  const keysOf = ({ name, pool, rack }: Place) => [
    holdKey("machine", name),
    holdKey("pool", pool),
    ...(rack === undefined ? [] : [holdKey("rack", rack)]),
  ];
  const holdsAt = async (keys: readonly string[]) =>
    (await Promise.all(keys.map((key) => records.get(key)))).flatMap((record) => (record ? [record.value as Hold] : []));
  const timed = <Setting extends { readonly until?: string }>(setting: Setting): Timed<Setting> =>
    clock && setting.until !== undefined ? { ...setting, timer: startTimer(clock, Date.parse(setting.until) - clock.now()) } : setting;
  /** Earlier versions stored each hold on everything under its own key. */
  const olderOnAll = async () => (await records.all()).filter(({ key }) => key.startsWith("hold.all."));
  const onAll = async (): Promise<readonly Hold[]> =>
    ((await records.get(holdsOnAllKey))?.value as Hold[] | undefined) ?? (await olderOnAll()).map(({ value }) => value as Hold);
  const migrateHolds = async () => {
    if (await records.get(holdsOnAllKey)) return;
    const older = await olderOnAll();
    await records.change(holdsOnAllKey, (now) => (now === undefined ? older.map(({ value }) => value) : undefined));
    for (const { key } of older) await records.change(key, () => null);
  };
  const changeOnAll = async (change: (now: readonly Hold[]) => readonly Hold[]) => {
    await migrateHolds();
    await records.change(holdsOnAllKey, (now) => change(now as readonly Hold[]));
  };
  const attestedKey = (machine: string) => `attested.${encodeToken(machine)}`;
  const releases = "release.";
  const releaseKey = (id: string) => `${releases}${encodeToken(id)}`;
  return {
    migrateHolds,
    freeze: async () => (await records.get("freeze"))?.value as Awaited<ReturnType<Settings["freeze"]>>,
    async setFreeze(freeze) {
      await records.change("freeze", () => freeze ?? null);
    },
    async holds(now, places) {
      const onEverything = await onAll();
      const others = places
        ? await holdsAt([...new Set(places.flatMap(keysOf))])
        : (await records.all())
            .filter(({ key }) => key.startsWith("hold.") && !key.startsWith("hold.all."))
            .map(({ value }) => value as Hold);
      return holdsInForce([...onEverything, ...others], now, clock);
    },
    async holdOn(place, now) {
      const [onEverything, found] = await Promise.all([onAll(), holdsAt(keysOf(place))]);
      return holdsInForce([...found, ...onEverything], now, clock)[0];
    },
    async setHold(hold) {
      if (hold.scope === "all") return changeOnAll((now) => [...now.filter(({ name }) => name !== hold.name), timed(hold)]);
      await records.change(holdKey(hold.scope, hold.name), () => timed(hold));
    },
    async dropHold(scope, name) {
      if (scope === "all") {
        const there = (await onAll()).some((hold) => hold.name === name);
        await changeOnAll((now) => now.filter((hold) => hold.name !== name));
        return there;
      }
      const there = await records.get(holdKey(scope, name));
      await records.change(holdKey(scope, name), () => null);
      return there !== undefined;
    },
    nodeHold: async (machine) => (await records.get(nodeHoldKey(machine)))?.value as NodeHold | undefined,
    async keepNodeHolds(holds) {
      const wanted = new Map([...holds].map(([machine, hold]) => [nodeHoldKey(machine), hold]));
      const known = new Map((await records.all()).filter(({ key }) => key.startsWith(nodeHolds)).map(({ key, value }) => [key, value]));
      for (const key of known.keys()) if (!wanted.has(key)) await records.change(key, () => null);
      for (const [key, hold] of wanted) {
        if (!isSameJson(known.get(key) ?? null, hold)) await records.change(key, () => hold);
      }
    },
    async dropNodeHold(machine) {
      await records.change(nodeHoldKey(machine), () => null);
    },
    async releaseBegins(id, now) {
      const began = (await records.get(releaseKey(id)))?.value as string | undefined;
      if (began === undefined) await records.change(releaseKey(id), () => new Date(now).toISOString());
      return began;
    },
    async releaseStored(id) {
      await records.change(releaseKey(id), () => null);
    },
    async forgetReleases(before) {
      const old = (await records.all()).filter(({ key, value }) => key.startsWith(releases) && Date.parse(value as string) < before);
      for (const { key } of old) await records.change(key, () => null);
    },
    trust: async (scope, name) => ((await records.get(trustKey(scope, name)))?.value as { trust: Trust } | undefined)?.trust,
    async setTrust(scope, name, trust, by) {
      await records.change(trustKey(scope, name), () => ({ trust, by }));
    },
    async attestation(machine, now) {
      const found = (await records.get(attestedKey(machine)))?.value as Attestation | undefined;
      return found && inForce(found, permissionEnd, now, clock)[0];
    },
    async setAttestation(machine, attestation) {
      await records.change(attestedKey(machine), () => (attestation ? timed(attestation) : null));
    },
    drill: async (machine) => (await records.get(drillKey(machine)))?.value as Drill | undefined,
    async setDrill(machine, drill) {
      await records.change(drillKey(machine), () => drill);
    },
  };
}

/** What people have set that is in force until it expires or is released. */
export interface ActiveSettings {
  readonly freeze: Awaited<ReturnType<Settings["freeze"]>>;
  readonly holds: readonly Hold[];
  /** Machines that a person attests are off. */
  readonly attested: ReadonlySet<string>;
}

/** What is in force at `now` (milliseconds), according to records that were already read. */
export function activeSettings(records: ReadonlyMap<string, { readonly value: unknown }>, now: number, clock?: Clock): ActiveSettings {
  const onAll = (records.get(holdsOnAllKey)?.value ?? []) as readonly Hold[];
  const holds = [...onAll];
  const attested = new Set<string>();
  for (const [key, { value }] of records) {
    if (key.startsWith("hold.")) holds.push(value as Hold);
    else if (key.startsWith("attested.") && inForce(value as Attestation, permissionEnd, now, clock).length > 0)
      attested.add(decodeToken(key.slice("attested.".length)));
  }
  return { freeze: records.get("freeze")?.value as ActiveSettings["freeze"], holds: holdsInForce(holds, now, clock), attested };
}

/** Voids a machine's drill, with all that it proved. `pin` replaces the certificate that was trusted on first use. */
export async function replaceBoard({ kv }: Pick<EventStore, "kv">, machine: string, pin: string | undefined): Promise<void> {
  await createRecords<Drill>(kv, "settings").change(drillKey(machine), (drill) => {
    if (!drill) return undefined;
    const { at, bootMs, gpus, hardware, offMs, run } = drill;
    return { at, run, offMs, bootMs, gpus, hardware, voided: true };
  });
  if (pin !== undefined) await createRecords<string>(kv, "settings").change(pinKey(machine), () => pin);
}
