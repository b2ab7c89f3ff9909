import type { FakePod } from "#functions/testing/faults.ts";
import type { Happening, Kind } from "./happenings.ts";
import type { Scene } from "./scene.ts";

export const forDuration = ({ lasts }: Happening) => (lasts < 120 ? `for ${lasts} s` : `for ${Math.round(lasts / 60)} minutes`);
const up = (scene: Scene) => scene.processes.filter(({ state }) => state === "up");
const one = (scene: Scene, { nth }: Happening) => up(scene)[nth % Math.max(1, up(scene).length)];

/** A temporary fault of one machine. `set` turns it on, and off again after `lasts` seconds. */
export const forAWhile = (weight: number, what: string, set: (scene: Scene, machine: string, on: boolean) => void): Kind => ({
  weight,
  happen(scene, { machine, lasts }) {
    set(scene, machine, true);
    scene.later(lasts, () => set(scene, machine, false));
  },
  tell: (happening) => `${happening.machine} ${what} ${forDuration(happening)}`,
});

/** Takes the network from a machine, or gives it back. */
function cutOff({ observed, world }: Scene, machine: string, isCut: boolean): void {
  world.machine(machine).isolate(isCut);
  if (isCut) observed.cutOff.add(machine);
  else observed.cutOff.delete(machine);
}

/** Puts a pod on a machine. In a pool that scales it leaves again, or else no machine would sleep any more. */
function put({ later, world }: Scene, { lasts, machine }: Happening, pod: FakePod): void {
  const box = world.machine(machine);
  box.pods.push(pod);
  if (box.facts.pool !== "gpu") return;
  later(lasts, () => {
    box.pods = box.pods.filter((one) => one !== pod);
  });
}

/** Whether a freeze pauses the whole virtual machine of the process, including its clocks. Every second freeze does. */
const isGuest = ({ nth }: Happening): boolean => nth % 2 === 1;

