import { expect } from "vitest";
import { podRead } from "#adapters/cluster/kubernetes/pods.ts";
import type { Scheduling } from "#adapters/scheduling/port.ts";
import { type Fate, fatesOf } from "#functions/recovery/rules/fates.ts";
import type { Call } from "./kubernetes.ts";
import { createObjects, nameOf, nodeOf, soon } from "./planner.ts";
import type { Case, Manifest } from "./planner-cases.ts";

/** `pessimistic`: the scheduler placed more pods than the forecast allowed, so an early eviction would have been withheld. */
export type ForecastVerdict = "agree" | "unknown" | "optimistic" | "pessimistic";

function judge(fates: ReadonlyMap<string, Fate>, placed: number): ForecastVerdict {
  const moving = [...fates.values()].filter((fate) => fate.is === "moves");
  const certain = moving.filter(({ room }) => room === "yes");
  if (placed > moving.length) return "pessimistic";
  if (placed < certain.length) return "optimistic";
  return certain.length === moving.length ? "agree" : "unknown";
}

/**
 * Runs a case with all Nodes awake, fails the Node of its first pod, and lets the scheduler place the replacements. Judges the forecast
 * from the watch and the one from a listing. Returns `undefined` if no pod with a controller runs.
 */
export async function failOneNode(it: Case, call: Call, scheduling: Scheduling) {
  const { clear, create, open, remove, settle, start } = createObjects(call);
  const { asleep, awake = [], objects = [] } = it;
  const nodes = [...awake, ...asleep];
  await clear();
  await start(nodes, objects);
  for (const pod of it.pods) await create(pod);
  const before = await settle(it, 500);
  const owned = before.filter((pod) => nodeOf(pod) && pod.metadata.ownerReferences);
  if (owned.length === 0) return undefined;
  await Promise.all(before.filter((pod) => !nodeOf(pod)).map(remove));
  const lost = nodeOf(owned[0]);
  const watched = () => [...(scheduling.seen()?.nodes.values() ?? [])].flatMap(({ pods }) => pods.map(({ name }) => name));
  const listed = await scheduling.list();
  await soon(watched).toEqual(expect.arrayContaining([...listed.nodes.values()].flatMap(({ pods }) => pods.map(({ name }) => name))));

  const displaced = owned.filter((pod) => nodeOf(pod) === lost);
  const pods = displaced.map((pod) => ({ ...podRead(pod, new Set()), hasStorage: false, controller: "other" as const }));
  const forecasts = [scheduling.seen(), { ...listed, lacksDevices: true }].map((load) =>
    fatesOf({ nodes: [lost], evictsEarly: false, canFence: true }, pods, {
      ...load,
      coming: [],
      sleepers: [],
      selects: scheduling.selects,
    }),
  );

  const taints = [{ key: "node.kubernetes.io/unreachable", effect: "NoSchedule" }];
  await open({ kind: "Node", metadata: { name: lost }, spec: { taints } });
  await Promise.all([...before, ...objects].filter((one) => one.kind === "Pod" && nodeOf(one) === lost).map(remove));
  const replacements = it.pods
    .filter((pod) => displaced.map(nameOf).includes(nameOf(pod)))
    .map((pod): Manifest => ({ ...pod, metadata: { ...pod.metadata, name: `${nameOf(pod)}-new` } }));
  for (const pod of replacements) await create(pod);
  const placed = (await settle({ ...it, pods: replacements }, 2300)).filter((pod) => ![lost, ""].includes(nodeOf(pod))).length;
  return { verdicts: forecasts.map((fates) => judge(fates, placed)), story: `${placed} of ${displaced.length} pods left ${lost}` };
}
