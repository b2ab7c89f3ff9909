import { expect, test } from "vitest";
import type { Talos } from "#adapters/os/port.ts";
import type { FunctionSpec } from "#events";
import { happening } from "./kept.ts";
import type { Sabotage } from "./process.ts";
import { type History, simulate } from "./simulation.ts";
import { keepsItsSystem } from "./systems.ts";

const historyOf = (...machines: string[]): History => ({
  seed: 1,
  days: 0.04,
  machines: 10,
  processes: 1,
  systems: true,
  happenings: machines.map((machine, index) => happening(700 + index * 500, "upgrade of a system, agreed", machine, 20, 2)),
});

test("upgrades keep Secure Boot, and take an extension or a build only after a yes", async () => {
  const { story, violations } = await simulate(historyOf("cp-2", "worker-1", "worker-2", "worker-3"));
  expect(violations, story.join("\n")).toEqual([]);
  expect(story.join("\n")).toContain("it may lose the extension iscsi-tools");
});

const blind: Sabotage = {
  talos: (all) => ({ ...all, of: (...whose): Talos => ({ ...all.of(...whose), origin: async () => ({ secureBoot: false }) }) }),
};
const withoutQuestions = (spec: FunctionSpec): FunctionSpec => ({
  ...spec,
  handler: (context) => spec.handler({ ...context, step: { ...context.step, approve: async () => ({ by: "nobody" }) } }),
});
const hasty: Sabotage = { functions: (all) => all.map((spec) => (spec.id === "upgrade" ? withoutQuestions(spec) : spec)) };

test.each([
  ["does not read Secure Boot", "cp-2", blind, "cp-2 loses Secure Boot"],
  ["asks nobody", "worker-2", hasty, "worker-2 loses the installer"],
])("the judge notices an upgrade that %s", async (_, machine, sabotage, what) => {
  const { violations } = await simulate(historyOf(machine), { only: keepsItsSystem, sabotage });
  expect(violations).toMatchObject([{ what: expect.stringContaining(what) }]);
});
