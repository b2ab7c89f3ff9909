import { Failure } from "#adapters/cli/mod.ts";
import type { Board } from "#adapters/cli/replace-hooks.ts";
import type { MachineRow } from "#adapters/operator/port.ts";
import { compareIdentity, type Identity, isPlaceholderUuid, sameUuid } from "#events";
import type { Signs } from "../init/signs.ts";

interface Named extends Signs {
  readonly name: string;
}

export interface Facts {
  /** The machine and all others, as the inventory has them. */
  readonly machine: Named;
  readonly others: readonly Named[];
  /** The same, as the running Lightsout sees them. */
  readonly row: Seen;
  readonly fleet: readonly Seen[];
  /** Absent without a BMC. */
  readonly bmc: Signs | undefined;
  /** The MAC addresses that the user has given. */
  readonly macs: readonly string[] | undefined;
}

type Seen = Pick<MachineRow, "name" | "node" | "status" | "witnesses">;

/** The usable uuid of a witness, whose documented form is `uuid …[, serial …]`. */
function uuidOf(witness: string | undefined): string | undefined {
  const uuid = /^uuid ([^,]+)/.exec(witness ?? "")?.[1];
  return uuid === undefined || isPlaceholderUuid(uuid) ? undefined : uuid;
}

const isSame = (one: string | undefined, other: string | undefined): boolean => sameUuid(one ?? "", other ?? "");
const isOther = (one: string | undefined, other: string | undefined): boolean =>
  one !== undefined && other !== undefined && !sameUuid(one, other);
const hasSerial = (machine: Identity, { otherSerials, serial }: Identity): boolean =>
  compareIdentity(machine, { serial, otherSerials }).matches;
const isReporting = ({ status }: Seen): boolean => status.node === "ready" || status.node === "not-ready";

const notReplaced = (machine: string, why: string): Failure =>
  new Failure("failed", `This is not a new mainboard of ${machine}: ${why}. Nothing was changed`, {
    hint: "Names, cables or BMC addresses may be swapped. Correct them, or the machines' entries in the inventory",
  });

/** Decides the new inventory values. Throws if the hardware belongs to another machine, or if BMC and Node disagree. */
export function newIdentity(facts: Facts): { readonly board: Board; readonly notes: readonly string[] } {
  const { bmc, machine, row } = facts;
  if (row.status.node === "unknown") {
    throw new Failure("failed", `Kubernetes does not answer, so ${machine.name} cannot be compared with its Node`, {
      hint: "Try again when the cluster is back; lightsout doctor shows why it does not answer",
    });
  }
  const nodeUuid = uuidOf(row.witnesses.node);
  const found: Signs = { macs: [], ...bmc, uuid: bmc?.uuid ?? (isReporting(row) ? nodeUuid : undefined) };
  if ((found.uuid ?? found.serial) === undefined) {
    throw new Failure("failed", `Neither a BMC nor a running Node reports a uuid or serial for ${machine.name}`, {
      hint: "Boot the machine, wait until its Node is Ready, and try again",
    });
  }
  refuseSwapByUuid(facts, found.uuid);
  if (bmc && bmc.uuid === undefined && isSame(found.uuid, machine.uuid) && compareIdentity(machine, bmc).differs !== undefined)
    throw notReplaced(machine.name, `its BMC reports serial ${bmc.serial}, but Node ${row.node} still runs on the old board`);
  const own = withoutShared(facts, found);
  // A value that the hardware does not report is kept only if the board is the same.
  const isSameBoard = compareIdentity(machine, own).differs === undefined;
  const uuid = isSame(machine.uuid, own.uuid) ? machine.uuid : (own.uuid ?? (isSameBoard ? machine.uuid : undefined));
  const serial = hasSerial(machine, own) ? machine.serial : (own.serial ?? (isSameBoard ? machine.serial : undefined));
  const keepsMacs =
    own.macs.length === 0 || (isSameBoard && machine.macs.length > 0 && own.macs.every((mac) => machine.macs.includes(mac)));
  const notes: string[] = [];
  if (!facts.macs && own.macs.length === 0 && machine.macs.length > 0)
    notes.push("No BMC lists its MAC addresses. If they have changed, give them with --macs");
  if (!facts.macs && !keepsMacs)
    notes.push("Some BMCs do not list add-in network cards. If one is missing, give all addresses with --macs");
  if (row.status.node !== "absent" && !isSame(nodeUuid, uuid))
    notes.push(`Node ${row.node} does not confirm this identity. Compare the serial with the label on the machine`);
  return { board: { uuid, serial, macs: facts.macs ?? (keepsMacs ? machine.macs : own.macs) }, notes };
}

function refuseSwapByUuid({ fleet, machine, others, row }: Facts, uuid: string | undefined): void {
  const { name } = machine;
  const owner = others.find((other) => isSame(other.uuid, uuid));
  if (owner) throw notReplaced(name, `the inventory assigns uuid ${uuid} to ${owner.name}`);
  for (const other of fleet.filter((one) => one.name !== name)) {
    const reported = [other.witnesses.node, other.witnesses.bmc].map(uuidOf);
    if (reported.some((one) => isSame(one, uuid))) throw notReplaced(name, `${other.name} reports uuid ${uuid} too`);
    if (reported.some((one) => isSame(one, machine.uuid)))
      throw notReplaced(name, `${other.name} now reports its old uuid ${machine.uuid}`);
  }
  const nodeUuid = uuidOf(row.witnesses.node);
  // Until the machine has booted, its silent Node has the old board's uuid.
  if (isOther(nodeUuid, uuid) && (isReporting(row) || isOther(nodeUuid, machine.uuid)))
    throw notReplaced(name, `its BMC reports uuid ${uuid}, but Node ${row.node} reports ${nodeUuid}`);
}

/** The nodes of one chassis may share a serial or a MAC address. Only different uuids tell that from a swap. */
function withoutShared({ machine, others }: Facts, found: Signs): Signs {
  const bySerial = others.filter((other) => hasSerial(other, found));
  const byMac = others.filter(({ macs }) => macs.some((mac) => found.macs.includes(mac)));
  const owner = [...bySerial, ...byMac].find((other) => !isOther(other.uuid, found.uuid));
  const takesSerial = machine.serial !== undefined && !hasSerial(machine, found);
  const swapped = owner ?? (takesSerial ? bySerial[0] : undefined);
  if (swapped) {
    const value = bySerial.includes(swapped) ? `serial ${swapped.serial}` : "one of its MAC addresses";
    throw notReplaced(machine.name, `the inventory assigns ${value} to ${swapped.name}`);
  }
  const macs = found.macs.filter((mac) => !byMac.some((other) => other.macs.includes(mac)));
  return bySerial.length > 0 && !hasSerial(machine, found) ? { uuid: found.uuid, macs } : { ...found, macs };
}
