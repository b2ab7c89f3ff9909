import type { InitMachine, SkippedDevice } from "#adapters/cli/mod.ts";
import { compareIdentity, LightsoutError, present, publicFactory } from "#events";
import { writtenMachine } from "../../../schema/machine.ts";
import type { MachineConfig } from "../../../schema/schema.ts";
import { isIdentified } from "../bmc.ts";
import { machinesIn } from "../device.ts";
import type { MachineEdit } from "../edit.ts";
import type { Draft } from "../file.ts";
import { type Keys, Noted, untilInit } from "../insert.ts";
import { findMachine } from "../match.ts";
import { createLookup, createUnshared, type Held } from "../signs.ts";
import type { Seen } from "./nodes.ts";
import { choosePools, slug, takeName } from "./pools.ts";
import { beyond, commonTo, declaredIn, inheritedIn, keysFor, mapAt, type Traits, unknownTo, unwritten } from "./traits.ts";

export interface Entered {
  readonly machines: readonly InitMachine[];
  readonly left: readonly SkippedDevice[];
  /** Every value that a Node or the file has for a machine, by its name. */
  readonly held: readonly Held[];
}

/** A Node with its name in the file, and with the machine that the file has for it already. */
interface Placed {
  readonly seen: Seen;
  readonly name: string;
  readonly machine: MachineConfig | undefined;
}

const defaultPool = "default";

type Extensions = ReadonlyMap<string, readonly string[]>;

/**
 * Adds the Nodes that the draft lacks, and the values that its machines lack. What machines share is written once.
 *
 * @param settings further keys for the top of the file
 */
export function enterNodes(draft: Draft, nodes: readonly Seen[], settings: Keys & { readonly talos?: Keys }): Entered {
  const { left, placed: all } = place(machinesIn(draft), nodes);
  const held = [
    ...all.map(({ name, seen }) => ({ owner: name, signs: seen })),
    ...machinesIn(draft).map((machine) => ({ owner: machine.name, signs: { ...machine, disk: machine.talos?.disk } })),
  ];
  const unshared = createUnshared(held);
  const placed = all.map((one) => ({ ...one, seen: withNotes(unshared(one.name, one.seen), one.seen) }));
  const extensions = new Map(nodes.flatMap(({ extensions: names, traits }) => (names ? [[traits.image ?? "", names] as const] : [])));

  const forAll = sharedByAll(placed, machinesIn(draft));
  const { kubernetes, registry, version, ...defaults } = forAll;
  const awaiting = draft.awaitingPool();
  const unpooled = new Set(placed.filter(({ machine, name, seen }) => !machine || (seen.isRead && awaiting.has(name))));
  const added = addToPools(draft, placed, unpooled, forAll, extensions);
  const completed = placed
    .filter((one) => !unpooled.has(one))
    .flatMap(({ machine, seen }) => (machine ? { name: machine.name, comment: "", keys: lacking(machine, seen, forAll) } : []));
  const sections = {
    talos: { ...settings.talos, ...present({ version, kubernetes, registry }) },
    defaults: keysFor(defaults, extensions),
    pools: added.pools,
  };
  const { talos: _, ...others } = settings;
  const filled = Object.entries(sections).filter(([, keys]) => Object.keys(keys).length > 0);
  const entries = [...completed.filter(({ keys }) => Object.keys(keys).length > 0), ...added.entries];
  draft.insert({ ...others, ...Object.fromEntries(filled) }, entries);

  const after = new Map(machinesIn(draft).map((machine) => [machine.name, machine]));
  return { machines: placed.map((one) => told(one, after.get(one.name))), left, held };
}

