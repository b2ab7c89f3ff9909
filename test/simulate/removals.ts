import type { RemovalEffect } from "#adapters/storage/port.ts";
import { powerOnRequested, removalRequested } from "#events";
import type { FakeWorld } from "#functions/testing/mod.ts";
import { crash } from "./firmware.ts";
import type { Happening, Kind } from "./happenings.ts";
import { type requestInvariants, takesAway } from "./invariants.ts";
import { agreed } from "./maintenance.ts";
import type { Scene } from "./scene.ts";

/** The machines that may hold a replica of the volume `db`. */
export const holders: readonly string[] = ["worker-4", "worker-5"];
const replicasIn = new WeakMap<FakeWorld, Set<string>>();
const rebuildSeconds = 600;

/** Gives the site a volume with two replicas. A replica is rebuilt when its machine has been back for ten minutes. */
export function prepareRemovals({ later, world }: Scene): void {
  const replicas = new Set(holders);
  replicasIn.set(world, replicas);
  const serves = (name: string): boolean => world.machine(name).node.exists && world.machine(name).isReady();
  world.storage.removalEffects = async (node): Promise<RemovalEffect[]> => {
    if (!replicas.has(node)) return [];
    if ([...replicas].some((other) => other !== node && serves(other))) return [{ what: "db loses a replica", atRisk: [] }];
    return [{ what: "No other Ready Node has a replica of db", atRisk: ["db"], fix: "Evict its replicas" }];
  };
  const rebuild = (wereBack: readonly string[]): void => {
    const back = holders.filter((name) => serves(name) && !world.machine(name).node.unschedulable);
    if ([...replicas].some(serves)) for (const name of back) if (wereBack.includes(name)) replicas.add(name);
    later(rebuildSeconds, () => rebuild(back));
  };
  rebuild([]);
}

const wipes = ({ nth }: Happening): boolean => nth % 4 >= 2;
const commandOf = (happening: Happening, machines = happening.machine): string =>
  `lightsout remove ${machines}${wipes(happening) ? " --wipe" : ""}`;

/** A machine that keeps its system is powered on again later, and rejoins. */
function remove({ later, send }: Scene, happening: Happening, machine = happening.machine): void {
  send(removalRequested.type, { machine, wipe: wipes(happening) });
  if (!wipes(happening)) later(happening.lasts + 1800, () => send(powerOnRequested.type, { machine }));
}

/** Removals, for a site with maintenance. */
export const inRemovals = {
  removal: agreed(1, "remove", { happen: (scene, happening) => remove(scene, happening), tell: (happening) => commandOf(happening) }),
  "removal with a crash": agreed(2, "remove", {
    happen(scene, happening) {
      remove(scene, happening);
      scene.later(10 + happening.nth, () => crash(scene, 1 + happening.nth));
    },
    tell: (happening) => `${commandOf(happening)}, and Lightsout crashes after ${10 + happening.nth} s`,
  }),
  "removal of both replicas": agreed(2, "remove", {
    happen(scene, happening) {
      for (const machine of holders) remove(scene, happening, machine);
    },
    tell: (happening) => commandOf(happening, holders.join(" and ")),
  }),
} satisfies Record<string, Kind>;

export const keepsLastReplica = "no removal takes the last replica, unless a person has given up its data";

export const removalInvariants: typeof requestInvariants = {
  [keepsLastReplica]({ function: name, machine, run, verb }, { observed, world }) {
    const replicas = replicasIn.get(world);
    if (name !== "remove" || !takesAway.has(verb) || !replicas?.delete(machine) || replicas.size > 0) return undefined;
    const isGivenUp = observed.runs.get(run)?.yes.some((ask) => ask.includes(`Give up the data on ${machine}?`));
    return isGivenUp ? undefined : `${verb} reaches ${machine}, which has the last replica of db`;
  },
};
