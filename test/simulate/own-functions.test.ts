import { expect, test } from "vitest";
import type { FunctionSpec, Guard } from "#events";
import { happening } from "./kept.ts";
import { type History, simulate } from "./simulation.ts";

const calls = [1, 2, 3, 4, 5].map((nth) => happening(600 + 10 * nth, "a sensor calls a function", `worker-${nth}`, 20, nth));
const history: History = {
  ...{ seed: 1, days: 0.04, machines: 10, processes: 2, ownFunctions: true },
  happenings: [...calls, happening(2400, "hangs", "worker-2")],
};

test("a site's functions restart four machines once each and in turn, and a hang is still recovered", async () => {
  const { story, violations } = await simulate(history);
  const told = story.join("\n");
  expect(violations, told).toEqual([]);
  expect(told).toMatch(/worker-2 cold-boot \w+: finished ok: no restart was needed/);
  expect(told).toMatch(/worker-2 node-lost \w+: finished ok/);
});

const without = (guard: string) => ({ guards: (all: readonly Guard[]) => all.filter(({ name }) => name !== guard) });
/** The runtime does not take a function that aims for off for one that restarts. */
const disguised = {
  functions: (all: readonly FunctionSpec[]) => all.map((spec) => (spec.id === "cold-boot" ? { ...spec, aim: "off" as const } : spec)),
};

test.for([
  ["a site's function restarts no machine that has restarted since its event", disguised],
  ["restarts by a site's functions take turns", without("turns")],
  ["a site's functions keep to their budget", without("budget")],
] as const)("the judge checks that %s", async ([only, sabotage]) => {
  const happenings = sabotage === disguised ? calls.slice(1, 2) : calls;
  expect((await simulate({ ...history, happenings }, { only, sabotage })).violations).toMatchObject([{ invariant: only }]);
});
