import { Failure, type InitOptions, type SkippedDevice } from "#adapters/cli/mod.ts";
import { normaliseHost } from "#adapters/inventory/mod.ts";
import type { PowerDriver } from "#adapters/power/driver.ts";
import { bmcKinds, drivers, kindCalled, portOf, unitOf } from "#adapters/power/drivers.ts";
import { shown } from "#adapters/values.ts";
import { humanDuration, LightsoutError, listed } from "#events";
import type { MachineConfig } from "../../schema/schema.ts";
import { isAt, isIdentified } from "./bmc.ts";
import { machinesAt, machinesIn, type Task } from "./device.ts";
import type { Draft } from "./file.ts";
import { isSameDevice } from "./outlet.ts";
import { type Answer, allKinds, driverOf, isBmcKind, type Kind, probe } from "./probe.ts";
import { agrees, noTerminal } from "./questions.ts";
import { type Subnet, scan } from "./scan.ts";

/** A device that answers. */
export interface Found {
  readonly device: Answer;
  /** A person has named it, in the command or in the file. Other devices get no password until a person accepts them. */
  readonly isAccepted: boolean;
  /** The machine of the file that has it as its BMC. */
  readonly machine?: MachineConfig;
}

export interface Search {
  readonly found: readonly Found[];
  /** Devices that a person has named, and that do not answer. */
  readonly silent?: readonly SkippedDevice[];
  /** The file is written only if all can be entered. */
  readonly together?: boolean;
  /** A person has said no to the scan. */
  readonly isDeclined?: boolean;
}

function kindsOf({ kind: given }: InitOptions): readonly Kind[] {
  if (given === undefined) return allKinds;
  const kind = kindCalled(given) ?? allKinds.find((one) => one === given);
  if (kind !== undefined) return [kind];
  if (given === "command")
    throw new Failure("usage", "init cannot add an outlet of the kind command", {
      hint: "Write it under mains, as docs/how-to/power-methods.md#plugs-and-pdus shows",
    });
  throw new Failure("usage", `${shown(given)} is not a kind of BMC or outlet`, { hint: `Use one of ${allKinds.join(", ")}` });
}

function readAddress(given: string): string {
  const host = normaliseHost(given.trim());
  if (host !== undefined) return host;
  throw new Failure("usage", `${shown(given)} is not a host name or an IP address`, {
    hint: "Specify only the address, such as 10.0.10.11. Use --port for a port, and --scan for a subnet",
  });
}

/** Of the protocols at one address, chooses the one that the file uses, or else the first. */
function choose(answers: readonly Answer[], asked: InitOptions, draft: Draft, isAccepted: boolean): Found | undefined {
  for (const device of answers) {
    const machine = machinesAt(draft, device.address).find(
      (one) => one.bmc && isAt(one.bmc, device) && unitOf(one.bmc, one) === asked.system,
    );
    if (machine) return { device, isAccepted, machine };
  }
  return answers[0] && { device: answers[0], isAccepted };
}

function silence(address: string, kinds: readonly Kind[]): LightsoutError {
  const [only] = kinds.length === 1 ? kinds.map(driverOf) : [];
  const service = only && ("service" in only && only.service ? only.service : only.name);
  const hint = only
    ? `Check the address and the network, and that ${service} is enabled on the device. Older devices may need --legacy`
    : "Check the address and the network. Redfish and IPMI over LAN are often off by default, old BMCs may need --legacy, and a PDU without SNMP v3 needs --kind";
  return new LightsoutError("LO_INIT_SILENT", `${address}: ${only ? `${only.name} does not answer` : "no BMC, Proxmox or plug answers"}`, {
    hint,
  });
}

const leftSilent = (address: string, kinds: readonly Kind[]): SkippedDevice => {
  const { hint = "", message } = silence(address, kinds);
  return { address, kind: kinds.length === 1 ? kinds.join() : "unknown", error: message, todo: hint };
};

/** Asks the addresses that a person has given. Throws if one does not answer, except for a whole cluster. */
export async function findNamed({ asked, clock, draft }: Task, given: readonly string[]): Promise<Search> {
  const kinds = kindsOf(asked);
  const [kind] = kinds.length === 1 ? kinds : [];
  if (kind !== undefined && isBmcKind(kind) && !("password" in drivers[kind].keys)) {
    throw new Failure("usage", `${drivers[kind].name} cannot be queried, so init cannot discover the machine`, {
      hint: `Add the machine to the file manually, with its macs and bmc: { kind: ${kind} }`,
    });
  }
  const refusals = new Map<string, Error>();
  const look = async (address: string, signal: AbortSignal): Promise<readonly Answer[]> =>
    // A PDU with only SNMP v2c does not answer without its community, so the kind that the person gave is trusted.
    kind !== undefined && "community" in driverOf(kind).keys
      ? [{ kind, address, port: asked.port ?? driverOf(kind).port, version: "over SNMP", locked: true }]
      : probe(address, { ...asked, kinds, signal, onRefusal: (error) => refusals.set(address, error) });
  const addresses = [...new Set(given.map(readAddress))];
  const answers = await scan(addresses, look, clock);
  const absent = addresses.filter((_, index) => !answers[index]?.length);
  if (absent[0] !== undefined && !asked.cluster) throw refusals.get(absent[0]) ?? silence(absent[0], kinds);
  const found = answers.flatMap((some) => choose(some, asked, draft, true) ?? []);
  return { found: bmcsFirst(found), silent: absent.map((address) => leftSilent(address, kinds)), together: true };
}

