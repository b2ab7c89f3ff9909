import type { LogEntry } from "#adapters/power/port.ts";
import { scaleUpRequested, sleepRequested, wakeRequested } from "#events";
import type { FakeWorkload } from "#functions/testing/workloads.ts";
import { forAWhile, forDuration } from "./faults.ts";
import type { Happening, Kind } from "./happenings.ts";
import { order } from "./people.ts";
import { gpuLabel, poolIn } from "./pool.ts";
import type { Scene } from "./scene.ts";

const sizeOf = ({ nth }: Happening) => ({ replicas: 1 + (nth % 4), gpus: [1, 2, 4, 1][(nth >> 2) % 4] ?? 1, unmovable: nth >= 48 });
const nameOf = ({ at }: Happening) => `job-${at}`;
const described = (happening: Happening) => `${nameOf(happening)} (${sizeOf(happening).replicas} pods with ${sizeOf(happening).gpus} GPUs)`;

/** Runs the workload of a happening for so many seconds. */
export function deploy({ later, observed }: Scene, happening: Happening, seconds: number, more: Partial<FakeWorkload> = {}): void {
  const workload = { ...sizeOf(happening), nodeSelector: gpuLabel, ...more };
  observed.pool.deploy(nameOf(happening), workload);
  later(seconds, () => observed.pool.deploy(nameOf(happening), { ...workload, replicas: 0 }));
}

/** Something that happens to a sleeper, and that its BMC logs. */
const toSleeper = (what: string, entry: Omit<LogEntry, "severity">, also?: Kind["happen"]): Kind => ({
  weight: 2,
  happen(scene, happening) {
    const { clock, observed, world } = scene;
    const { machine } = happening;
    if (!observed.pool.sleeps(machine)) return;
    world.machine(machine).bmc.log.push({ ...entry, severity: "warning", at: new Date(clock.now()).toISOString() });
    observed.pool.touched.set(machine, observed.now());
    also?.(scene, happening);
  },
  tell: ({ machine }) => `${what.replace("%", machine)}, if it sleeps`,
});

const oddStatuses = ["OL OB", "OL DISCHRG OB", "OL DISCHRG", "OL OFF"];
const oddStatusOf = (nth: number) => oddStatuses[nth % oddStatuses.length] ?? "OL";

/** Additional happenings for sites with a pool that scales. */
export const onDemand = {
  "a workload comes": {
    weight: 22,
    happen: (scene, happening) => deploy(scene, happening, happening.lasts),
    tell: (happening) => `${described(happening)} comes ${forDuration(happening)}`,
  },
  "a workload flaps": {
    weight: 2,
    happen(scene, happening) {
      // The pauses are about as long as the idle time, so that pods also come while their machine falls asleep.
      const every = 840 + 5 * happening.nth;
      for (let time = 0; time < 8; time += 1) scene.later(time * every, () => deploy(scene, happening, 240));
    },
    tell: (happening) => `${described(happening)} comes eight times for 4 minutes`,
  },
  "a workload never schedules": {
    weight: 3,
    happen: (scene, happening) => deploy(scene, happening, happening.lasts, { neverSchedules: true }),
    tell: (happening) => `${described(happening)} comes ${forDuration(happening)}, and the scheduler refuses it everywhere`,
  },
  "machines are requested": {
    weight: 4,
    happen: ({ send }, { lasts, nth }) =>
      send(scaleUpRequested.type, { pool: "gpu", add: 1 + (nth % 3), for: `${lasts}s` }, { external: nth >= 32 }),
    tell: ({ lasts, nth }) => `${nth >= 32 ? "another program asks:" : "lightsout"} scale pool gpu +${1 + (nth % 3)} --for ${lasts}s`,
  },
  wake: order(5, wakeRequested.type, "lightsout wake %"),
  sleep: order(3, sleepRequested.type, "lightsout sleep %"),
  "sleep --drain": order(2, sleepRequested.type, "lightsout sleep % --drain", () => ({ drain: true })),
  "all are ordered at once": {
    weight: 2,
    happen({ send, world }, { nth }) {
      for (const { name } of poolIn(world)) send((nth % 2 ? wakeRequested : sleepRequested).type, { machine: name });
    },
    tell: ({ nth }) => `lightsout ${nth % 2 ? "wake" : "sleep"}, for every machine of the pool gpu at once`,
  },
  "no sleeper boots": {
    ...forAWhile(1, "", ({ world }, _, on) => {
      for (const { host } of poolIn(world)) host.neverBoots = on;
    }),
    tell: (happening) => `no machine of the pool gpu will boot ${forDuration(happening)}`,
  },
  "a sleeper loses mains": toSleeper("% loses mains for a moment", { message: "AC lost", power: "ac-lost" }),
  "a sleeper is opened": toSleeper("somebody opens %", { message: "Chassis intrusion", opened: true }),
  "a sleeper is switched on": toSleeper("somebody switches % on", { message: "Power button", power: "button" }, ({ world }, { machine }) =>
    world.machine(machine).press("on"),
  ),
  "a volume is stuck": forAWhile(4, "keeps a volume attached, if it takes pods,", ({ world }, machine, on) => {
    const box = world.machine(machine);
    box.volumes = on && box.up() && !box.node.unschedulable ? ["pvc-stuck"] : [];
  }),
  "mains fails": {
    weight: 3,
    happen({ later, observed }, { lasts }) {
      observed.pool.setMains(false);
      later(lasts, () => observed.pool.setMains(true));
    },
    tell: (happening) => `the UPS, if there is one, is on battery ${forDuration(happening)}`,
  },
  "the UPS contradicts itself": {
    weight: 0,
    happen({ later, observed }, { lasts, nth }) {
      observed.pool.sayOnMains(oddStatusOf(nth));
      later(lasts, () => observed.pool.sayOnMains("OL"));
    },
    tell: (happening) => `on mains the UPS, if there is one, says ${oddStatusOf(happening.nth)} ${forDuration(happening)}`,
  },
} satisfies Record<string, Kind>;