/** Finds each Node's machine by its name, or else by its identity, as a BMC's is found. */
function place(machines: readonly MachineConfig[], nodes: readonly Seen[]): { placed: Placed[]; left: SkippedDevice[] } {
  const byNode = new Map(machines.map((machine) => [machine.node, machine]));
  const inCluster = new Set(nodes.map(({ node }) => node));
  const lookUp = createLookup(machines.filter(({ node }) => !inCluster.has(node)));
  const unshared = createUnshared(nodes.map((seen) => ({ owner: seen, signs: seen })));
  const taken = new Set([...machines.map(({ name }) => name), ...inCluster]);
  const names = new Set(machines.map(({ name }) => name));
  const found = new Set<MachineConfig>();
  const [placed, left]: [Placed[], SkippedDevice[]] = [[], []];
  for (const seen of nodes) {
    try {
      const machine = byNode.get(seen.node) ?? findRenamed(lookUp, unshared(seen, seen));
      const why = machine && contradiction(machine, seen, found);
      if (why) throw new LightsoutError("LO_CONFIG", `The Node ${seen.node} ${why}`, { hint: `Correct ${machine.name} in the file` });
      if (machine) found.add(machine);
      const isFree = !names.has(seen.node) && writtenMachine.shape.name.safeParse(seen.node).success;
      const name = machine?.name ?? (isFree ? seen.node : takeName([slug(seen.node.split(".")[0] ?? "", 56)], taken));
      placed.push({ seen, machine, name });
    } catch (error) {
      if (!(error instanceof LightsoutError)) throw error;
      left.push({ address: seen.address ?? seen.node, kind: "kubernetes", error: error.message, todo: error.hint ?? "" });
    }
  }
  return { placed, left };
}

function findRenamed(lookUp: (signs: Seen) => readonly MachineConfig[], seen: Seen): MachineConfig | undefined {
  const near = lookUp(seen);
  const reported = { ...seen, address: `The Node ${seen.node}`, isOneOfSeveral: true, isBmcOf: () => false };
  // An address passes from a machine that is gone to the next one, so it counts only where the file has nothing better.
  return findMachine(near, reported) ?? near.find((machine) => !isIdentified(machine) && machine.address === seen.address);
}

function contradiction(machine: MachineConfig, seen: Seen, found: ReadonlySet<MachineConfig>): string | undefined {
  // Talos and a BMC may report different serials of one machine.
  const { differs } = compareIdentity(machine, machine.uuid && seen.uuid ? { uuid: seen.uuid } : seen);
  if (differs !== undefined) return `matches ${machine.name}, but reports ${differs}`;
  if (found.has(machine)) return `matches ${machine.name}, which also matches another Node`;
  return [seen.node, machine.name].includes(machine.node) ? undefined : `is ${machine.name}, which has node: ${machine.node}`;
}

function withNotes(own: Seen, all: Seen): Seen {
  const shared = [
    ...(["uuid", "serial", "address"] as const).filter((key) => own[key] !== all[key]),
    ...(own.macs.length < all.macs.length ? ["MAC address"] : []),
  ];
  const notes = [
    ...shared.map((what) => `another machine has the same ${what}, so it was omitted`),
    ...(own.isRead && !diskOf(own) ? ["the system disk has no unique serial or WWID: set talos.disk before a rebuild"] : []),
  ];
  return { ...own, notes: [...own.notes, ...notes] };
}

/** What is written for all machines. Nothing that the file declares already, or that would reach a machine which is no Node. */
function sharedByAll(placed: readonly Placed[], machines: readonly MachineConfig[]): Traits {
  if (placed.filter(({ machine }) => machine).length < machines.length) return {};
  const all = placed.map(({ seen }) => seen.traits);
  const { gpus: _, registry, role: __, ...common } = commonTo(all);
  const isOnly = machines.length === 0 && registry !== publicFactory && all.every((one) => one.registry === registry);
  const open = machines.reduce<Traits>((rest, { talos }) => unknownTo(rest, declaredIn(talos)), common);
  return beyond({ ...open, ...(isOnly && present({ registry })) }, unwritten);
}

const untilRead = new Noted(defaultPool, `${untilInit} --cluster can reach Talos on this machine and choose its pool`);

