import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { BmcIdentity } from "#adapters/power/port.ts";
import { compareIdentity, isPlaceholderUuid, sameSerial, sameUuid, serialsIn, uuidByteOrders, uuidChecksum } from "#events";
import { type AnswerOrQuestion, allow, ask, refuse } from "./verdict.ts";

/**
 * Compares the identities that the inventory, the BMC and the Node give. Answers `ask` if the BMC and the inventory agree, but nothing
 * links the Node to either.
 */
export function judgeIdentity(
  machine: Pick<Machine, "name" | "uuid" | "serial">,
  bmc: BmcIdentity,
  node: Pick<NodeView, "name" | "systemUUID"> | undefined,
): AnswerOrQuestion {
  const { name, uuid, serial } = machine;
  if (bmc.configured !== undefined) return judgeNode(machine, node, `only the configuration ties ${bmc.configured} to it`);
  const bmcUuid = bmc.uuids.find(isUsable);
  const serials = serialsIn(bmc);
  const [bmcSerial] = serials;
  const meaning = (): string =>
    replacedBoard(machine, bmc, node)
      ? "the BMC and the Node agree, so the mainboard may have been replaced"
      : "this BMC belongs to another machine";
  if (uuid !== undefined && bmcUuid !== undefined && !bmc.uuids.some((item) => sameUuid(item, uuid))) {
    return refuse(`the BMC reports uuid ${bmcUuid}, but the inventory says ${name} has ${uuid}: ${meaning()}`);
  }
  if (
    serial !== undefined &&
    bmcSerial !== undefined &&
    ![...serials, ...(bmc.sharedSerials ?? [])].some((one) => sameSerial(one, serial))
  ) {
    return refuse(`the BMC reports serial ${bmcSerial}, but the inventory says ${serial}: ${meaning()}`);
  }
  const byUuid = uuid !== undefined && bmcUuid !== undefined;
  const bySerial = serial !== undefined && serials.some((one) => sameSerial(one, serial));
  if (!byUuid && !bySerial)
    return refuse(`the identity of ${name} cannot be verified: set its uuid or serial in the inventory, as the BMC reports it`, "unproven");
  const agreement = `BMC and inventory agree by ${byUuid ? "uuid" : "serial"}`;
  if (!node) return allow(`${agreement}; there is no Node to compare`);
  if (isPlaceholderUuid(node.systemUUID)) return untied(node, name, `${agreement}, but the Node reports no usable uuid`);
  // If the inventory has no uuid, use the uuid that the BMC reports: the serial has already proven that the BMC belongs to the machine.
  const known = uuid === undefined ? bmc.uuids.filter(isUsable) : [uuid];
  if (known.length === 0) return untied(node, name, `${agreement}, but neither has a uuid to compare with the Node's ${node.systemUUID}`);
  if (!known.some((item) => sameUuid(node.systemUUID, item))) {
    return refuse(
      `Node ${node.name} reports uuid ${node.systemUUID}, but ${name} has ${known[0]}: the Node names are swapped, or its mainboard was replaced`,
    );
  }
  if (byUuid) return allow("BMC, Node and inventory agree by uuid");
  return allow(`${agreement}, Node and ${uuid === undefined ? "BMC" : "inventory"} by uuid`);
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
): AnswerOrQuestion {
  if (!node) return allow(`there is no Node to compare, and ${without}`);
  if (uuid === undefined) return untied(node, name, `${without}, and the inventory has no uuid`);
  if (isPlaceholderUuid(node.systemUUID)) return untied(node, name, `${without}, and the Node reports no usable uuid`);
  if (!sameUuid(node.systemUUID, uuid))
    return refuse(
      `Node ${node.name} reports uuid ${node.systemUUID}, but ${name} has ${uuid}: the Node names are swapped, or its mainboard was replaced`,
    );
  return allow(`Node and inventory agree by uuid; ${without}`);
}

/** The identity on which the BMC and the Node agree, if the inventory has another. */
export function replacedBoard(
  machine: Pick<Machine, "uuid" | "serial">,
  bmc: BmcIdentity,
  node: Pick<NodeView, "systemUUID"> | undefined,
): { readonly uuid: string; readonly serial: string | undefined } | undefined {
  const uuid = node?.systemUUID;
  if (uuid === undefined || !isUsable(uuid) || !bmc.uuids.some((one) => sameUuid(one, uuid))) return undefined;
  const serials = serialsIn(bmc);
  const { differs } = compareIdentity(machine, { uuid, otherSerials: serials });
  return differs === undefined ? undefined : { uuid, serial: serials[0] };
}

const isUsable = (uuid: string) => !isPlaceholderUuid(uuid);

const untied = (node: Pick<NodeView, "name">, machine: string, why: string): AnswerOrQuestion =>
  ask(`Node ${node.name} cannot be matched to ${machine}: ${why}`);

/** Every serial that a BMC reports, if the BMC belongs to this machine; otherwise none. */
export function vouchedSerials(machine: Pick<Machine, "name" | "uuid" | "serial">, bmc: BmcIdentity): readonly string[] {
  const serials = [...serialsIn(bmc), ...(bmc.sharedSerials ?? [])];
  const { differs } = compareIdentity({ serial: machine.serial }, { otherSerials: serials });
  return differs === undefined && judgeIdentity(machine, bmc, undefined).says === "allow" ? serials : [];
}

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
  const bySerial = sameAs(serial, bmc ? serialsIn(bmc) : [], sameSerial);
  const withBmc = bySerial || sameAs(uuid, bmc?.uuids ?? [], sameUuid);
  const withNode = sameAs(uuid, [node?.systemUUID], sameUuid);
  const bmcWithNode = sameAs(node?.systemUUID, bmc?.uuids ?? [], sameUuid);
  const agrees = { inventory: withBmc || withNode, BMC: withBmc || bmcWithNode, Node: withNode || bmcWithNode };
  return (["inventory", "BMC", "Node"] as const).filter((witness) => agrees[witness]);
}

/** The results of `twinsIn`, cached because an inventory never changes and every action needs them. */
const knownTwins = new WeakMap<object, ReadonlyMap<string, string>>();

/** Machines that share their uuid with another machine, in any byte order, each with the name of that other machine. */
export function twinsIn(machines: readonly Pick<Machine, "name" | "uuid">[]): ReadonlyMap<string, string> {
  const known = knownTwins.get(machines);
  if (known) return known;
  const identified = machines.flatMap(({ name, uuid }) => (uuid === undefined ? [] : [{ name, uuid }]));
  // Writing out the byte orders of 10,000 uuids takes a tenth of a second, so only those with the same checksum are compared.
  const suspects = [...Map.groupBy(identified, ({ uuid }) => uuidChecksum(uuid)).values()].filter(({ length }) => length > 1).flat();
  const twins = new Map<string, string>();
  const owners = new Map<string, string>();
  for (const { name, uuid } of suspects) {
    if (isPlaceholderUuid(uuid)) continue;
    const orders = uuidByteOrders(uuid);
    const twin = orders.map((order) => owners.get(order)).find((owner) => owner !== undefined);
    if (twin !== undefined) twins.set(name, twin).set(twin, name);
    for (const order of orders) owners.set(order, name);
  }
  knownTwins.set(machines, twins);
  return twins;
}
