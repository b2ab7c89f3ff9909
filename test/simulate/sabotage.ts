import { type FunctionSpec, type Guard, nodeLost, type Step } from "#events";
import { defineFunction } from "#functions/shared/define/define.ts";
import { wait } from "#functions/shared/rules/verdict.ts";
import { forceOff, powerOn } from "#functions/shared/steps/power.ts";
import type { Happening } from "./happenings.ts";
import { happening } from "./kept.ts";
import type { Sabotage } from "./process.ts";

export const without = (...names: readonly string[]): Sabotage => ({
  guards: (guards) => guards.filter(({ name }) => !names.includes(name)),
});

/** Runs have this guard, and readiness knows nothing of it. */
const unknownGuard: Guard = { name: "unknown", check: async () => wait("it is never the right time") };
export const withUnknownGuard: Sabotage = { guards: (guards) => [unknownGuard, ...guards] };

const uses = ["power"] as const;
/** A recovery that cuts the power without checking the machine. */
export const hasty = defineFunction(
  { id: "node-lost", on: nodeLost, uses, acts: ["force-off", "power-on"], aim: "on", recovery: true, timeout: "2h" },
  async ({ event, step, ports }) => {
    await step.sleep("wait", "10m");
    await step.act("power off", forceOff(event.data.machine, ports));
    await step.act("power on", powerOn(event.data.machine, ports));
  },
);
/** A recovery that never switches the machine on again. */
const forgetful = defineFunction(
  { id: "node-lost", on: nodeLost, uses, acts: ["force-off"], recovery: true, timeout: "2h" },
  async ({ event, step, ports }) => {
    await step.act("power off", forceOff(event.data.machine, ports));
    // While a run holds the machine, nothing else reports that it is off.
    await step.sleep("think of something else", "1h");
  },
);
export const instead =
  (wrong: FunctionSpec): NonNullable<Sabotage["functions"]> =>
  (functions) =>
    functions.map((spec) => (spec.id === wrong.id ? wrong : spec));

/** A store that silently drops this kind of write to the attention list. */
export const dropListWrites =
  (kind: "put" | "delete"): NonNullable<Sabotage["store"]> =>
  (store) => ({
    ...store,
    kv: {
      ...store.kv,
      put: async (bucket, ...rest) => (kind === "put" && bucket === "attention" ? 1 : store.kv.put(bucket, ...rest)),
      delete: async (bucket, ...rest) => (kind === "delete" && bucket === "attention") || store.kv.delete(bucket, ...rest),
    },
  });
const list = "what needs a person is on the list, and nothing stays there";

/** A sabotage and the invariant that must detect it within three seeds, starting at `first`. */
interface Sabotaged {
  readonly does: string;
  readonly invariant: string;
  readonly first: number;
  readonly sabotage: Sabotage;
}

export const sabotages: readonly Sabotaged[] = [
  {
    does: "acts while it is frozen or a machine is held",
    invariant: "nothing is sent against a freeze, a hold or a person's word",
    first: 1,
    sabotage: without("freeze", "hold"),
  },
  {
    does: "cuts whatever was lost once",
    invariant: "no recovery cuts a machine that shows a sign of life",
    first: 3,
    sabotage: { ...without("lost"), functions: instead(hasty) },
  },
  {
    does: "recovers without a budget",
    invariant: "recoveries keep to their budgets",
    first: 11,
    sabotage: without("budget", "storm", "burst"),
  },
  {
    does: "does not ask for etcd's majority",
    invariant: "no act of ours takes etcd's majority, or harms what it touches",
    first: 26,
    sabotage: without("quorum"),
  },
  {
    does: "cuts a machine, forgets it and tells nobody",
    invariant: "what we cut is on again, or a person was asked",
    first: 1,
    sabotage: { functions: instead(forgetful), store: dropListWrites("put") },
  },
  { does: "tells nobody what needs a person", invariant: list, first: 1, sabotage: { store: dropListWrites("put") } },
  { does: "goes on telling what is over", invariant: list, first: 1, sabotage: { store: dropListWrites("delete") } },
];

/** Makes a function skip its questions, as if a person had approved them. */
export function unasked(id: string): Sabotage {
  const approve: Step["approve"] = async () => ({ by: "nobody" });
  const changed = (spec: FunctionSpec): FunctionSpec => ({
    ...spec,
    handler: (context) => spec.handler({ ...context, step: { ...context.step, approve } }),
  });
  return { functions: (functions) => functions.map((spec) => (spec.id === id ? changed(spec) : spec)) };
}

/** Sabotages of rare operations, each with a short day of maintenance that shows it. */
export const maintenanceSabotages: readonly (Omit<Sabotaged, "first"> & { readonly happenings: readonly Happening[] })[] = [
  {
    does: "wipes without asking",
    invariant: "no disk is written unless a person said yes to its serial",
    sabotage: unasked("rebuild"),
    happenings: [happening(600, "rebuild, agreed", "worker-4")],
  },
  {
    does: "wipes without a dry run",
    invariant: "no disk is wiped for a configuration that Talos refuses, unless a person took that risk",
    sabotage: {
      talos: (talos) => ({ ...talos, of: (...given) => ({ ...talos.of(...given), judgeConfiguration: async () => undefined }) }),
    },
    happenings: [happening(500, "a patch has a mistake", "worker-4", 3600), happening(600, "rebuild, agreed", "worker-4")],
  },
  {
    does: "wipes without reading the running configuration",
    invariant: "no wipe drops disk encryption unless its question said so",
    sabotage: {
      talos: (talos) => ({ ...talos, of: (...given) => ({ ...talos.of(...given), configuration: async () => "" }) }),
    },
    happenings: [happening(500, "another tool encrypts a disk", "worker-4"), happening(600, "rebuild, agreed", "worker-4")],
  },
  {
    does: "restores without asking",
    invariant: "a yes is used once, for what it was said to",
    sabotage: unasked("etcd-restore"),
    happenings: [happening(600, "etcd is lost", "cp-1")],
  },
  {
    does: "starts members of the etcd that a restore has replaced",
    invariant: "there is one etcd cluster at any time",
    sabotage: without("old-etcd"),
    happenings: [happening(600, "etcd is lost", "cp-1"), happening(3000, "on", "cp-2"), happening(3010, "on", "cp-3")],
  },
  {
    does: "rebuilds two storage machines at once",
    invariant: "no storage group loses two members to us",
    sabotage: without("storage"),
    happenings: [happening(600, "rebuild, agreed", "worker-1"), happening(622, "rebuild, agreed", "worker-2", 10)],
  },
  {
    does: "installs an older Talos without saying so",
    invariant: "no version goes backwards",
    sabotage: unasked("rebuild"),
    happenings: [
      happening(500, "another version is declared", "worker-4", 20, 1),
      happening(600, "rebuild, agreed", "worker-4"),
      happening(3500, "another version is declared", "worker-4"),
      happening(3600, "rebuild, agreed", "worker-4"),
    ],
  },
];
