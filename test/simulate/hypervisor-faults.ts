// What happens to Proxmox hosts. Each happening names a VM, and concerns the host that has the VM at that moment.
import { holdReleased, powerCycle, powerOffRequested, powerOnRequested } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { forDuration } from "./faults.ts";
import type { Happening, Kind } from "./happenings.ts";
import { answer } from "./people.ts";
import type { Scene } from "./scene.ts";
import { isUnplugged, plugIn, unplug } from "./slow-bmcs.ts";

type Change = (host: FakeMachine, scene: Scene, happening: Happening) => void;

/** Tells the judges of a change that Lightsout has not caused. */
function noteFault({ name }: FakeMachine, { hypervisors, observed }: Scene): void {
  observed.failed(name);
  for (const { host } of hypervisors.guestsOf(name)) observed.failed(host.name);
}

const onHost = (weight: number, tell: Kind["tell"], change: Change): Kind => ({
  weight,
  tell,
  happen(scene, happening) {
    const vm = scene.hypervisors.vm(happening.machine);
    if (vm) change(scene.hypervisors.host(vm.node), scene, happening);
  },
});

function fault(weight: number, what: string, begin: Change, end?: Change): Kind {
  const tell: Kind["tell"] = (happening) => `the host of ${happening.machine} ${what}${end ? ` ${forDuration(happening)}` : ""}`;
  return onHost(weight, tell, (host, scene, happening) => {
    noteFault(host, scene);
    begin(host, scene, happening);
    if (end) scene.later(happening.lasts, () => end(host, scene, happening));
  });
}

/** Nobody confirms these commands by name. */
const command = (weight: number, typed: string, type: string, data = {}): Kind =>
  onHost(
    weight,
    ({ machine }) => `lightsout ${typed}, for the host of ${machine}`,
    ({ name }, { send }) => send(type, { machine: name, ...data }),
  );

const migrate: Change = (from, { hypervisors }, { machine, nth }) => {
  const others = [...hypervisors.nodes].filter((node) => node !== from.name);
  if (others.length > 0) void hypervisors.migrate(machine, others[nth % others.length]);
};

/** The last time that each host and its BMC were without power, on the monotonic clock. */
export const darkPeriods = new WeakMap<FakeMachine, { readonly from: number; until?: number }>();

function takeMains(host: FakeMachine, { clock, hardwareOf }: Scene): void {
  if (!isUnplugged(host)) darkPeriods.set(host, { from: clock.mono() });
  unplug(hardwareOf(host.name));
}

function returnMains(host: FakeMachine, { clock, hardwareOf }: Scene): void {
  if (isUnplugged(host)) darkPeriods.get(host).until = clock.mono();
  plugIn(hardwareOf(host.name));
}

async function approveRecovery({ name }: FakeMachine, scene: Scene): Promise<void> {
  const run = (await scene.unfinished()).find((one) => one.function === "hypervisor-lost" && one.key === name && one.status === "asking");
  if (run) await answer(scene, run, true);
}

/** Hangs the host, and then plays each step at its minute, unless the host has returned before the first. */
const afterHang =
  (steps: Readonly<Record<number, Change>>): Change =>
  (host, scene, happening) => {
    host.hang();
    const kernel = host.kernel();
    let hasBegun = false;
    for (const [minute, step] of Object.entries(steps))
      scene.later(60 * Number(minute), () => {
        hasBegun ||= host.kernel() === kernel;
        if (!hasBegun || scene.isRepaired) return;
        noteFault(host, scene);
        step(host, scene, happening);
      });
  };

/** The host's system does not start, as in its firmware setup. */
const stayInFirmware: Change = (host) => host.hang();

const showPost: Change = ({ bmc }, { later }) => {
  bmc.activity = { firmwareUpdate: false, booting: true, raw: "MemoryInitializationStarted" };
  later(300, () => Object.assign(bmc, { activity: { firmwareUpdate: false, raw: "idle" } }));
};

const inOrder =
  (...changes: readonly Change[]): Change =>
  (...given) => {
    for (const change of changes) change(...given);
  };

export const onHypervisors = {
  "its host hangs": fault(4, "hangs", (host) => host.hang()),
  "its host goes off": fault(4, "goes off", (host) => host.press("off")),
  "its host panics": fault(2, "panics, and restarts by itself", (host) => host.panic(10_000)),
  "its host loses its mains": fault(2, "loses its mains", takeMains, returnMains),
  "its host hangs and shows POST": fault(
    0,
    "hangs. After 8 minutes its BMC shows POST for 5 minutes, and its recovery is approved",
    afterHang({ 8: inOrder(showPost, approveRecovery) }),
  ),
  "its host hangs and is repaired": fault(
    0,
    "hangs, and is unplugged before its recovery is approved. 45 minutes later it starts into its firmware setup",
    afterHang({ 8: takeMains, 9: approveRecovery, 54: inOrder(returnMains, stayInFirmware) }),
  ),
  "its host is cut off": fault(
    2,
    "cannot be reached, and its guests run,",
    (host) => host.isolate(true),
    (host) => host.isolate(false),
  ),
  "its host leaves the cluster": fault(
    1,
    "loses only its cluster network",
    ({ name }, { hypervisors }) => hypervisors.split(name),
    ({ name }, { hypervisors }) => hypervisors.split(name, false),
  ),
  migrates: onHost(5, ({ machine }) => `${machine} migrates, which takes 30 s`, migrate),
  // The VM is silent, and its remembered host reads Off. Only a fresh list shows that it runs elsewhere.
  "migrates from a dying host": onHost(
    3,
    ({ machine, nth }) => `${machine} migrates. After ${nth + 10} s it loses its network and its API, and its old host goes off`,
    (host, scene, happening) => {
      const { bmc, isolate, name } = scene.world.machine(happening.machine);
      const setSilent = (isSilent: boolean): void => {
        isolate(isSilent);
        bmc.silent = isSilent;
      };
      migrate(host, scene, happening);
      scene.later(happening.nth + 10, () => {
        if (scene.isRepaired) return;
        noteFault(host, scene);
        scene.observed.failed(name);
        host.press("off");
        setSilent(true);
        scene.later(happening.lasts, () => setSilent(false));
      });
    },
  ),
  "cycle its host": command(1, "power cycle", powerCycle.type),
  "cycle its host --hard": command(2, "power cycle --hard", powerCycle.type, { hard: true }),
  "its host off --hard": command(1, "power off --hard", powerOffRequested.type, { hard: true }),
  "its host on": command(3, "power on", powerOnRequested.type),
} satisfies Record<string, Kind>;

/** Ends the faults that last. Hosts that hang or are off stay so. */
export function repairHosts(scene: Scene): void {
  const { hypervisors } = scene;
  for (const name of hypervisors.nodes) {
    returnMains(hypervisors.host(name), scene);
    hypervisors.host(name).isolate(false);
    hypervisors.split(name, false);
  }
}

/** What an operator does in the end: removes the locks of broken migrations, and starts the hosts that are still down. */
export function startHosts(scene: Scene): void {
  const { hardwareOf, hypervisors, send, world } = scene;
  for (const vm of hypervisors.vms) vm.lock = undefined;
  for (const { box, isDead, setCord } of [...hypervisors.nodes].map(hardwareOf)) {
    if (!isDead()) continue;
    noteFault(box, scene);
    box.press("off");
    setCord(true);
    if (world.ports.inventory.has(box.name)) {
      send(holdReleased.type, { scope: "machine", name: box.name });
      send(powerOnRequested.type, { machine: box.name });
    } else box.press("on");
  }
}
