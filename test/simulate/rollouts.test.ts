import { expect, test } from "vitest";
import { happening } from "./kept.ts";
import { withinMaxUnavailable } from "./rollouts.ts";
import { simulate } from "./simulation.ts";

const history = {
  seed: 1,
  days: 0.03,
  machines: 10,
  processes: 2,
  maxUnavailable: 3,
  happenings: [
    happening(120, "upgrades side by side", "worker-1"),
    happening(850, "a worker dies", "worker-1", 20, 5),
    happening(1500, "a configuration is rolled out", "worker-1", 20, 2),
  ],
};

test("rollouts side by side end well although a process dies", async () => {
  const { story, violations } = await simulate(history);
  expect(violations, story.join("\n")).toEqual([]);
  expect(story.join("\n").match(/ (upgrade|config-apply) \w+: finished ok/g), story.join("\n")).toHaveLength(14);
});

test("the judge notices a rollout that takes one machine more", async () => {
  const config = (given) => ({ ...given, upgrade: { ...given.upgrade, maxUnavailable: 4 } });
  expect((await simulate(history, { only: withinMaxUnavailable, sabotage: { config } })).violations).toHaveLength(1);
});

test("a rollout that waits for Jobs ends well although a process dies and a waiting machine hangs", async () => {
  const happenings = [
    ...["worker-2", "worker-3"].map((machine) => happening(60, "a Job runs", machine, 1800)),
    happening(120, "upgrades side by side", "worker-1"),
    happening(1000, "a worker dies", "worker-1", 20, 5),
    happening(1200, "hangs", "worker-2"),
  ];
  const { story, violations } = await simulate({ ...history, machines: 6, waitForJobs: "1h", happenings });
  const text = story.join("\n");
  expect(violations, text).toEqual([]);
  expect(text.match(/ upgrade \w+: finished superseded/g), text).toHaveLength(1);
  expect(text.match(/ upgrade \w+: finished ok/g), text).toHaveLength(3);
});
