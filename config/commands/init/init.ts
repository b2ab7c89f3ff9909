import { Failure, type InitMachine, type InitOptions, type InitResult, type SkippedDevice } from "#adapters/cli/mod.ts";
import { type Clock, LightsoutError, present, shellWord, systemClock } from "#events";
import type { Environment } from "../../schema/secret.ts";
import type { OsAddress } from "./add/disks.ts";
import { loginLike, machineNamed } from "./add/like.ts";
import { prepareInstall } from "./add/prepare.ts";
import { completeThroughBmc, enterBmc } from "./bmc.ts";
import { machinesIn, preparesInstall, type Setup, setupOf, type Task } from "./device.ts";
import { filesOf, openDraft } from "./file.ts";
import { type Found, findIncomplete, findInSubnet, findNamed } from "./find.ts";
import type { Logins } from "./logins.ts";
import { enterOutlets } from "./outlet.ts";
import { createHostFinder } from "./own-host.ts";
import { isBmcKind } from "./probe.ts";
import { agrees, described, noTerminal } from "./questions.ts";
import { readSubnet } from "./scan.ts";
import { completeThroughTalos } from "./talos.ts";
import { requireTrust } from "./trust.ts";

type Entered = Pick<InitResult, "machines" | "left">;

/**
 * Finds out the protocol and identity of BMCs, VMs and outlets, and writes them to a configuration. A new one only observes. Changes nothing
 * on the devices. Throws `LO_INIT_*`, the error of a device, or `ConfigError`.
 *
 * @param options.osAddress where the Talos of a machine listens, if not at its address
 */
export async function init(
  asked: InitOptions,
  env: Environment,
  { clock = systemClock, osAddress }: { clock?: Clock; osAddress?: OsAddress } = {},
): Promise<InitResult> {
  const subnet = asked.scan === undefined ? undefined : readSubnet(asked.scan);
  const draft = await openDraft(asked.out, asked.add, env);
  const task = { asked, draft, clock };
  if (preparesInstall(asked)) return addForInstall(task, env, osAddress);
  const byTalos = await completeThroughTalos(task, osAddress);
  const { found, silent = [], together = false } = subnet ? await findInSubnet(task, subnet) : await find(task);
  const setup = setupOf(task, env, found);
  const { left, machines } = await (together ? enterAll(setup, found) : enterEach(setup, found));
  return finish(setup, { machines: [...byTalos.machines, ...machines], left: [...byTalos.left, ...silent, ...left] });
}

/** Adds one machine with the settings for its installation. Without an address, it is a machine of the file, and no BMC is asked. */
async function addForInstall(task: Task, env: Environment, osAddress: OsAddress | undefined): Promise<InitResult> {
  const { asked, draft } = task;
  const sibling = asked.like === undefined ? undefined : machineNamed(draft, asked.like);
  const { found } = asked.addresses.length > 0 ? await findNamed(task, asked.addresses) : { found: [] };
  const setup = setupOf(task, env, found);
  const lender = (asked.user ?? asked.passwordEnv ?? asked.passwordFile) === undefined ? sibling : undefined;
  const logins: Logins = { ...setup.logins, of: async (device) => (lender && loginLike(draft, lender, device)) ?? setup.logins.of(device) };
  const entered = await enterAll({ ...setup, logins }, found);
  const [machine = { name: asked.name ?? "" }, second] = entered.machines;
  if (second) throw new Failure("usage", "Several machines are selected. Nothing was written", { hint: "Add one at a time" });
  // A mistyped BMC address must not reconfigure a machine that is in service.
  if (asked.name === undefined && entered.machines[0]?.completed) {
    const hint = `Check the BMC's address. To change that machine, add --name ${machine.name}`;
    throw new Failure("failed", `This BMC belongs to ${machine.name}, which is in the file already. Nothing was written`, { hint });
  }
  const install = await prepareInstall(task, machine, { env, osAddress });
  return { ...(await finish(setup, entered)), install };
}

async function finish(setup: Setup, entered: Entered): Promise<InitResult> {
  const { asked, draft } = setup;
  if (!asked.plan) await draft.save();
  return {
    file: asked.out,
    ...filesOf(draft),
    ...entered,
    ...(asked.plan && { planned: true }),
    observes: machinesIn(draft).every(({ trust }) => trust === "observe"),
    variables: setup.logins.typed(),
  };
}

async function find(task: Task) {
  const { asked } = task;
  if (asked.addresses.length > 0) return findNamed(task, asked.addresses);
  const incomplete = await findIncomplete(task);
  if (incomplete) return incomplete;
  if (!asked.terminal)
    throw noTerminal("No address was specified", "lightsout init --cluster, or: lightsout init 10.0.10.11 --user lightsout");
  if (!asked.add) asked.say("If you already have a cluster, lightsout init --cluster imports its machines");
  const given = (await asked.terminal.ask("Address of a BMC or plug, or a subnet to scan (10.0.10.0/24): ")).trim();
  return /^[\d.]+\/\d+$/.test(given) ? findInSubnet(task, readSubnet(given)) : findNamed(task, [given]);
}

async function enter(setup: Setup, found: Found): Promise<readonly InitMachine[]> {
  const { device, machine } = found;
  await requireTrust(setup, found);
  if (machine?.bmc) return [await completeThroughBmc(setup, device, machine, machine.bmc)];
  return isBmcKind(device.kind) ? enterBmc(setup, device, createHostFinder(setup, device)) : enterOutlets(setup, device);
}

/** Enters all devices or none. */
async function enterAll(setup: Setup, found: readonly Found[]): Promise<Entered> {
  const machines: InitMachine[] = [];
  try {
    for (const one of found) {
      for (const line of described(one.device)) setup.asked.say(line);
      machines.push(...(await enter(setup, one)));
    }
  } catch (error) {
    if (error instanceof LightsoutError && error.code !== "LO_CONFIG") error.message += ". Nothing was written";
    throw error;
  }
  return { machines, left: [] };
}

/** Enters the devices that a person accepts. The file is written after each, so that a failure or Ctrl+C loses nothing. */
async function enterEach(setup: Setup, found: readonly Found[]): Promise<Entered> {
  const { asked, draft } = setup;
  const machines: InitMachine[] = [];
  const left: SkippedDevice[] = [];
  for (const one of found) {
    const { address, certificate, kind } = one.device;
    const about = { address, kind, ...present({ fingerprint: certificate?.fingerprint }) };
    const todo = `lightsout init ${shellWord(address)} --add${isBmcKind(kind) ? "" : " --feeds <machine>"}`;
    for (const line of described(one.device)) asked.say(line);
    if (!one.isAccepted && !(await agrees(asked.terminal, "  Add it?"))) {
      left.push({ ...about, todo: draft.config ? todo : todo.replace(" --add", "") });
      continue;
    }
    const undo = draft.mark();
    let entered: readonly InitMachine[] = [];
    try {
      entered = await enter(setup, one);
    } catch (error) {
      if (!(error instanceof LightsoutError) || error.code === "LO_CLI_INTERRUPTED") throw error;
      undo();
      left.push({ ...about, error: error.message, todo: error.hint ?? todo });
      if (asked.terminal) asked.say(`  Not added: ${error.message}`);
    }
    if (!asked.plan) await draft.save();
    machines.push(...entered);
    if (asked.terminal && !asked.plan) for (const { name } of entered) asked.say(`  ${name} is in ${draft.csv ?? asked.out}`);
  }
  return { machines, left };
}
