import { createDice } from "#test/fuzz/mutate.ts";
import type { Shown } from "./attention.ts";
import { forDuration } from "./faults.ts";
import type { Happening, Kind } from "./happenings.ts";
import type { Site } from "./invariants.ts";
import { gpuLabel, gpuMachines, poolIn } from "./pool.ts";
import type { History } from "./simulation.ts";

/** The planner tries the machines with one GPU first, then the one with two. */
const fewestOf = ({ nth }: Happening) => (nth % 2 === 0 ? 2 : 4);
/** No other workload has this name, because theirs end with the second in which they come. */
const nameOf = ({ at }: Happening) => `job-0${at}`;

/** Pods with a demand that the planner does not see. */
export const withHiddenDemands = {
  "a workload needs a larger kind of machine": {
    weight: 0,
    happen({ later, observed }, happening) {
      const refusedOn = gpuMachines.filter(({ gpus }) => gpus < fewestOf(happening)).map(({ name }) => name);
      const workload = { replicas: 1, gpus: 1, nodeSelector: gpuLabel, refusedOn };
      observed.pool.deploy(nameOf(happening), workload);
      later(happening.lasts, () => observed.pool.deploy(nameOf(happening), { ...workload, replicas: 0 }));
    },
    tell: (happening) =>
      `${nameOf(happening)} (1 pod with 1 GPU) comes ${forDuration(happening)}, and runs only on machines with ${fewestOf(happening)} or more`,
  },
} satisfies Record<string, Kind>;

/** Tests name lower seeds, so those must stay as they are. */
const firstWithWrongGuesses = 1_000_000;

/** Gives a site whose pool scales two such workloads a day, with their own dice. */
export function withWrongGuesses(history: History): History {
  const { capacity, days, happenings, seed } = history;
  if (seed < firstWithWrongGuesses || !capacity) return history;
  const dice = createDice(seed + 37_000_000);
  const more = Array.from(
    { length: Math.ceil(2 * days) },
    (): Happening => ({
      at: 600 + dice(Math.floor(days * 86_400) - 600),
      what: "a workload needs a larger kind of machine",
      machine: "gpu-1",
      lasts: 1200 + dice(7200),
      nth: dice(64),
    }),
  );
  return { ...history, happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at) };
}

/** Finds a workload that Lightsout has given up after fewer than three wakes, while an intact machine of a kind that it needs sleeps. */
export function givenUpEarly({ attention }: Shown, { observed, world }: Site): string | undefined {
  const { gpuFailures, holds, lastFaultAt, pool, retired, runs } = observed;
  const isIntact = (name: string) =>
    ![lastFaultAt, holds, retired].some((those) => those.has(name)) && !gpuFailures.some(({ machine }) => machine === name);
  for (const [name, { refusedOn }] of pool.workloads) {
    // The entry names machines only if their wakes have failed.
    const isGivenUp = attention.some(({ id, machines }) => id === `demand/default/Deployment/${name}` && machines.length === 0);
    if (!refusedOn || !isGivenUp || world.workloads.pending(name).length === 0) continue;
    const woken = [...runs.values()].filter((run) => run.function === "wake" && run.planned?.match(/job-\d+/g)?.includes(name));
    const helps = poolIn(world).find((box) => !refusedOn.includes(box.name) && pool.sleeps(box.name) && isIntact(box.name));
    if (helps && woken.length < 3 && woken.every(({ machine }) => refusedOn.includes(machine ?? ""))) {
      return `${name} is given up after ${woken.length} wakes, and ${helps.name} sleeps`;
    }
  }
  return undefined;
}
