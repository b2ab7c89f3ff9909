import { applyManifest, bucketCopy, groupByPlace, lightsout, minuteMs, type Problem, program, type RuntimeContext } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { hasReachedLimit, maxPerDay } from "../../rules/eviction/limits.ts";
import { evictionRecord } from "./records.ts";

interface Findings {
  /** Whether any machine has `evictAfter`. */
  readonly isUsed: boolean;
  /** The machines whose cordon should have been removed. */
  readonly stuck: readonly { readonly machine: string; readonly node: string }[];
}

/**
 * Reports what keeps early eviction from working: missing permissions, machines that have reached the daily limit, and cordons that could
 * not be removed.
 */
export async function findEvictionProblems({ isUsed, stuck }: Findings, runtime: RuntimeContext, ports: Ports): Promise<Problem[]> {
  const placeOf = (name: string) => ports.inventory.machine(name);
  const cordons = groupByPlace("cordon", "rack", stuck, placeOf).map(
    ({ first, who, ...group }): Problem => ({
      ...group,
      subject: `${group.subject} after an eviction`,
      severity: "normal",
      afterMs: 2 * minuteMs,
      what: `${who} back after an early eviction, but could not be uncordoned`,
      commands: [lightsout("why", first.machine), program("kubectl", "uncordon", first.node)],
    }),
  );
  return isUsed ? [...cordons, ...(await withoutPermissions(ports)), ...(await atLimit(runtime, ports))] : cordons;
}

async function withoutPermissions({ evictions }: Ports): Promise<Problem[]> {
  const missing = await evictions.missingPermissions();
  if (missing.length === 0) return [];
  return [
    {
      kind: "eviction-permissions",
      severity: "normal",
      machines: [],
      what: "evictAfter has no effect, because Lightsout may not read the owners of pods",
      why: `Missing: ${missing.join(", ")}`,
      commands: [{ text: applyManifest("rbac.yaml") }],
    },
  ];
}

async function atLimit({ clock, picture }: RuntimeContext, { inventory }: Ports): Promise<Problem[]> {
  const flapping = evictionRecord
    .allIn(await bucketCopy(picture, "seen"))
    .filter(
      ({ evictions, machine }) =>
        inventory.has(machine) && inventory.machine(machine).evictAfter && hasReachedLimit(evictions, clock.now()),
    );
  return groupByPlace("eviction-limit", "switch", flapping, (name) => inventory.machine(name)).map(({ first, who, ...group }) => ({
    ...group,
    severity: "normal",
    what: `${who} excluded from early eviction after ${maxPerDay} evictions in 24 hours`,
    why: "A link that flaps would move pods again and again. Recoveries are not affected",
    hands: "Check the cable and the switch port",
    commands: [lightsout("why", first.machine)],
  }));
}
