import { configRolloutRequested, type Fact, type RunName, rolloutRequested, runOfSource } from "#events";
import { createDice } from "#test/fuzz/mutate.ts";
import type { Happening, Kind } from "./happenings.ts";
import { answer } from "./people.ts";
import type { Scene } from "./scene.ts";
import type { History } from "./simulation.ts";

/** Orders a rollout, by default for the pool `general`, and approves it when it asks. */
export function orderRollout(scene: Scene, type: string, data: object): void {
  scene.send(type, { pool: "general", ...data });
  const agree = async () => {
    for (const run of await scene.unfinished()) if (run.status === "asking" && run.event.type === type) await answer(scene, run, true);
  };
  for (const seconds of [10, 120]) scene.later(seconds, agree);
}

/** Every second change is one that Talos before 1.14 takes only with a reboot. */
const patchOf = ({ at, nth }: Happening) => `${nth % 2 ? "files" : "sysctl"}: ${at}`;

/** Rollouts on a site whose workers may go side by side. */
export const sideBySide = {
  "upgrades side by side": {
    weight: 1,
    happen: (scene) => orderRollout(scene, rolloutRequested.type, { version: "v1.14.0" }),
    tell: () => "lightsout upgrade --pool general --to v1.14.0, and a yes",
  },
  "a configuration is rolled out": {
    weight: 1,
    happen(scene, happening) {
      const { configs, machines } = scene.world;
      for (const { facts, name } of machines()) if (facts.pool === "general") configs.patches.set(name, [patchOf(happening)]);
      orderRollout(scene, configRolloutRequested.type, { reboot: happening.nth % 3 === 0 });
    },
    tell: (happening) =>
      `a patch has ${patchOf(happening)}: lightsout config apply --pool general${happening.nth % 3 === 0 ? " --reboot" : ""}, and a yes`,
  },
  "a Job runs": {
    weight: 0,
    happen({ later, world }, { lasts, machine }) {
      const box = world.machine(machine);
      const pod = { name: `batch-of-${machine}`, owner: `Job/batch-of-${machine}` };
      if (box.isReady() && !box.node.unschedulable) box.pods.push(pod);
      later(lasts, () => {
        box.pods = box.pods.filter((one) => one !== pod);
      });
    },
    tell: ({ lasts, machine }) => `a Job runs on ${machine} for ${lasts} s, if that takes pods`,
  },
} satisfies Record<string, Kind>;

/** Tests name lower seeds, so those must stay as they are. */
const firstWithRollouts = 1_000_000;

/** Gives one site in four a `maxUnavailable`, and rollouts that begin shortly before some of its other happenings. It has its own dice. */
export function withRollouts(history: History): History {
  const dice = createDice(history.seed + 37_000_000);
  if (history.seed < firstWithRollouts || dice(4) !== 0) return history;
  const rollouts = history.happenings
    .filter((_, index) => index === 0 || dice(12) === 0)
    .map((one) => ({
      ...one,
      what: dice(2) === 0 ? ("upgrades side by side" as const) : ("a configuration is rolled out" as const),
      // The canary and its soak take about 13 minutes.
      at: Math.max(60, one.at - dice(1200)),
    }));
  return { ...history, maxUnavailable: 2 + dice(3), happenings: [...history.happenings, ...rollouts].toSorted((a, b) => a.at - b.at) };
}

export const withinMaxUnavailable = "no rollout has more machines away than maxUnavailable, or a control plane with another";

/** Returns a judge of journal entries. A machine is away by a rollout from the first act of its run until that run has ended well. */
export function createRolloutJudge({ maxUnavailable = 1 }: History, site: string): (run: RunName, fact: Fact) => string | undefined {
  /** For the run of each machine: the machines that its rollout has away. */
  const siblings = new Map<string, Set<string>>();
  const rollouts = new Map<string, Set<string>>();
  return ({ function: name, key, run }, fact) => {
    if (fact.is === "started") {
      if (name === "rollout" || name === "config-rollout") rollouts.set(run, new Set());
      const away = rollouts.get(runOfSource(site, fact.event.source) ?? "");
      if (away) siblings.set(run, away);
    }
    // A rollout that begins anew after a failure does so on a person's word.
    if (fact.is === "restarted") rollouts.get(run)?.clear();
    const away = siblings.get(run);
    if (fact.is === "finished" && fact.status === "ok") away?.delete(key);
    if (!away || fact.is !== "intent") return undefined;
    const names = [...away.add(key)];
    const most = names.some((machine) => machine.startsWith("cp-")) ? 1 : maxUnavailable;
    return names.length > most ? `${names.join(", ")} are away together, and ${most} may be` : undefined;
  };
}
