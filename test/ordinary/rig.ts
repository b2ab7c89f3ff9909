// One process of the simulator over slow devices, at trust `auto` and with the settings that `init` writes.
import { loadCommands } from "#adapters/cli/groups.ts";
import { parseConfig } from "#config/load.ts";
import type { Config } from "#config/schema/schema.ts";
import { machinesOf } from "#config/wire/machines.ts";
import { createMemoryStore, type Fact, type FunctionSpec, readJournal } from "#events";
import type { Ports } from "#functions/shared/define/define.ts";
import { hardwareOf } from "#functions/shared/fleet/drills.ts";
import { outletIds } from "#functions/shared/probes/mains.ts";
import { createFakeTime, createFakeWorld, type FakeClock, type FakeMachine, type FakeWorld } from "#functions/testing/mod.ts";
import { createHypervisors, type Hypervisors, hostKeys, type Layout, vmBmc } from "#test/functions/hypervisors/mod.ts";
import { createSlowDevices, type SlowDevices } from "#test/functions/slow-devices.ts";
import { createPhones, type OnPhone, type Phones } from "#test/simulate/phones.ts";
import { type Process, paces, type Sabotage, startProcess } from "#test/simulate/process.ts";
import { type Apps, type Stack, startApps } from "./apps.ts";

export const minutes = 60_000;
export const tickMs = 5000;
export const onCall = "on-call";
const fromEnv = (name: string): string => `\${env:${name}}`;
export const login = { user: "lightsout", password: fromEnv("BMC_PASSWORD") };

const pace = { leases: paces.quick.leases, lookMs: { ...paces.close.lookMs, nodes: 5000, serving: minutes, power: minutes } };

/** Receives the story of a cell, line by line. */
export type Story = (line: string) => void;

export interface Setup {
  /** Names that start with `cp` are control planes. Default: three of them, and two workers. */
  readonly machines?: readonly string[];
  /** The machine under test. Default `w-01`. */
  readonly target?: string;
  /** Default: two minutes. A VM always needs 30 s. */
  readonly bootMs?: number;
  /** The target's keys in lightsout.yaml. Default: a Redfish BMC. */
  readonly targetKeys?: object;
  /** The keys of every machine. `targetKeys` overrides them. */
  readonly machineKeys?: (name: string, index: number) => object;
  /** Starts a scheduler, and the storage system and database that are named. */
  readonly apps?: Stack;
  /** Gives the target only the record of a drill, like the other machines. */
  readonly skipsDrill?: true;
  /** Further keys at the top of lightsout.yaml. */
  readonly siteKeys?: object;
  /** The machines that are VMs, and their hosts. */
  readonly proxmox?: Layout;
  /** The hosts that are in lightsout.yaml, with the keys that differ from those of a host with a Redfish BMC. */
  readonly declaredHosts?: Readonly<Record<string, object>>;
  /** False for BMCs that show no sign of a restart. */
  readonly hasResetTime?: false;
  /** What the target's BMC turns out to support, if that is less than its kind promises. */
  readonly targetCan?: readonly string[];
  /** The site's own functions. */
  readonly own?: readonly FunctionSpec[];
  readonly sabotage?: Sabotage;
  readonly story?: Story;
  /** Is called for each journal entry, before its run continues. */
  readonly onFact?: (fact: Fact) => void;
}

export interface OrdinaryRig {
  /** The machine under test. */
  readonly box: FakeMachine;
  readonly world: FakeWorld;
  readonly clock: FakeClock;
  readonly devices: SlowDevices;
  readonly hypervisors: Hypervisors;
  readonly phones: Phones;
  /** Is set if the setup has `apps`. */
  readonly apps?: Apps;
  readonly lightsout: Process;
  /** Starts another instance on the same store. The caller must kill it. */
  startInstance(name: string): Promise<Process>;
  /** Starts the stopwatch and the story. */
  begin(): void;
  elapsed(): number;
  note: Story;
  type: Process["type"];
}

export { serves } from "./apps.ts";

const bareMetal: Layout = { hosts: {} };

