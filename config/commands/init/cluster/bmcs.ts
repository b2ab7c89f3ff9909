import type { InitMachine, SkippedDevice } from "#adapters/cli/mod.ts";
import { forEachConcurrently, LightsoutError, present, shellWord } from "#events";
import { driverAtMachine } from "../../../schema/bmc.ts";
import type { MachineConfig } from "../../../schema/schema.ts";
import { type Bmc, completion, listThrough, type Reading, readThrough } from "../bmc.ts";
import { keysOf, machinesIn, type Setup, settingsOf } from "../device.ts";
import type { MachineEdit } from "../edit.ts";
import type { Found } from "../find.ts";
import { withoutInherited } from "../inherited.ts";
import { type Keys, Noted, untilInit } from "../insert.ts";
import type { Login } from "../logins.ts";
import { findMachine } from "../match.ts";
import { type Answer, isBmcKind } from "../probe.ts";
import { agrees, described } from "../questions.ts";
import { createLookup, createUnshared, type Held } from "../signs.ts";
import { requireTrust } from "../trust.ts";
import { createProgress } from "./progress.ts";

/** What a BMC has said of one machine, and its keys for the file. */
interface Read {
  /** It is a VM, and was read through a host of its cluster that does not carry it. */
  readonly isOnOtherHost: boolean;
  readonly reading: Reading;
  readonly written: Keys;
}

/** Notes why a device is not in the file. */
type Leave = (device: Answer, why: { readonly error?: string; readonly todo: string }) => void;

const atOnce = 16;
const none = new Noted({ kind: "none" }, `${untilInit} finds its BMC. With a smart plug, Lightsout could power-cycle it when it hangs`);

/**
 * Logs in to the BMCs that a person accepts, and gives each to its machine in the draft. A device that fails is left, and adds no machine.
 *
 * @param held the values that machines are known to have, also those that the file leaves out
 */
export async function enterBmcs(
  setup: Setup,
  found: readonly Found[],
  held: readonly Held[],
): Promise<{ machines: InitMachine[]; left: SkippedDevice[] }> {
  const left: SkippedDevice[] = [];
  const leave: Leave = ({ address, certificate, kind }, why) =>
    void left.push({ address, kind, ...present({ fingerprint: certificate?.fingerprint }), ...why });
  const read = await readAll(setup, await accept(setup, found, leave), leave);
  const matched = match(setup, read, held, leave);
  return { machines: write(setup, matched), left };
}

const addAlone = ({ address }: Answer): string => `lightsout init ${shellWord(address)} --add`;

async function orLeft<Result>(device: Answer, leave: Leave, work: () => Promise<Result>): Promise<Result | undefined> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof LightsoutError) || error.code === "LO_CLI_INTERRUPTED") throw error;
    leave(device, { error: error.message, todo: error.hint ?? addAlone(device) });
    return undefined;
  }
}

/** Shows all BMCs with their certificates, and asks once. */
async function accept(setup: Setup, found: readonly Found[], leave: Leave): Promise<Answer[]> {
  const { say, terminal } = setup.asked;
  for (const { device } of found) if (!isBmcKind(device.kind)) leave(device, { todo: `${addAlone(device)} --feeds <machine>` });
  const bmcs = found.filter(({ device, machine }) => isBmcKind(device.kind) && !machine);
  for (const line of bmcs.flatMap(({ device }) => described(device))) say(line);
  const pin = bmcs.some(({ device }) => device.certificate) ? ", and pin each certificate" : "";
  const question = `Log in to ${bmcs.length === 1 ? "this BMC" : `these ${bmcs.length} BMCs`}${pin}?`;
  const isAgreed = bmcs.length > 0 && (await agrees(terminal, question));
  const accepted: Answer[] = [];
  for (const { device, isAccepted } of bmcs) {
    if (terminal ? !isAgreed : !isAccepted) leave(device, { todo: `lightsout init --cluster ${shellWord(device.address)}` });
    // The question above was about its certificate too.
    else await orLeft(device, leave, () => requireTrust(setup, { device, isAccepted: false }).then(() => accepted.push(device)));
  }
  return accepted;
}

async function readAll(setup: Setup, devices: readonly Answer[], leave: Leave): Promise<Read[]> {
  const read = new Map<Answer, readonly Read[] | undefined>();
  if (devices.length > 0) setup.asked.say("Reading the BMCs; slow firmware can take 15 seconds");
  const count = createProgress(devices.length, setup.asked.say);
  const readOne = async (device: Answer, login: Login): Promise<void> => {
    read.set(device, await orLeft(device, leave, () => readDevice(setup, device, login)));
    count();
  };
  for (const group of Map.groupBy(devices, ({ kind, maker }) => `${kind} ${maker}`).values()) {
    // One after the other until a BMC has accepted the login, so that a wrong one locks no account.
    for (const [index, device] of group.entries()) {
      const login = await setup.logins.of(device);
      await readOne(device, login);
      if (!read.get(device)) continue;
      await forEachConcurrently(group.slice(index + 1), atOnce, (next) => readOne(next, login));
      break;
    }
  }
  return oncePerVm(devices.flatMap((device) => read.get(device) ?? []));
}

