import { createDice } from "#test/fuzz/mutate.ts";
import type { Kind } from "./happenings.ts";
import type { History } from "./simulation.ts";

/** Lightsout itself gets a new version. */
export const ofLightsout = {
  "Lightsout is upgraded": {
    weight: 1,
    happen(scene, { nth }) {
      const up = () => scene.processes.filter(({ state }) => state === "up");
      for (const process of up()) process.killAfter(1 + nth);
      scene.later(30, () => {
        scene.upgrades += 1;
        for (const process of up()) process.kill();
        for (let count = 1 + (nth % 2); count > 0; count -= 1) scene.start();
      });
    },
    tell: ({ nth }) =>
      `every process of Lightsout dies ${1 + nth} calls later, and ${1 + (nth % 2)} start with a new revision of every function`,
  },
} satisfies Record<string, Kind>;

/** Tests name lower seeds, so those must stay as they are. */
const firstWithUpgrades = 900_000;

/** Lets an upgrade follow every fourth happening within four minutes, while its runs are open. It has its own dice. */
export function withUpgrades(history: History): History {
  if (history.seed < firstWithUpgrades) return history;
  const dice = createDice(history.seed + 13_000_000);
  const upgrades = history.happenings
    .filter(() => dice(4) === 0)
    .map((one) => ({ ...one, what: "Lightsout is upgraded" as const, at: one.at + dice(240), nth: dice(64) }));
  return { ...history, happenings: [...history.happenings, ...upgrades].toSorted((one, other) => one.at - other.at) };
}