function configOf(setup: Setup, target: string): Config {
  const { machines = ["cp-01", "cp-02", "cp-03", "w-01", "w-02"], declaredHosts = {}, proxmox = bareMetal, siteKeys, targetKeys } = setup;
  const hosts = Object.entries(declaredHosts).map(([name, keys]) => ({ ...hostKeys(proxmox, name), ...keys }));
  const nodes = machines.map((name, index) => ({
    name,
    uuid: `4c4c4544-0033-4a10-8051-c7c04f5a32${index + 10}`,
    macs: [`52:54:00:00:00:${index + 10}`],
    address: `192.0.2.${index + 10}`,
    bmc: vmBmc(proxmox, name) ?? { kind: "redfish", address: `192.0.2.${index + 110}`, ...login },
    ...(name.startsWith("cp") ? { role: "control-plane", pool: "control" } : { pool: "general" }),
    ...setup.machineKeys?.(name, index),
    ...(name === target && targetKeys),
  }));
  const written = {
    site: "test",
    trust: "auto",
    evictAfter: "30s",
    storage: setup.apps?.storage ? "auto" : "none",
    serving: "approve",
    people: { [onCall]: { role: "admin", ntfy: fromEnv("NTFY") } },
    machines: [...nodes, ...hosts],
    ...siteKeys,
  };
  const env = { BMC_PASSWORD: "a-password", NTFY: "https://ntfy.invalid/lightsout-0123456789abcdef0123456789abcdef" };
  return parseConfig(JSON.stringify(written), { file: "lightsout.yaml", folder: "/nowhere", env });
}

function worldOf(config: Config, clock: FakeClock, { bootMs = 2 * minutes, hasResetTime, target = "w-01", targetCan }: Setup): FakeWorld {
  const machines = machinesOf(config).map((machine) => ({
    ...machine,
    withoutBmc: !machine.bmc,
    ...(targetCan && machine.name === target && { bmc: { ...machine.bmc, can: targetCan } }),
  }));
  const world = createFakeWorld(clock, { machines, etcd: true });
  Object.assign(world.api, { watchMs: pace.lookMs.nodes, datesUnknownNodes: true });
  for (const { bmc, facts, host } of world.machines()) {
    host.bootMs = facts.bmc?.kind === "proxmox" ? 30_000 : bootMs;
    if (hasResetTime !== false) Object.assign(bmc, { reportsResets: true, bootSignal: { kind: "reset-time" } });
  }
  return world;
}

function describeMessage({ edits, message: { buttons, lines, over, severity, text } }: OnPhone): string {
  const state = edits === 0 ? "new" : "edited";
  return `phone, ${over ? "over" : state}, ${severity}: ${[text, ...lines].join(" | ")} [${buttons.map(({ label }) => label)}]`;
}

async function start(setup: Setup): Promise<OrdinaryRig> {
  const { hasResetTime, story, target = "w-01" } = setup;
  const config = configOf(setup, target);
  const time = createFakeTime({ turns: 0 });
  const clock = time.clock();
  const world = worldOf(config, clock, setup);
  const devices = createSlowDevices({ hasResetTime });
  const hypervisors = createHypervisors(world, clock, setup.proxmox ?? bareMetal);
  const apps = setup.apps && startApps(world, clock, setup.apps);
  let beganAt = Number.POSITIVE_INFINITY;
  const elapsed = () => clock.mono() - beganAt;
  const note: Story = (line) => {
    if (elapsed() >= 0) story?.(`[${(elapsed() / minutes).toFixed(1)}] ${line}`);
  };
  const phones = createPhones(clock, { kind: "ntfy", people: [onCall] }, (shown) => note(describeMessage(shown)));
  let typed = 0;
  const store = createMemoryStore({ clock });
  const startInstance = (name: string) =>
    startProcess({
      name,
      config,
      time,
      pace,
      store,
      ports: hypervisors.portsOf(devices.portsOf(world, clock), clock),
      chats: [phones.chat],
      own: setup.own,
      wallOffsetMs: 0,
      sabotage: setup.sabotage ?? {},
      log: {
        fact(run, fact) {
          setup.onFact?.(fact);
          if (story) note(`  ${run.function}: ${JSON.stringify(fact).slice(0, 240)}`);
        },
        note: (level, message) => level !== "info" && note(`log: ${message}`),
      },
      onTyped: (_, deliver) => deliver(`typed-${++typed}`),
    });
  const lightsout = await startInstance("lightsout");
  const type: Process["type"] = async (command) => {
    const result = await lightsout.type(command);
    note(`$ ${command} -> ${result ? `${result.exit}: ${result.out}` : "still running"}`);
    return result;
  };
  const begin = () => {
    beganAt = clock.mono();
  };
  const box = world.machine(target);
  return { box, world, clock, devices, hypervisors, phones, apps, lightsout, startInstance, begin, elapsed, note, type };
}