/** Every host of a cluster lists all its VMs. The reading through a VM's own host is kept, because a shared address fails for all VMs. */
function oncePerVm(all: readonly Read[]): Read[] {
  const byVm = Map.groupBy(all, ({ reading }) =>
    "vmid" in reading.bmc && reading.seen.uuid !== undefined ? `${reading.bmc.vmid} ${reading.seen.uuid}` : reading,
  );
  return [...byVm.values()].flatMap((same) => same.find(({ isOnOtherHost }) => !isOnOtherHost) ?? same.slice(0, 1));
}

/** Of a host with VMs every VM is read. */
async function readDevice(setup: Setup, device: Answer, login: Login): Promise<Read[]> {
  const { legacy, system } = setup.asked;
  const bmcWith = (own: Keys): Bmc => settingsOf<Bmc>(device, keysOf(device, legacy, { ...own, ...login.real }));
  const read: Read[] = [];
  for (const { hostAddress, keys } of (await listThrough(setup, bmcWith({}))) ?? [{ keys: present({ system }), hostAddress: undefined }]) {
    read.push({
      reading: await readThrough(setup, device, bmcWith(keys)),
      written: keysOf(device, legacy, { ...keys, ...login.written }),
      isOnOtherHost: hostAddress !== undefined,
    });
  }
  return read;
}

interface Matched {
  readonly keys: Keys;
  readonly told: InitMachine;
  readonly device: Answer;
}

function match({ asked, draft }: Setup, read: readonly Read[], held: readonly Held[], leave: Leave): Matched[] {
  const lookUp = createLookup(machinesIn(draft));
  const ofOneBmc = createUnshared(read.map(({ reading }) => ({ owner: reading, signs: reading.reported })));
  const ofOneMachine = createUnshared(held);
  const matched = new Map<string, Matched>();
  for (const { reading, written } of read) {
    const { device } = reading;
    const reported = { ...ofOneBmc(reading, reading.reported), address: device.address };
    try {
      const machine = findMachine(lookUp(reported), reported);
      if (!machine) {
        // A host has many VMs that are no Nodes.
        if (!reported.isOneOfSeveral || asked.system !== undefined)
          leave(device, {
            todo: `its uuid, serial and MAC addresses do not match exactly one Node. Specify the machine: ${addAlone(device)} --name <machine>`,
          });
      } else if (matched.has(machine.name)) {
        leave(device, { todo: `${machine.name} has the BMC at ${matched.get(machine.name)?.device.address} already` });
      } else {
        const { name } = machine;
        const own = { ...ofOneMachine(name, reported), address: device.address };
        matched.set(name, { device, ...completion({ ...reading, reported: own }, { machine, name, written }) });
      }
    } catch (error) {
      if (!(error instanceof LightsoutError)) throw error;
      leave(device, { error: error.message, todo: error.hint ?? addAlone(device) });
    }
  }
  return [...matched.values()];
}

/** Writes the BMCs, with their usual login once. A `bmc` that a person has written stays, even with `kind: none`. */
function write({ asked, draft }: Setup, matched: readonly Matched[]): InitMachine[] {
  const before = machinesIn(draft);
  const found = new Map(matched.map(({ keys, told }) => [told.name, keys]));
  const usual = before.some(({ bmc }) => bmc) ? {} : usualOf([...found.values()].flatMap(({ bmc }) => (bmc ? [bmc as Keys] : [])));
  if (Object.keys(usual).length > 0) draft.insert({ defaults: { bmc: usual } });
  const { machines, settings } = draft.written();
  const hasKey = new Set(machines.flatMap(({ bmc, name }) => (bmc === undefined ? [] : [name])));
  const bmcFor = ({ bmc, mains, name, pool }: MachineConfig, wanted: Keys | undefined): unknown => {
    // Only YAML can mark a line that may be replaced. In a CSV file a machine without a BMC has empty cells.
    if (!wanted) return bmc || mains || hasKey.has(name) || draft.csv ? undefined : none;
    return hasKey.has(name) && draft.csv ? undefined : withoutInherited(wanted, settings, pool);
  };
  const entries = before.flatMap((machine): MachineEdit[] => {
    const own = found.get(machine.name);
    const keys = present({ ...own, bmc: bmcFor(machine, own?.bmc as Keys | undefined) });
    return Object.keys(keys).length > 0 ? [{ name: machine.name, comment: "", keys }] : [];
  });
  draft.insert({}, entries);
  const switched = new Set(machinesIn(draft).flatMap(({ bmc, name }) => (bmc ? name : [])));
  return matched.map(({ device, told }) => {
    if (switched.has(told.name)) asked.say(`  ${device.address} is the BMC of ${told.name}`);
    const kept = `its BMC was found at ${device.address}, but the existing setting was kept. To use this BMC: ${addAlone(device)}`;
    return switched.has(told.name) ? told : { ...told, completed: [], notes: [...told.notes, kept] };
  });
}

/** The keys of a login that most BMCs have. A kind that needs no address would give every machine a BMC. */
function usualOf(bmcs: readonly Keys[]): Keys {
  const usual = ["kind", "user", "password"].flatMap((key) => {
    const most = [...Map.groupBy(bmcs, (bmc) => bmc[key])].find(([, some]) => some.length > Math.max(1, bmcs.length / 2));
    return most && !(key === "kind" && driverAtMachine(most[0])) ? [[key, most[0]]] : [];
  });
  return Object.fromEntries(usual);
}
