// What happens to Proxmox hosts. Each happening names a VM, and concerns the host that has the VM at that moment.
import { holdReleased, powerCycle, powerOffRequested, powerOnRequested } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { forDuration } from "./faults.ts";
import type { Happening, Kind } from "./happenings.ts";
import type { Scene } from "./scene.ts";
import { plugIn, unplug } from "./slow-bmcs.ts";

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

export const onHypervisors = {
  "its host hangs": fault(4, "hangs", (host) => host.hang()),
  "its host goes off": fault(4, "goes off", (host) => host.press("off")),
  "its host panics": fault(2, "panics, and restarts by itself", (host) => host.panic(10_000)),
  "its host loses its mains": fault(
    2,
    "loses its mains",
    ({ name }, { hardwareOf }) => unplug(hardwareOf(name)),
    ({ name }, { hardwareOf }) => plugIn(hardwareOf(name)),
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
export function repairHosts({ hardwareOf, hypervisors }: Scene): void {
  for (const name of hypervisors.nodes) {
    plugIn(hardwareOf(name));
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
