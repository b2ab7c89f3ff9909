import type { InitMachine, SkippedDevice } from "#adapters/cli/mod.ts";
import { compareIdentity, LightsoutError, present, publicFactory } from "#events";
import { writtenMachine } from "../../schema/machine.ts";
import type { MachineConfig } from "../../schema/schema.ts";
import { isIdentified } from "../bmc.ts";
import { machinesIn } from "../device.ts";
import type { Entry } from "../edit.ts";
import type { Draft } from "../file.ts";
import type { Keys } from "../insert.ts";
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
  const added = addNew(draft, placed, forAll, extensions);
  const completed = placed.flatMap(({ machine, seen }) =>
    machine ? { name: machine.name, comment: "", keys: lacking(machine, seen, forAll) } : [],
  );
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
  if (differs !== undefined) return `would be ${machine.name}, but reports ${differs}`;
  if (found.has(machine)) return `would be ${machine.name}, which is another Node too`;
  return [seen.node, machine.name].includes(machine.node) ? undefined : `is ${machine.name}, which has node: ${machine.node}`;
}

function withNotes(own: Seen, all: Seen): Seen {
  const shared = [
    ...(["uuid", "serial", "address"] as const).filter((key) => own[key] !== all[key]),
    ...(own.macs.length < all.macs.length ? ["MAC address"] : []),
  ];
  const notes = [
    ...shared.map((what) => `another machine has the same ${what}, so it identifies nothing and is left out`),
    ...(own.isRead && !diskOf(own) ? ["no serial or WWID tells its system disk from others: write talos.disk before a rebuild"] : []),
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

function addNew(draft: Draft, placed: readonly Placed[], forAll: Traits, extensions: Extensions): { pools: Keys; entries: Entry[] } {
  const names = new Map(placed.flatMap(({ machine, name, seen }) => (machine ? [] : [[seen, name] as const])));
  if (names.size === 0) return { pools: {}, entries: [] };
  const { settings } = draft.written();
  const existing = new Set([...machinesIn(draft).map(({ pool }) => pool), ...Object.keys(mapAt(settings, "pools"))]);
  const known = placed.flatMap(({ machine, seen }) => (machine ? { seen, pool: machine.pool } : []));
  const pools = [...choosePools([...names.keys()], known, new Set(existing))].map(([pool, members]) => {
    const inherited = { ...unwritten, ...forAll, ...inheritedIn(settings, pool) };
    const shared = existing.has(pool) ? {} : beyond(commonTo(members.map(({ traits }) => traits)), inherited);
    const entries = members.map((seen) => {
      const name = names.get(seen) ?? seen.node;
      const { talos, ...own } = keysFor(beyond(seen.traits, { ...inherited, ...shared }), extensions, { disk: diskOf(seen) });
      const keys = present({ pool, ...own, ...identityOf(seen), node: name === seen.node ? undefined : seen.node, talos });
      return { name, comment: [seen.manufacturer, seen.model].filter(Boolean).join(" "), keys };
    });
    return { pool, keys: keysFor(shared, extensions), entries };
  });
  const order = new Map([...names.values()].map((name, index) => [name, index]));
  return {
    pools: Object.fromEntries(pools.flatMap(({ keys, pool }) => (Object.keys(keys).length > 0 ? [[pool, keys]] : []))),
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
    ...(machine && still.length > 0 ? [`its keys are shared or left empty, so it does not get: ${still.join(", ")}`] : []),
    ...(machine && machine.role !== traits.role ? [`the Node ${node} has the role ${traits.role}, and the file says ${machine.role}`] : []),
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