/** An outlet feeds a machine that may be added just before it. */
const bmcsFirst = (found: readonly Found[]) =>
  found.toSorted((one, other) => Number(isBmcKind(other.device.kind)) - Number(isBmcKind(one.device.kind)));

/** Throws if nobody could agree to a scan. */
export function requireAskable({ terminal, yes }: InitOptions): void {
  if (!yes && !terminal) throw noTerminal("A scan needs confirmation", "Add --yes, if this network is yours");
}

/**
 * Scans a subnet, after a person has agreed. Leaves out the devices that are already complete in the file. After a no it throws, except for
 * a whole cluster, where there is more to do.
 */
export async function findInSubnet({ asked, clock, draft }: Task, { addresses, name, scanMs }: Subnet): Promise<Search> {
  const kinds = kindsOf(asked);
  const acceptsAll = asked.accept?.includes("all") === true;
  const accepted = (asked.accept ?? []).filter((one) => one !== "all").map(readAddress);
  const what = `${addresses.length} addresses of ${name} for BMCs and outlets. This takes up to ${humanDuration(scanMs)}, and sends no password`;
  requireAskable(asked);
  asked.say(`Lightsout will scan ${what}`);
  if (!asked.yes && !(await agrees(asked.terminal, "Are you allowed to scan this network?"))) {
    if (!asked.cluster) throw new Failure("failed", "Nothing was scanned");
    asked.say("  Nothing was scanned");
    return { found: [], isDeclined: true };
  }
  let count = 0;
  const look = (address: string, signal: AbortSignal) => {
    count += 1;
    if (count % 64 === 0) asked.say(`  ${count} of ${addresses.length}`);
    return probe(address, { ...asked, kinds, signal });
  };
  const all = (await scan(addresses, look, clock)).flatMap(
    (answers) => choose(answers, asked, draft, acceptsAll || accepted.includes(answers[0]?.address ?? "")) ?? [],
  );
  asked.say(all.length === 0 ? `No device responded. ${silence(name, kinds).hint}` : `${all.length} of them responded`);
  const found = all.filter(({ device, machine }) => {
    const fed = machinesAt(draft, device.address).find(({ mains }) =>
      mains?.some((one) => isSameDevice(one, device.id) && one.address === device.address),
    );
    const known = machine && isIdentified(machine) ? machine : (device.outlets ?? 1) === 1 ? fed : undefined;
    if (known) asked.say(`${device.address} is in the file, for ${known.name}`);
    return !known;
  });
  const absent = accepted.filter((address) => !all.some(({ device }) => device.address === address));
  return { found: bmcsFirst(found), silent: absent.map((address) => leftSilent(address, kinds)) };
}

/**
 * Asks the BMCs of the machines that lack an identity, and looks for a BMC at the own address of those that have none. Returns `undefined`
 * if the file has no such machine.
 */
export async function findIncomplete({ asked, clock, draft }: Task): Promise<Search | undefined> {
  const sharing = bmcKinds.filter((kind) => (drivers[kind] as PowerDriver).atMachine);
  const open = machinesIn(draft).filter((machine) =>
    machine.bmc
      ? drivers[machine.bmc.kind].can.includes("identity") && !(isIdentified(machine) && machine.macs.length > 0)
      : machine.address,
  );
  if (open.length === 0) return undefined;
  const silent: SkippedDevice[] = [];
  const look = async (machine: MachineConfig, signal: AbortSignal): Promise<readonly Found[]> => {
    const { address = "", bmc } = machine;
    if (!bmc) {
      const [device] = await probe(address, { ...asked, kinds: sharing, signal });
      return device ? [{ device, isAccepted: asked.accept?.includes(address) === true }] : [];
    }
    const legacy = asked.legacy || ("tls" in bmc && bmc.tls.legacy);
    const at = { kind: bmc.kind, address: bmc.address, port: portOf(bmc) };
    const isPlain = "tls" in bmc && bmc.tls.verify === "plain";
    const [device] = isPlain ? [{ ...at, version: "" }] : await probe(bmc.address, { ...at, kinds: [bmc.kind], legacy, signal });
    if (!device) silent.push(leftSilent(bmc.address, [bmc.kind]));
    return device ? [{ device, isAccepted: true, machine }] : [];
  };
  const found = await scan(open, look, clock);
  const without = open.filter(({ bmc, mains }, index) => !bmc && !mains && found[index]?.length === 0).map(({ name }) => name);
  if (without.length > 0)
    asked.say(
      `No power control is configured for ${listed(without)} yet. Add their BMCs or plugs: lightsout init <address> --add, or --scan`,
    );
  return { found: found.flat(), silent };
}
