import { onTestFinished } from "vitest";
import type { SiteStatus } from "#adapters/operator/port.ts";
import { createGovernor } from "#adapters/power/governor.ts";
import { parseConfig } from "#config/load.ts";
import { machinesOf } from "#config/wire/machines.ts";
import { openSupplies } from "#config/wire/powers.ts";
import { createMemoryStore, DeviceError, withWriteHealth } from "#events";
import { hardwareOf } from "#functions/shared/fleet/drills.ts";
import { createFakeTime, createFakeUps, createFakeWorld } from "#functions/testing/mod.ts";
import { createPhones } from "#test/simulate/phones.ts";
import { inventoryOf, paces, startProcess } from "#test/simulate/process.ts";

const minutes = 60_000;
export const board = { uuid: "4c4c4544-0042-3010-8057-b4c04f4e3933", serial: "NEWBOARD7" };
export const deviceError = (code, message) => new DeviceError(code, { target: "device", operation: "read", effect: "none" }, message);

export type Site = Awaited<ReturnType<typeof startSite>>;

const defaultNames = ["cp-1", "cp-2", "cp-3", "w-1", "w-2"];
/** Power and readiness keep the product's intervals. */
const defaultPace = { ...paces.quick, lookMs: { ...paces.quick.lookMs, nodes: 15_000, power: minutes, talos: 2 * minutes } };

function configOf(names: readonly string[], ofFirstWorker: object, ofSite: object, unlisted: readonly string[] = []) {
  const machines = names.map((name, at) => ({
    name,
    role: name.startsWith("cp") ? "control-plane" : "worker",
    uuid: `4c4c4544-0033-4a10-8051-c7c04f5a32${at + 10}`,
    serial: `SN7K3Q${at + 10}`,
    address: `192.0.2.${at + 10}`,
    // biome-ignore lint/suspicious/noTemplateCurlyInString: the syntax of lightsout.yaml
    bmc: { kind: "redfish", address: `192.0.2.${at + 110}`, user: "u", password: "${env:P}" },
    ...(name === "w-1" && ofFirstWorker),
  }));
  const listed = machines.filter(({ name }) => !unlisted.includes(name));
  const text = JSON.stringify({ site: "test", trust: "auto", storage: "none", serving: "approve", machines: listed, ...ofSite });
  return parseConfig(text, { file: "lightsout.yaml", folder: "/nowhere", env: { P: "a-password" } });
}

/** Calls `before` ahead of these methods. */
function intercept(target, methods: readonly string[], before: (method: string) => unknown) {
  const wrap =
    (method: string) =>
    async (...given) => {
      await before(method);
      return target[method](...given);
    };
  return { ...target, ...Object.fromEntries(methods.map((method) => [method, wrap(method)])) };
}

/** The Nodes of machines that are not in the inventory have no `machine`. */
function withoutMachines(cluster, unlisted: readonly string[]) {
  const edit = (nodes) => nodes.map(({ machine, ...node }) => (unlisted.includes(machine) ? node : { machine, ...node }));
  const edited = (picture) => picture && { ...picture, nodes: edit(picture.nodes), changed: edit(picture.changed) };
  return {
    nodes: async (...given) => edit(await cluster.nodes(...given)),
    watch: (onChange, ...rest) => cluster.watch((picture) => onChange(edited(picture)), ...rest),
    seen: () => edited(cluster.seen()),
  };
}