/** Faults that machines, networks and processes have by themselves. */
export const byTheWorld = {
  hangs: {
    weight: 8,
    happen({ world, observed }, { machine }) {
      if (world.machine(machine).power() === "on") observed.failed(machine);
      world.machine(machine).hang();
    },
    tell: ({ machine }) => `${machine} hangs`,
  },
  "loses power": {
    weight: 2,
    happen({ world, observed, later }, { machine, lasts, nth }) {
      observed.failed(machine);
      world.machine(machine).press("off");
      if (nth % 2) later(lasts, () => world.machine(machine).press("on"));
    },
    tell: (happening) => `${happening.machine} loses its power${happening.nth % 2 ? ` ${forDuration(happening)}` : ""}`,
  },
  reboots: {
    weight: 2,
    happen({ world, observed }, { machine }) {
      observed.failed(machine);
      world.machine(machine).press("off");
      world.machine(machine).press("on", 3000);
    },
    tell: ({ machine }) => `${machine} reboots by itself`,
  },
  "is cut off": forAWhile(3, "cannot be reached, and is alive,", (scene, machine, on) => {
    scene.observed.failed(machine);
    cutOff(scene, machine, on);
  }),
  "a switch dies": {
    weight: 2,
    happen(scene, { machine, lasts }) {
      const { world, observed, later } = scene;
      const { rack } = world.machine(machine).facts;
      const behind = world.machines().filter(({ facts }) => facts.rack === rack && facts.role === "worker");
      for (const each of behind) {
        observed.failed(each.name);
        cutOff(scene, each.name, true);
      }
      later(lasts, () => {
        for (const each of behind) cutOff(scene, each.name, false);
      });
    },
    tell: (happening) => `the switch of ${happening.machine} is dead ${forDuration(happening)}: every worker behind it is alive`,
  },
  "does not boot": forAWhile(2, "will not boot", ({ world }, machine, on) => {
    world.machine(machine).host.neverBoots = on;
  }),
  "its BMC is silent": forAWhile(3, "has a silent BMC", ({ world }, machine, on) => {
    world.machine(machine).bmc.silent = on;
  }),
  "its BMC is slow": forAWhile(2, "has a BMC that needs 2 s to answer and 25 s to act", ({ world }, machine, on) => {
    Object.assign(world.machine(machine).bmc, on ? { answerMs: 2000, latencyMs: 25_000 } : { answerMs: 0, latencyMs: 2000 });
  }),
  "its BMC answers early": forAWhile(1, "has a BMC that reports the new state 8 s before it is reached", ({ world }, machine, on) => {
    Object.assign(world.machine(machine).bmc, { reportsEarly: on, earlyMs: 8000, latencyMs: on ? 8000 : 2000 });
  }),
  "its BMC loses answers": forAWhile(2, "has a BMC whose answers are lost", ({ world }, machine, on) => {
    world.machine(machine).bmc.losesAnswers = on;
  }),
  "its BMC forgets": {
    weight: 1,
    happen({ world }, { machine }) {
      world.machine(machine).bmc.ignores = 1;
    },
    tell: ({ machine }) => `the BMC of ${machine} accepts the next request and does nothing`,
  },
  "its Talos is silent": forAWhile(1, "has a silent Talos API", ({ world }, machine, on) => {
    world.machine(machine).system.faults.silent = on;
  }),
  "a pet moves in": {
    weight: 1,
    larger: true,
    happen: (scene, happening) => put(scene, happening, { name: `pet-${happening.at}`, irreplaceable: "pet" }),
    tell: ({ machine, at }) => `a pod that is a pet (pet-${at}) is put on ${machine}`,
  },
  "a service runs everywhere": {
    weight: 1,
    larger: true,
    happen(scene, happening) {
      const { at } = happening;
      const workers = scene.world.machines().filter(({ facts }) => facts.role === "worker");
      for (const { name } of workers)
        put(scene, { ...happening, machine: name }, { name: `web-${at}-${name}`, owner: `ReplicaSet/web-${at}` });
    },
    tell: ({ at }) => `a service (web-${at}) gets a replica on every worker`,
  },
  "asks for a certificate": {
    weight: 1,
    happen: ({ world }, { machine }) => void world.askServing(machine),
    tell: ({ machine }) => `the kubelet of ${machine} asks for a serving certificate`,
  },
  "the API is away": {
    weight: 4,
    happen({ world, later }, { lasts }) {
      world.api.reachable = false;
      later(lasts, () => {
        world.api.reachable = true;
      });
    },
    tell: (happening) => `the cluster's API is away ${forDuration(happening)}`,
  },
  "a worker dies": {
    weight: 2,
    happen(scene, happening) {
      one(scene, happening)?.kill();
      scene.later(happening.lasts, () => scene.start());
    },
    tell: (happening) => `a process of Lightsout dies, and is started again after ${happening.lasts} s`,
  },
  "a worker dies in the middle": {
    weight: 3,
    happen(scene, happening) {
      const process = one(scene, happening);
      process?.killAfter(1 + happening.nth);
      scene.later(30, () => {
        process?.kill();
        scene.start();
      });
    },
    tell: ({ nth }) => `a process of Lightsout dies ${1 + nth} calls later, and another is started`,
  },
  "a worker freezes": {
    weight: 3,
    happen(scene, happening) {
      const process = one(scene, happening);
      process?.freeze({ guest: isGuest(happening) });
      scene.later(happening.lasts, () => process?.thaw());
    },
    tell: (happening) =>
      isGuest(happening)
        ? `the virtual machine of a process of Lightsout is paused ${forDuration(happening)}, and its clocks with it`
        : `a process of Lightsout stands still ${forDuration(happening)}`,
  },
  "a clock jumps": {
    weight: 1,
    happen: (scene, happening) => one(scene, happening)?.setClock((happening.nth - 32) * 20_000),
    tell: ({ nth }) => `a process of Lightsout has a clock that is ${(nth - 32) * 20} s off`,
  },
  "the configuration changes": {
    weight: 2,
    happen(scene) {
      for (const process of up(scene)) scene.reload(process);
    },
    tell: () => "lightsout.yaml is changed",
  },
} satisfies Record<string, Kind>;
