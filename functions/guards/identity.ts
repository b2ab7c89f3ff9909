import type { NodeView } from "#adapters/cluster/port.ts";
import type { Inventory, Machine } from "#adapters/inventory/port.ts";
import type { BmcIdentity, Powers } from "#adapters/power/port.ts";
import {
  type ActIntent,
  type ActVerb,
  DeviceError,
  type Guard,
  isPlaceholderSerial,
  isPlaceholderUuid,
  sameSerial,
  sameUuid,
  switchesOff,
  UnsupportedError,
  uuidByteOrders,
} from "#events";
import { disrupts, isHardOrder, isNonDisruptive, isShedding, revives } from "../rules/acts.ts";
import { isCutByOutlets } from "../rules/mains.ts";
import { wakesOnly } from "../rules/ways.ts";
import { type Answer, allow, ask, refuse } from "./verdict.ts";

/**
 * Compares the identities that the inventory, the BMC and the Node give. Answers `ask` if the BMC and the inventory agree, but nothing
 * links the Node to either.
 */
export function judgeIdentity(
  machine: Pick<Machine, "name" | "uuid" | "serial">,
  bmc: BmcIdentity,
  node: Pick<NodeView, "name" | "systemUUID"> | undefined,
): Answer {
  const { name, uuid, serial } = machine;
  if (bmc.configured !== undefined) return judgeNode(machine, node, `only the configuration ties ${bmc.configured} to it`);
  const bmcUuid = bmc.uuids.find(isUsable);
  const bmcSerial = bmc.serial !== undefined && !isPlaceholderSerial(bmc.serial) ? bmc.serial : undefined;
  if (uuid !== undefined && bmcUuid !== undefined && !bmc.uuids.some((item) => sameUuid(item, uuid))) {
    return refuse(`the BMC reports uuid ${bmcUuid}, but the inventory says ${name} has ${uuid}: this BMC belongs to another machine`);
  }
  if (serial !== undefined && bmcSerial !== undefined && !sameSerial(bmcSerial, serial)) {
    return refuse(`the BMC reports serial ${bmcSerial}, but the inventory says ${serial}: this BMC belongs to another machine`);
  }
  const byUuid = uuid !== undefined && bmcUuid !== undefined;
  const bySerial = serial !== undefined && bmcSerial !== undefined;
  if (!byUuid && !bySerial)
    return refuse(`the identity of ${name} cannot be proven: set its uuid or serial in the inventory, as the BMC reports it`);
  const two = `BMC and inventory agree by ${byUuid ? "uuid" : "serial"}`;
  if (!node) return allow(`${two}; there is no Node to compare`);
  if (isPlaceholderUuid(node.systemUUID)) return untied(node, name, `${two}, but the Node reports no usable uuid`);
  // If the inventory has no uuid, use the uuid that the BMC reports: the serial has already proven that the BMC belongs to the machine.
  const known = uuid === undefined ? bmc.uuids.filter(isUsable) : [uuid];
  if (known.length === 0) return untied(node, name, `${two}, but neither has a uuid to compare with the Node's ${node.systemUUID}`);
  if (!known.some((item) => sameUuid(node.systemUUID, item))) {
    return refuse(`Node ${node.name} reports uuid ${node.systemUUID}, but ${name} has ${known[0]}: the Node names are swapped`);
  }
  if (byUuid) return allow("BMC, Node and inventory agree by uuid");
  return allow(`${two}, Node and ${uuid === undefined ? "BMC" : "inventory"} by uuid`);
}

const isUsable = (uuid: string) => !isPlaceholderUuid(uuid);

const untied = (node: Pick<NodeView, "name">, machine: string, why: string): Answer =>
  ask(`Node ${node.name} cannot be matched to ${machine}: ${why}`);

/** A source that can identify a machine. */
export type Witness = "inventory" | "BMC" | "Node";