/** A whole Lightsout with drilled machines and a chat service, in fake time. Each key of `faults` breaks a dependency. */
export async function startSite({
  names = defaultNames,
  worker = {},
  ofSite = {},
  pace = defaultPace,
  own = [],
  notifies = [],
  resolver,
  services,
  hasAddress = () => true,
  unlisted = [],
  before = undefined,
} = {}) {
  const plain = configOf(names, worker, ofSite, unlisted);
  const config = notifies.length > 0 ? { ...plain, notify: { ...plain.notify, normal: notifies } } : plain;
  const time = createFakeTime({ turns: 0 });
  const clock = time.clock();
  const world = createFakeWorld(clock, {
    machines: machinesOf(configOf(names, worker, ofSite)),
    site: "test",
    etcd: names.includes("cp-1"),
  });
  world.api.watchMs = pace.lookMs.nodes;
  before?.(world, clock);
  const faults: Record<string, unknown> = {};
  const fail = (key: string) => faults[key] && Promise.reject(faults[key]);
  const rejectedLogins: string[] = [];
  const governors = new Map();
  const logIn = (machine: string) => {
    const governor = governors.get(machine) ?? createGovernor({ machine, clock });
    governors.set(machine, governor);
    return governor.turn("log in", async () => {
      rejectedLogins.push(machine);
      governor.rejected();
      throw faults.login;
    });
  };
  const { cluster, power, talos } = world.ports;
  const connect = (machine: string, method: string) => (faults.login ? logIn(machine) : (fail(machine) ?? fail(`${machine} ${method}`)));
  const { credential } = talos;
  talos.credential = () => ({ ...credential(), roles: faults.roles ?? ["os:admin"] });
  const ups = createFakeUps();
  const ports = {
    ...world.ports,
    supplies: (await openSupplies(config)).map((supply) => ({ ...supply, device: ups })),
    os: { ...world.ports.os, hasAddress },
    power: { of: (machine) => intercept(power.of(machine), ["state", "identity", "activity"], (method) => connect(machine, method)) },
    cluster: {
      ...cluster,
      ...(unlisted.length > 0 && withoutMachines(cluster, unlisted)),
      checkAccess: async () => faults.access,
      clockOffset: async () => faults.clock ?? 0,
      services: async () => fail("services") ?? services,
    },
  };
  const memory = createMemoryStore({ clock });
  const breakable = intercept({ ...memory, kv: intercept(memory.kv, ["put"], () => fail("writes")) }, ["health"], () => faults.health);
  const phones = createPhones(clock, { kind: "slack", people: ["kim"] });
  const controllers: string[] = [];
  const controller = (one) => {
    controllers.push(one.name);
    return { ...one, reconcile: (round) => fail(`controller ${one.name}`) ?? one.reconcile(round) };
  };
  let typed = 0;
  const running = await startProcess({
    name: "one",
    config,
    time,
    pace,
    ports,
    store: withWriteHealth(breakable, clock),
    log: { fact: () => undefined, note: () => undefined },
    wallOffsetMs: 0,
    chats: [phones.chat],
    resolver: resolver?.(clock),
    sabotage: { controller, functions: (builtin) => [...builtin, ...own] },
    onTyped: (_, deliver) => deliver(`typed-${++typed}`),
  });
  onTestFinished(() => {
    running.kill();
    clock.kill();
  });
  const passDrill = async (name: string) => {
    const hardware = await hardwareOf(name, { inventory: inventoryOf(config), power });
    const drill = { run: "before", offMs: 5000, bootMs: 40_000, gpus: 0, hardware, at: new Date(clock.now()).toISOString() };
    await running.worker.runtime.settings.setDrill(name, drill);
  };
  for (const { bmc, name } of config.machines) if (bmc) await passDrill(name);
  await clock.sleep(3 * minutes);

  const cli = (command: string) => running.type(`lightsout ${command}`);
  const json = async (command: string) => JSON.parse((await cli(`${command} --json`)).out);
  return {
    world,
    ups,
    faults,
    phones,
    controllers,
    running,
    rejectedLogins,
    passDrill,
    cli,
    json,
    box: world.machine("w-1"),
    pass: (count: number) => clock.sleep(count * minutes),
    status: (): Promise<SiteStatus> => json("status"),
    reload: (keys: object = worker) => running.reload(configOf(names, keys, ofSite, unlisted)),
    fix() {
      for (const key of Object.keys(faults)) delete faults[key];
    },
  };
}

// Loaded now, because fake time would run on while the CLI loads a command.
await (await import("#adapters/cli/groups.ts")).loadCommands();
