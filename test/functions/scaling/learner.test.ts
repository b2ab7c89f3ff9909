import { expect, test } from "vitest";
import { createLearner } from "#functions/scaling/controllers/learner.ts";

test("the Node of a sleeper that has started by itself is not remembered in the moment of its wake", async () => {
  let now = 0;
  const learnedAt = [];
  const learn = createLearner({ learn: async () => void learnedAt.push(now) }, { mono: () => now, now: () => now }, {});
  const member = { name: "gpu-1", scale: {}, entry: { want: "off", asleep: true }, node: { ready: true, template: { labels: {} } } };
  const round = (minute, state, learned) => {
    now = minute * 60_000;
    return learn({ now, members: new Map([[member.name, { ...member, state, learned: { template: {}, ...learned } }]]) }, new Map());
  };
  await round(0, "asleep", { sleep: {} });
  // The watch does not show the restored labels yet.
  await round(60, "serving");
  await round(65, "serving");
  expect(learnedAt).toEqual([65 * 60_000]);
});