/** The sources that identify the same machine: at least two of them, or none if no two agree. */
export function witnessesThatAgree(
  { uuid, serial }: Pick<Machine, "uuid" | "serial">,
  bmc: BmcIdentity | undefined,
  node: Pick<NodeView, "systemUUID"> | undefined,
): Witness[] {
  const sameAs = (known: string | undefined, told: readonly (string | undefined)[], same: typeof sameUuid) =>
    told.some((one) => known !== undefined && one !== undefined && same(one, known));
  const bySerial = sameAs(serial, [bmc?.serial], sameSerial);
  const withBmc = bySerial || sameAs(uuid, bmc?.uuids ?? [], sameUuid);
  const withNode = sameAs(uuid, [node?.systemUUID], sameUuid);
  const bmcWithNode = sameAs(node?.systemUUID, bmc?.uuids ?? [], sameUuid);
  const agrees = { inventory: withBmc || withNode, BMC: withBmc || bmcWithNode, Node: withNode || bmcWithNode };
  return (["inventory", "BMC", "Node"] as const).filter((witness) => agrees[witness]);
}

/**
 * Acts that do not use the BMC, and so must not wait for a BMC that is silent or missing. The API that they use checks the machine's
 * identity itself.
 */
const besideBmc: readonly ActVerb[] = ["cordon", "configure", "bootstrap", "upgrade", "os-reboot"];

/** More such acts, for a machine whose outlets show that it is off. */
const besideBmcWithOutlets: readonly ActVerb[] = ["os-shutdown", "taint-out-of-service"];

/**
 * Acts that take down whichever machine the BMC is wired to. If the BMC cannot identify that machine, a drill must have confirmed the
 * wiring.
 */
const buttons: readonly ActVerb[] = ["power-off", "force-off", "reset"];

/** Whether the act leaves the BMC alone, which may have no mains or be the reason for the act. */
function needsNoBmc(machine: Machine, { observed, verb }: ActIntent): boolean {
  if (isCutByOutlets(machine)) return !["os-reset", "etcd-remove-member", "boot-once"].includes(verb);
  return machine.mains !== undefined && (verb.startsWith("mains-") || (switchesOff(verb) && observed.is === "done"));
}

/**
 * The identity that the BMC reports. `undefined` if the BMC does not answer and need not: the act does not use the BMC, or a person has
 * attested that the machine is off.
 */
async function bmcIdentity(
  power: Powers,
  intent: ActIntent,
  hasOutlets: boolean,
  attested: (machine: string) => Promise<boolean>,
): Promise<BmcIdentity | undefined> {
  try {
    return await power.of(intent.machine).identity();
  } catch (error) {
    const silent = error instanceof DeviceError || error instanceof UnsupportedError;
    if (silent && hasOutlets && besideBmcWithOutlets.includes(intent.verb)) return undefined;
    // A plan has not revived the BMC, so it cannot ask it.
    if (silent && intent.planned && revives(intent)) return undefined;
    // A wake asks about `power-on` before it has given the BMC its mains back.
    if (silent && hasOutlets && intent.verb === "power-on" && (await power.of(intent.machine).state()).state === "off") return undefined;
    if (silent && isShedding(intent) && intent.verb === "os-shutdown") return undefined;
    if (silent && (besideBmc.includes(intent.verb) || isNonDisruptive(intent) || (await attested(intent.machine)))) return undefined;
    throw error;
  }
}

/**
 * Checks the identity without a BMC: the Node must still belong to this machine.
 *
 * @param without why there is no identity from a BMC
 */
export function judgeNode(
  { name, uuid }: Pick<Machine, "name" | "uuid">,
  node: Pick<NodeView, "name" | "systemUUID"> | undefined,
  without = "no BMC answers",
): Answer {
  if (!node) return allow(`there is no Node to compare, and ${without}`);
  if (uuid === undefined) return untied(node, name, `${without}, and the inventory has no uuid`);
  if (isPlaceholderUuid(node.systemUUID)) return untied(node, name, `${without}, and the Node reports no usable uuid`);
  if (!sameUuid(node.systemUUID, uuid))
    return refuse(`Node ${node.name} reports uuid ${node.systemUUID}, but ${name} has ${uuid}: the Node names are swapped`);
  return allow(`Node and inventory agree by uuid; ${without}`);
}

