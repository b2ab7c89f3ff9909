import { expect, test } from "vitest";
import type { FunctionSpec } from "#events";
import type { Ports } from "#functions/shared/define/define.ts";
import { happening } from "./kept.ts";
import { type History, simulate } from "./simulation.ts";

const history: History = {
  seed: 1,
  days: 0.05,
  machines: 10,
  processes: 2,
  restarts: true,
  happenings: ["worker-1", "worker-2", "worker-3"].flatMap((machine, index) =>
    [1, 0].map((nth) => happening(1200 + index * 900 - nth * 400, "panics and restarts", machine, 20, nth)),
  ),
};

test("machines that restart by themselves, cold or by kexec, are left alone", async () => {
  const { acts, story, violations } = await simulate(history);
  expect({ acts, violations }, story.join("\n")).toEqual({ acts: 0, violations: [] });
  expect(story.join("\n")).toContain("started node-lost for worker-3");
});

test("the judge notices a patience that ignores how long a machine boots", async () => {
  const impatient = (spec: FunctionSpec): FunctionSpec => ({
    ...spec,
    handler(context) {
      const inventory = { ...(context.ports as unknown as Ports).inventory, patience: () => "90s" };
      return spec.handler({ ...context, ports: { ...context.ports, inventory } });
    },
  });
  const only = "a machine that restarts by itself in its usual time is never cut";
  const functions = (all: readonly FunctionSpec[]) => all.map((spec) => (spec.id === "node-lost" ? impatient(spec) : spec));
  expect((await simulate(history, { only, sabotage: { functions } })).violations).toHaveLength(1);
});
