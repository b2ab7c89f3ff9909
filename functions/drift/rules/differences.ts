import type { NodeView } from "#adapters/cluster/port.ts";
import type { Declared } from "#adapters/machineconfig/port.ts";
import type { Build } from "#adapters/os/port.ts";
import { isOlder } from "#events";
import { planSystem } from "../../shared/rules/system-target.ts";
import { inLabels, inTaints } from "./node-drift.ts";

/** One way in which a machine differs from what is declared. `ahead`: it runs a newer version, which no upgrade changes. */
export interface Difference {
  readonly of: "talos" | "talos-ahead" | "image" | "kubernetes" | "kubernetes-ahead" | Reported["of"];
  readonly declared: string;
  readonly running: string;
}

/** A difference that only a comparison with the machine itself finds. */
interface Reported {
  readonly of: "version" | "schematic" | "firmware" | "extensions" | "configuration" | "labels" | "taints" | "boot-order" | "kubernetes";
  readonly declared: string;
  readonly running: string;
  readonly onlyVersions?: boolean | undefined;
}

/** The last observed state of a machine. */
export interface LastSeen {
  readonly talos: string | undefined;
  readonly kubernetes: string | undefined;
  readonly build: Build | undefined;
  readonly node: NodeView | undefined;
  readonly reported: readonly Reported[];
}

/**
 * Lists how a machine differs from its declaration. Leaves out differences that only follow from another difference, and values that were
 * never observed.
 */
export function differencesOf(declared: Declared, seen: LastSeen): Difference[] {
  const system = inVersion("talos", declared.version, seen.talos) ?? inImage(declared, seen.build);
  const versions = [system, inVersion("kubernetes", declared.kubernetes, seen.kubernetes)].filter((one) => one !== undefined);
  const stillTrue = (one: Reported): Difference[] => {
    const { of } = one;
    if (of === "labels" || of === "taints") {
      const now = seen.node && (of === "labels" ? inLabels : inTaints)(declared, seen.node);
      return now ? [{ of, ...now }] : [];
    }
    // The configuration also contains the versions, so do not report a version difference twice. An upgrade also leaves the old installer
    // in the configuration, but a running machine does not use it.
    if (of === "configuration") return versions.length === 0 && !one.onlyVersions ? [one] : [];
    return of === "boot-order" || (of === "extensions" && !system) ? [one] : [];
  };
  return [...versions, ...seen.reported.flatMap(stillTrue)];
}

function inVersion(of: "talos" | "kubernetes", declared: string | undefined, running: string | undefined): Difference | undefined {
  if (declared === undefined || running === undefined || declared === running) return undefined;
  if (isOlder(running, declared)) return { of, declared, running };
  return isOlder(declared, running) ? { of: `${of}-ahead`, declared, running } : undefined;
}

function inImage(declared: Declared, build: Build | undefined): Difference | undefined {
  if (!build) return undefined;
  const { isOtherPlatform, refusal, target } = planSystem(build, declared);
  if (refusal) return undefined;
  if (target.schematic !== build.schematic)
    return { of: "image", declared: schematicText(target.schematic), running: schematicText(build.schematic) };
  return isOtherPlatform && { of: "image", declared: `the platform ${target.platform}`, running: `the platform ${build.platform}` };
}

const schematicText = (id: string | null): string => (id === null ? "an image without a schematic" : `the schematic ${id.slice(0, 12)}`);
