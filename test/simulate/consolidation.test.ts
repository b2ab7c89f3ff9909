import { expect, test } from "vitest";
import { rareMachine } from "./consolidation.ts";
import { noJobIsEvicted, noMoveIsRepeated, noTaintIsLeft, onlyWhereAllowed } from "./consolidation-invariants.ts";
import { besidePool } from "./happenings.ts";
import { happening } from "./kept.ts";
import { simulate } from "./simulation.ts";

const site = { seed: 1, days: 0.03, machines: besidePool, processes: 1, capacity: { min: 0, consolidate: true } };
const taken = (nth) => ({ ...happening(1200, "a rare GPU is taken", rareMachine, 3600), nth });

test("two instances make room once", async () => {
  const { story, violations } = await simulate({ ...site, processes: 2, happenings: [taken(0)] }, { settles: false });
  const ends = story.filter((line) => /make-room.*finished/.test(line));
  expect([ends, violations], story.join("\n")).toEqual([[expect.stringContaining("to make room for default/job-1560-0")], []]);
});

/** Changes the handler of one runbook. */
const changing = (id, change) => ({
  functions: (all) => all.map((spec) => (spec.id === id ? { ...spec, handler: (context) => change(context, spec.handler) } : spec)),
});
const taintsAnother = changing("wake", async (context, handler) => {
  await context.ports.scheduling.setSurplus("worker-1", true);
  context.ports.scheduling.setSurplus = async () => undefined;
  return handler(context);
});
const evictsJob = changing("make-room", ({ ports, ...context }, handler) => {
  const evict = (machine, pod) => ports.cluster.evict(machine, { ...pod, name: "job-1560-0" });
  return handler({ ...context, ports: { ...ports, cluster: { ...ports.cluster, evict } } });
});
/** Its evictions miss their pods, and it keeps no record of them. */
const forgets = changing("make-room", ({ ports, ...context }, handler) => {
  const cluster = { ...ports.cluster, pods: async () => [], evict: (machine, pod) => ports.cluster.evict(machine, { ...pod, uid: "" }) };
  return handler({ ...context, ports: { ...ports, cluster, capacity: { ...ports.capacity, changeMoves: async () => undefined } } });
});

test.each([
  [onlyWhereAllowed, taintsAnother],
  [noTaintIsLeft, taintsAnother],
  [noJobIsEvicted, evictsJob],
  [noMoveIsRepeated, forgets],
])("a violation is found of: %s", async (invariant, sabotage) => {
  const { violations } = await simulate({ ...site, days: 0.05, happenings: [taken(0)] }, { sabotage, only: invariant, settles: false });
  expect(violations).toMatchObject([{ invariant }]);
});