const runsOf = ({ lightsout }: OrdinaryRig) => Array.fromAsync(lightsout.worker.runs.newest());

/** Adds to the story what each run waits for, which no journal shows. */
async function noteWaits(rig: OrdinaryRig): Promise<void> {
  const noted = new Map<string, string>();
  for (; ; await rig.clock.sleep(tickMs)) {
    for (const { function: name, key, reason, run, status } of await runsOf(rig)) {
      const line = `  ${name} ${key}, ${status}: ${reason}`;
      if (noted.get(run) !== line) rig.note(line);
      noted.set(run, line);
    }
  }
}

/**
 * Waits for a new run of a function, and approves its questions. Returns `ok`, or how else the run ended.
 * @param cause a command, or a change of the world, that starts the run
 */
export async function runToEnd(rig: OrdinaryRig, functionId: string, cause: string | (() => void)): Promise<string> {
  const { clock, lightsout, type } = rig;
  const older = new Set((await runsOf(rig)).map(({ run }) => run));
  if (typeof cause === "string") {
    const result = await type(`lightsout ${cause}`);
    if (result?.exit) return `refused: ${result.out}`;
  } else cause();
  for (const deadline = clock.mono() + 90 * minutes; ; await clock.sleep(tickMs)) {
    const run = (await runsOf(rig)).findLast((one) => one.function === functionId && !older.has(one.run));
    if (run?.status === "parked" || clock.mono() > deadline) return run ? `${run.status}: ${run.reason}` : "not started";
    if (run?.status === "asking") await type(`lightsout approve ${run.run} --yes`);
    if (run?.status !== "finished") continue;
    const last = (await readJournal(lightsout.worker.runtime.store, run.subject)).entries.at(-1);
    if (last?.is === "finished") return last.status === "ok" ? "ok" : `${last.status}: ${last.reason}`;
  }
}

/** The target passes a real drill. The others only get the record of one, which is cheaper. */
async function drill(rig: OrdinaryRig, { skipsDrill }: Setup): Promise<void> {
  const { box, clock, hypervisors, lightsout, world } = rig;
  const ports: Ports = hypervisors.portsOf(world.ports, clock);
  for (const { facts, host, name } of world.machines().filter((other) => skipsDrill || other !== box)) {
    const record = { run: "before", offMs: 5000, bootMs: host.bootMs + 10_000, gpus: facts.gpus, at: new Date(clock.now()).toISOString() };
    const hardware = facts.bmc ? await hardwareOf(name, ports) : {};
    const mains = facts.mains && { outlets: await outletIds(name, ports), startsWithMains: true as const };
    await lightsout.worker.runtime.settings.setDrill(name, { ...record, hardware, ...mains });
  }
  await clock.sleep(minutes);
  const end = !skipsDrill && (box.facts.bmc || box.facts.mains) ? await runToEnd(rig, "drill", `drill ${box.name}`) : "ok";
  if (end !== "ok") throw new Error(`The drill before the test ended as ${end}`);
  // A change to the drill's length must not shift the failure against the leases and polls.
  await clock.sleep(minutes - (clock.mono() % minutes));
}

/** Runs `play` on a drilled site whose devices are still quick. Use one rig at a time. */
export async function withRig<Result>(setup: Setup, play: (rig: OrdinaryRig) => Promise<Result>): Promise<Result> {
  // Fake time would run on while a command loads.
  await loadCommands();
  const { random } = Math;
  // Without jitter, a cell always gives the same result.
  Math.random = () => 0.5;
  let rig: OrdinaryRig | undefined;
  try {
    rig = await start(setup);
    if (setup.story) void noteWaits(rig);
    await drill(rig, setup);
    return await play(rig);
  } finally {
    rig?.lightsout.kill();
    // An open read of the real driver has a real timer, which would keep this process alive.
    if (setup.proxmox) await rig?.clock.sleep(5 * minutes);
    rig?.clock.kill();
    Math.random = random;
  }
}
