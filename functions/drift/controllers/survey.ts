import type { Machine } from "#adapters/inventory/port.ts";
import type { Declared } from "#adapters/machineconfig/port.ts";
import { talosRecord } from "#adapters/os/port.ts";
import { bucketCopy, completeKey, mapInSlices, type RunSummary, type RuntimeContext } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { readVersions } from "../probes/machine-versions.ts";
import { type Difference, differencesOf, type LastSeen } from "../rules/differences.ts";
import { followReports } from "./reports.ts";

export type Surveying = Pick<Ports, "inventory" | "cluster" | "configs" | "policy">;

/** A machine's declaration, together with its last observed state. */
export interface Surveyed {
  readonly machine: Machine;
  readonly declared: Declared;
  readonly seen: LastSeen;
  readonly differences: readonly Difference[];
  /**
   * Digests of the declared and the running configuration. The declared digest is computed only if proposals are enabled or the machine has
   * reported drift.
   */
  readonly configuration: { readonly declared: string | undefined; readonly running: string | undefined };
  /** The machine has failed to come up with the declared version before. */
  readonly hasRolledBack: boolean;
}

export interface Survey {
  readonly machines: readonly Surveyed[];
  readonly openRuns: readonly RunSummary[];
  /** Some machines have `talos.follow`. They are not among `machines`. */
  readonly someFollow?: boolean;
}

/**
 * Returns a function that compares the declarations with the fleet picture, without contacting any device. That function returns
 * `undefined` while the Nodes cannot be read.
 */
export function createSurvey(runtime: RuntimeContext, ports: Surveying, hasCluster = true): () => Promise<Survey | undefined> {
  const { cluster, configs, inventory, policy } = ports;
  const readReports = followReports(runtime);
  return async () => {
    const owned = inventory.machines().filter(({ name }) => !configs.followed?.has(name));
    const versioned = owned.filter(({ name }) => configs.has(name) || configs.versions(name)?.version !== undefined);
    if (versioned.length === 0) return { machines: [], openRuns: [] };
    const { nodes = [], reachable = false } = cluster.seen() ?? {};
    if (hasCluster && !reachable) return undefined;
    // Read the runs first. If a run has ended, the records that are read afterwards then already include its changes.
    const runs = [...(await runtime.picture.records<RunSummary>("runs")).values()];
    const [noted, versionsOf, reports] = await Promise.all([
      bucketCopy(runtime.picture, "seen"),
      readVersions({ runtime, ports }),
      readReports(),
    ]);
    // A machine without a declared image may run another operating system, so include it only once Talos was seen on it.
    const declaring = versioned.filter(({ name }) => configs.has(name) || talosRecord.in(noted, name)?.boot !== undefined);
    const names = declaring.map(({ name }) => name);
    const digests = await configs.digests(names.filter((name) => policy.upgrade.propose || reports.drift.has(name)));
    const nodeOf = new Map(nodes.map((node) => [node.machine, node]));
    const machines = await mapInSlices(runtime.clock, declaring, (machine): Surveyed => {
      const { name } = machine;
      const declared = configs.declared(name);
      const node = nodeOf.get(name);
      const { boot, build = boot && { schematic: boot.schematic ?? null }, configuration } = talosRecord.in(noted, name) ?? {};
      const { kubernetes, talos } = versionsOf({ machine, node }, { node: node?.ready === "true" ? "ready" : "not-ready", states: [] });
      const seen = { talos: talos.running, kubernetes: kubernetes.running, build, node, reported: reports.drift.get(name) ?? [] };
      return {
        machine,
        declared,
        seen,
        differences: differencesOf(declared, seen),
        configuration: { declared: digests.get(name), running: configuration },
        hasRolledBack: reports.rolledBack.get(name) === declared.version,
      };
    });
    const openRuns = runs.flatMap(({ key, value }) => (key === completeKey || value.status === "finished" ? [] : value));
    return { machines, openRuns, someFollow: owned.length < inventory.machines().length };
  };
}

export const differs = ({ differences }: Surveyed, ...aspects: readonly Difference["of"][]): boolean =>
  differences.some(({ of }) => aspects.includes(of));

/** The functions that change what machines run: for a pool or the cluster, and for one machine. */
export const changing = {
  many: ["rollout", "kubernetes-upgrade", "config-rollout", "bootstrap"],
  one: ["upgrade", "component-upgrade", "config-apply", "rebuild", "install"],
};

/** Whether any open run is changing what machines run, or is waiting for approval to do so. */
export const isChanging = ({ openRuns }: Survey): boolean =>
  openRuns.some((run) => changing.many.includes(run.function) || changing.one.includes(run.function));
