import { expect, test } from "vitest";
import { happening } from "./kept.ts";
import { withSick } from "./sick-kept.ts";
import { simulate } from "./simulation.ts";

const site = (...happenings) => ({ ...withSick(happenings, { days: 0.04, operator: false }), checks: true });
const hangs = site(happening(600, "the reboot of its upgrade hangs", "worker-1", 20, 1));
const fails = site(happening(600, "a check fails", "worker-1", 1200, 0), happening(660, "a check fails", "worker-2", 480, 1));

async function endsOf(history) {
  const { story, violations } = await simulate(history);
  const told = story.join("\n");
  expect(violations, told).toEqual([]);
  return [...told.matchAll(/(worker-\d (?:upgrade|check)) \w+: finished (\w+)/g)].map(([, run, end]) => `${run} ${end}`).toSorted();
}

/** Gives `upgrade` other steps. */
const upgradeWith = (change) => ({
  functions: (all) =>
    all.map((spec) => {
      const handler = (context) => spec.handler({ ...context, step: { ...context.step, ...change(context.step) } });
      return spec.id === "upgrade" ? { ...spec, handler } : spec;
    }),
});

test("an upgrade that hangs in kexec succeeds after a yes to one cycle", async () => {
  expect(await endsOf(hangs)).toEqual(["worker-1 upgrade ok"]);
});

test("a false condition refuses an upgrade, and a machine whose Job has failed comes back through `check`", async () => {
  expect(await endsOf(fails)).toEqual(["worker-1 upgrade refused", "worker-2 check ok", "worker-2 upgrade failed"]);
});

test.for([
  ["an upgrade cuts the power once, and only with consent", hangs, () => ({ approve: async () => ({ by: "itself" }) })],
  [
    "nothing is installed while a condition has been false since before the order",
    fails,
    (step) => ({ until: async (name, ...rest) => (name.startsWith("check ") ? { is: "passed" } : step.until(name, ...rest)) }),
  ],
])("the judge notices a breach of: %s", async ([only, history, change]) => {
  expect((await simulate(history, { only, sabotage: upgradeWith(change) })).violations).toMatchObject([{ invariant: only }]);
});