/**
 * The uuid that the BMC reports, the Node's systemUUID and the uuid in the inventory must agree. If the Node cannot be matched to the
 * machine, a person decides.
 */
export function identityGuard(options: {
  inventory: Inventory;
  power: Powers;
  node: (machine: string) => Promise<NodeView | undefined>;
  /** Whether a person has attested that the machine is off. */
  attested: (machine: string) => Promise<boolean>;
  /** Why the machine has no valid drill; `undefined` if it has one. */
  undrilled: (machine: string) => Promise<string | undefined>;
  /** The identity that the machine's BMC reported when it last answered. */
  lastReported: (machine: string) => Promise<BmcIdentity | undefined>;
}): Guard {
  /** Outlets are used when the BMC is silent. If the inventory has only a serial, that BMC's last answer ties the Node to it. */
  const withoutBmc = async (machine: Machine, node: NodeView | undefined): Promise<Answer> => {
    const last = node && machine.mains && machine.uuid === undefined ? await options.lastReported(machine.name) : undefined;
    const then = last && judgeIdentity(machine, last, node);
    return then?.says === "allow" ? allow(`${then.reason}, by the last answer of the BMC`) : judgeNode(machine, node);
  };
  return {
    name: "identity",
    async check(intent) {
      const machine = options.inventory.machine(intent.machine);
      const twin = twinsIn(options.inventory.machines()).get(machine.name);
      if (twin !== undefined) return refuse(`${twin} has the same uuid in the inventory, so the two machines cannot be told apart`);
      const bmc = needsNoBmc(machine, intent)
        ? undefined
        : await bmcIdentity(options.power, intent, machine.mains !== undefined, options.attested);
      // Powering on, and a power cut that a person requests, must work while the cluster is down. Then the BMC and the inventory are
      // enough.
      const node = await options.node(intent.machine).catch((error: unknown) => {
        if (!disrupts(intent) || isHardOrder(intent)) return undefined;
        throw error;
      });
      // No kubelet has reported to the restored Node of a sleeper yet, so there is nothing to compare.
      const isBlank = node?.bootID === "" && node.systemUUID === "";
      const reported = isBlank ? undefined : node;
      const answer = settled(bmc ? judgeIdentity(machine, bmc, reported) : await withoutBmc(machine, reported), intent);
      const isBlind = bmc?.configured !== undefined && !wakesOnly(machine) && buttons.includes(intent.verb) && disrupts(intent);
      const undrilled = isBlind && answer.says !== "refuse" ? await options.undrilled(machine.name) : undefined;
      if (undrilled === undefined) return answer;
      const doubt = `its BMC cannot tell whether ${bmc?.configured} is ${machine.name}, and ${undrilled}`;
      return ask(answer.says === "ask" ? `${answer.reason}. Also, ${doubt}` : doubt);
    },
  };
}

/** Cached, because an inventory never changes and every act needs the result. */
const knownTwins = new WeakMap<readonly Machine[], ReadonlyMap<string, string>>();

/** Machines that share their uuid with another machine, in any byte order, each with the name of that other machine. */
function twinsIn(machines: readonly Machine[]): ReadonlyMap<string, string> {
  const known = knownTwins.get(machines);
  if (known) return known;
  const twins = new Map<string, string>();
  const owners = new Map<string, string>();
  for (const { name, uuid } of machines) {
    if (uuid === undefined || isPlaceholderUuid(uuid)) continue;
    const orders = uuidByteOrders(uuid);
    const twin = orders.map((order) => owners.get(order)).find((owner) => owner !== undefined);
    if (twin !== undefined) twins.set(name, twin).set(twin, name);
    for (const order of orders) owners.set(order, name);
  }
  knownTwins.set(machines, twins);
  return twins;
}

/** Acts that do not interrupt the machine, such as powering it on, do not need the Node to be identified. */
const settled = (answer: Answer, intent: ActIntent): Answer => (answer.says === "ask" && !disrupts(intent) ? allow(answer.reason) : answer);
