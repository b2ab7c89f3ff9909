import { expect, test } from "vitest";
import { happening } from "./kept.ts";
import { simulate } from "./simulation.ts";

const history = {
  seed: 1,
  days: 0.05,
  machines: 10,
  processes: 2,
  happenings: [
    happening(600, "a budget keeps a last replica", "worker-1", 20, 3),
    happening(1900, "a budget keeps a last replica", "worker-2", 20, 0),
    happening(3200, "the API answers 429", "worker-3", 240, 5),
  ],
};

test("a budget stops a drain until somebody agrees to break it, and a 429 only delays one", async () => {
  const { story, violations } = await simulate(history);
  const told = story.join("\n");
  expect(violations, told).toEqual([]);
  const ends = [...told.matchAll(/(worker-\d) power-cycle \w+: finished (\w+)/g)].map(([, machine, end]) => `${machine} ${end}`);
  expect(ends, told).toEqual(["worker-1 denied", "worker-2 ok", "worker-3 ok"]);
});

test("the judge notices a budget that passes for a harmless pod", async () => {
  const blind = (spec) => ({
    ...spec,
    handler({ step, ...context }) {
      const approve = (name, asked) => step.approve(name, { ...asked, ask: "Stop them and continue?" });
      return spec.handler({ ...context, step: { ...step, approve } });
    },
  });
  const only = "a drain ends against a budget only after a yes that names it";
  const functions = (all) => all.map((spec) => (spec.id === "power-cycle" ? blind(spec) : spec));
  expect((await simulate(history, { only, sabotage: { functions } })).violations).toMatchObject([{ invariant: only }]);
});
