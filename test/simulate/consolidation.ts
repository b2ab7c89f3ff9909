import { configRolloutRequested, rolloutRequested } from "#events";
import { createDice } from "#test/fuzz/mutate.ts";
import { deploy } from "./demand.ts";
import type { Happening, Kind } from "./happenings.ts";
import { gpuMachines, poolIn } from "./pool.ts";
import { orderRollout } from "./rollouts.ts";
import type { History } from "./simulation.ts";

/** The histories of lower seeds stay as they are. */
const firstWithConsolidation = 11_000_000;

export const rareMachine = "gpu-3";
const oneGpu = { replicas: 1, gpus: 1, unmovable: false };
const needsRare = { ...oneGpu, nodeSelector: { "kubernetes.io/hostname": rareMachine } };
/** Seconds from the start of "a rare GPU is taken" until its last pod comes. */
const blockedAfter = 360;

export const inConsolidation = {
  "a rare GPU is taken": {
    weight: 0,
    happen(scene, happening) {
      const { at, lasts, nth } = happening;
      const start = (after: number, workload: object) =>
        scene.later(after, () => scene.isRepaired || deploy(scene, { ...happening, at: at + after }, lasts, workload));
      start(1, needsRare);
      start(300, { ...oneGpu, replicas: 2 + (nth % 2), unmovable: nth >= 48 });
      start(blockedAfter, { ...needsRare, unmovable: true, ...(nth % 8 === 6 && { neverSchedules: true }) });
    },
    tell: ({ nth }) => `a pod wakes ${rareMachine}, ${nth >= 48 ? "Jobs" : "services"} fill it, and then a Job needs it`,
  },
  "a service outlasts a burst": {
    weight: 0,
    happen(scene, happening) {
      const { at, nth } = happening;
      deploy(scene, happening, 1200, { replicas: 2, gpus: 3, unmovable: true });
      const service = { ...oneGpu, replicas: 2 + (nth % 2), unmovable: nth >= 48 };
      scene.later(600, () => scene.isRepaired || deploy(scene, { ...happening, at: at + 600 }, 3 * 3600, service));
    },
    tell: ({ nth }) => `a burst wakes the large machines, and ${nth >= 48 ? "Jobs" : "services"} stay on them for three hours`,
  },
  "the pool gets a rollout": {
    weight: 0,
    happen(scene, { at, nth }) {
      if (nth % 2 === 0) return orderRollout(scene, rolloutRequested.type, { pool: "gpu", version: "v1.14.0" });
      for (const { name } of poolIn(scene.world)) scene.world.configs.patches.set(name, [`sysctl: ${at}`]);
      orderRollout(scene, configRolloutRequested.type, { pool: "gpu", reboot: true });
    },
    tell: ({ nth }) => `lightsout ${nth % 2 === 0 ? "upgrade --to v1.14.0" : "config apply --reboot"} --pool gpu, and an approval`,
  },
} satisfies Record<string, Kind>;

const disturbances = ["hangs", "loses power", "is cut off", "the pool gets a rollout"] as const;

/** Lets two of three scaling pools consolidate. Each workload that it adds meets a failure, a rollout, or another happening of the seed. */
export function withConsolidation(history: History): History {
  const { capacity, days, happenings, seed } = history;
  if (seed < firstWithConsolidation || !capacity) return history;
  const dice = createDice(seed + 127_000_000);
  const consolidate = dice(3) > 0;
  const more = Array.from({ length: Math.ceil(4 * days) }).flatMap((_, index): Happening[] => {
    const isRare = index % 2 === 0;
    const what = isRare ? "a rare GPU is taken" : "a service outlasts a burst";
    const untilMove = isRare ? blockedAfter + dice(150) : 4800 + dice(120);
    const other = dice(2) === 0 ? happenings[dice(happenings.length)] : undefined;
    const movesAt = Math.max(untilMove + 60, other?.at ?? dice(Math.floor(days * 86_400)));
    const about = { machine: isRare && dice(2) === 0 ? rareMachine : gpuMachines[dice(gpuMachines.length)].name, nth: dice(64) };
    const disturbance = { ...about, at: movesAt, lasts: 90, what: disturbances[dice(disturbances.length)] };
    return [{ ...about, what, at: movesAt - untilMove, lasts: 3600 }, ...(other ? [] : [disturbance])];
  });
  return { ...history, capacity: { ...capacity, consolidate }, happenings: [...happenings, ...more].toSorted((a, b) => a.at - b.at) };
}
