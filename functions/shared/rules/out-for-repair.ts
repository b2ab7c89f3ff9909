// The one definition of "out for repair". Notifications, `status`, the dashboard and the report all read it from the machine's status.
import {
  cordonedByUs,
  keepsGpuPodsOff,
  keepsGpuPodsOffForUs,
  type NodeView,
  noGpuPods,
  takesNewPods,
  workAnnotations,
} from "#adapters/cluster/port.ts";
import type { OutForRepair } from "#adapters/operator/port.ts";
import { type Hold, hourMs, type LedgerEntry, type MachineGpus, personText, present } from "#events";
import { setAside } from "./gpus/gpu-repair.ts";

export interface RepairFacts {
  readonly entry: LedgerEntry;
  readonly node: NodeView | undefined;
  readonly gpus: MachineGpus | undefined;
  /** A hold by annotation has no `since`. */
  readonly hold: (Pick<Hold, "by" | "reason"> & Partial<Pick<Hold, "since">>) | undefined;
  /** Set while someone else has cordoned the Node. `since` is absent until the cordon is recorded. */
  readonly foreignCordon?: { readonly since?: number } | undefined;
}

/** A cordon says nothing about a shutdown, so it explains a machine that is down only for this long. */
export const cordonExplainsMs = hourMs;

/** Whether the Node takes all the pods that it is meant for. */
export const takesItsPods = (node: NodeView | undefined): boolean => takesNewPods(node) && !keepsGpuPodsOff(node);

export const hasForeignCordon = (node: NodeView, site: string): boolean => node.unschedulable && cordonedByUs(node, site) === undefined;

type Cause = Pick<OutForRepair, "reason" | "text"> & { readonly since?: string | undefined };

const iso = (at: number | undefined): string | undefined => (at === undefined ? undefined : new Date(at).toISOString());

function gpuCause({ gpus, node }: RepairFacts): Cause | undefined {
  const [card] = setAside(gpus);
  if (card) return { reason: "gpu", text: `GPU ${card.address} is out of service`, since: iso(card.lemon?.at) };
  // Lightsout also sets the label during an automatic repair, which needs nobody.
  return keepsGpuPodsOff(node) && !keepsGpuPodsOffForUs(node)
    ? { reason: "gpu", text: `labelled ${noGpuPods} by someone else` }
    : undefined;
}

function cordonCause({ entry, foreignCordon, node }: RepairFacts): Cause | undefined {
  // Talos cordons its Node at any shutdown, and cluster-autoscaler before a sleep. Neither shows that somebody looks after the machine.
  const isFromShutdown = node?.ready !== "true" && node?.workMarks?.includes(workAnnotations.talos);
  if (!foreignCordon || isFromShutdown || entry.asleep) return undefined;
  return { reason: "cordon", text: "cordoned by someone else", since: iso(foreignCordon.since) };
}

/** Why and since when a machine is out for repair; `undefined` if it is not. */
export function outForRepairOf(facts: RepairFacts): OutForRepair | undefined {
  const { entry, hold } = facts;
  const candidates: (Cause | undefined)[] = [
    entry.quarantine && { reason: "quarantine", text: "quarantined", since: entry.quarantine.since },
    gpuCause(facts),
    hold && { reason: "hold", text: `held by ${personText(hold.by)}: ${hold.reason}`, since: hold.since },
    cordonCause(facts),
  ];
  const causes = candidates.filter((cause) => cause !== undefined);
  const [first] = causes;
  if (!first) return undefined;
  const [since] = causes.flatMap((cause) => cause.since ?? []).toSorted();
  return {
    reason: first.reason,
    reasons: causes.map(({ reason }) => reason),
    text: causes.map(({ text }) => text).join("; "),
    ...present({ since }),
  };
}

/** Whether the machine is cordoned, and neither a hold nor a quarantine says that it may be down. */
export const isMerelyCordoned = ({ reasons }: OutForRepair): boolean =>
  reasons.includes("cordon") && !reasons.includes("hold") && !reasons.includes("quarantine");
