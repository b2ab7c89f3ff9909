import { expect, test } from "vitest";
import type { FunctionSpec } from "#events";
import { nothingAnswers } from "#functions/shared/rules/journals.ts";
import type { LossEvidence } from "#functions/shared/rules/recovery/loss.ts";
import { happening } from "./kept.ts";
import { simulate } from "./simulation.ts";

test("two instances take each fast path, and leave a restart alone that has not opted in", async () => {
  const verdicts: unknown[] = [];
  const recording = (spec: FunctionSpec): FunctionSpec => ({
    ...spec,
    handler({ step, ...context }) {
      const until: typeof step.until = async (name, ...rest) => {
        const found = await step.until(name, ...rest);
        if (name.startsWith(nothingAnswers)) verdicts.push((found as LossEvidence | undefined)?.early);
        return found;
      };
      return spec.handler({ ...context, step: { ...step, until } });
    },
  });
  const happenings = [
    happening(600, "panics and restarts", "worker-2", 20, 0),
    happening(1000, "hangs", "worker-2"),
    happening(1800, "panics and restarts", "worker-3", 20, 0),
    happening(2600, "loses power", "worker-1", 200, 1),
  ];
  const functions = (all: readonly FunctionSpec[]) => all.map((spec) => (spec.id === "node-lost" ? recording(spec) : spec));
  const { story, violations } = await simulate(
    { seed: 1, days: 0.04, machines: 10, processes: 2, restarts: true, fastPaths: true, pace: "leases", happenings },
    { sabotage: { functions } },
  );
  expect([verdicts.filter(Boolean), violations], story.join("\n")).toEqual([["hung", "restarting", "off"], []]);
});