/** The entries of the machines that get a pool now, and the pools that the file lacks. */
function addToPools(
  draft: Draft,
  placed: readonly Placed[],
  unpooled: ReadonlySet<Placed>,
  forAll: Traits,
  extensions: Extensions,
): { pools: Keys; entries: MachineEdit[] } {
  if (unpooled.size === 0) return { pools: {}, entries: [] };
  const names = new Map([...unpooled].map(({ name, seen }) => [seen, name]));
  const { machines, settings } = draft.written();
  const written = new Map(machines.map((machine) => [machine.name, mapAt(machine, "talos")]));
  const listed = new Set(Object.keys(mapAt(settings, "pools")));
  const existing = new Set([...machinesIn(draft).map(({ pool }) => pool), ...listed, defaultPool]);
  const known = placed.flatMap((one) => (one.machine && !unpooled.has(one) ? { seen: one.seen, pool: one.machine.pool } : []));
  // Where others have answered, a silent worker is like none of them, and a pool of its own would stay for ever.
  const someAnswer = placed.some(({ seen }) => seen.isRead);
  const waits = ({ isRead, runsTalos, traits }: Seen): boolean => someAnswer && runsTalos && !isRead && traits.role === "worker";
  const fresh = Map.groupBy(names.keys(), waits);
  const chosen = [...choosePools(fresh.get(false) ?? [], known, new Set(existing)), [defaultPool, fresh.get(true) ?? []] as const];
  const pools = chosen.map(([pool, members]) => {
    const inherited = { ...unwritten, ...forAll, ...inheritedIn(settings, pool) };
    const shared = existing.has(pool) ? {} : beyond(commonTo(members.map(({ traits }) => traits)), inherited);
    const entries = members.map((seen) => {
      const name = names.get(seen) ?? seen.node;
      const { disk, extensions: list, installer } = written.get(name) ?? {};
      // These would contradict what a person has written meanwhile under other keys.
      const { image, ...traits } = beyond(seen.traits, { ...inherited, ...shared });
      const declared = (list ?? installer) === undefined ? { ...traits, ...present({ image }) } : traits;
      const { talos, ...own } = keysFor(declared, extensions, disk === undefined ? { disk: diskOf(seen) } : {});
      const node = name === seen.node ? undefined : seen.node;
      const keys = present({ pool: waits(seen) ? untilRead : pool, ...own, ...identityOf(seen), node, talos });
      return { name, comment: [seen.manufacturer, seen.model].filter(Boolean).join(" "), keys };
    });
    return { pool, keys: keysFor(shared, extensions), entries };
  });
  const order = new Map([...names.values()].map((name, index) => [name, index]));
  const added = pools.flatMap(({ keys, pool }) => (existing.has(pool) ? [] : [[pool, keys] as const]));
  // Once a file has `pools`, one that is not there is taken for a typo.
  const hasPools = listed.size > 0 || added.some(([, keys]) => Object.keys(keys).length > 0);
  const unlisted = listed.size > 0 ? [] : [...existing].filter((pool) => pool !== defaultPool).map((pool) => [pool, {}] as const);
  return {
    pools: hasPools ? Object.fromEntries([...unlisted, ...added]) : {},
    entries: pools.flatMap(({ entries }) => entries).toSorted((one, other) => (order.get(one.name) ?? 0) - (order.get(other.name) ?? 0)),
  };
}

const diskOf = ({ disk }: Seen): Keys | undefined =>
  disk?.serial ? { serial: disk.serial } : disk?.wwid ? { wwid: disk.wwid } : undefined;

const identityOf = ({ address, macs, serial, uuid }: Seen): Keys =>
  present({ address, uuid, serial, macs: macs.length > 0 ? macs : undefined });

/** The keys that a machine of the file neither has nor inherits. */
function lacking(machine: MachineConfig, seen: Seen, forAll: Traits = {}): Keys {
  const { gpus: _, role: __, ...system } = seen.traits;
  const undeclared = beyond(unknownTo(system, declaredIn(machine.talos)), { ...unwritten, ...forAll });
  const has: Keys = { ...machine, macs: machine.macs[0] };
  return {
    ...(machine.node !== seen.node && { node: seen.node }),
    ...Object.fromEntries(Object.entries(identityOf(seen)).filter(([key]) => has[key] === undefined)),
    ...keysFor(undeclared, new Map(), machine.talos?.disk ? {} : { disk: diskOf(seen) }),
  };
}

function told({ machine, name, seen }: Placed, after: MachineConfig | undefined): InitMachine {
  const { address = "", isRead, macs, manufacturer, model, node, serial, traits, uuid } = seen;
  const [missing = [], still = []] = [machine, after].map((one) => one && Object.keys(lacking(one, seen)));
  const notes = [
    ...seen.notes,
    ...(machine && still.length > 0 ? [`its keys are shared or left empty, so these were not added: ${still.join(", ")}`] : []),
    ...(machine && machine.role !== traits.role ? [`the Node ${node} has the role ${traits.role}, but the file says ${machine.role}`] : []),
  ];
  const completed = machine && missing.filter((key) => !still.includes(key));
  return {
    name,
    kind: isRead ? "talos" : "kubernetes",
    address,
    ...present({ completed, uuid, serial, manufacturer, model }),
    macs,
    notes,
  };
}
