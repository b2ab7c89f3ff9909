import { z } from "zod";
import { defineEvent } from "./define-event.ts";
import { awakeFor, machine, machineOrder, reason } from "./fields.ts";

/**
 * A Node is no longer Ready and its lease is no longer renewed, or another program reports the machine as unresponsive. The recovery
 * verifies this before it acts.
 */
export const nodeLost = defineEvent("node-lost", {
  origin: "external",
  schema: z.strictObject({
    machine,
    incident: z.string().optional(),
    round: z.int().positive().optional(),
    reason,
    /** When the loss was detected. */
    openedAt: z.iso.datetime().optional(),
    /** An operator has confirmed that the machine is off, so this round replaces a run that waits. It approves nothing. */
    confirmed: z.boolean().optional(),
  }),
  key: (data) => data.machine,
});

/** A Node reports that it is not ready. If this persists, the machine is diagnosed, and repaired as far as `repair` allows. */
export const nodeSick = defineEvent("node-sick", {
  schema: z.strictObject({ machine, reason: z.string() }),
  key: (data) => data.machine,
});

/** A Node is Ready (again). */
export const nodeReady = defineEvent("node-ready", {
  schema: z.strictObject({ machine, bootID: z.string() }),
  key: (data) => data.machine,
});

/** A machine is back after the run `recovery`, a recovery, wake or restart, has ended. The other fields are what that run noted before. */
export const nodeReturnedLate = defineEvent("node-returned-late", {
  schema: z.strictObject({
    machine,
    recovery: z.string(),
    bootBefore: z.string().nullable(),
    systemBefore: z.string().nullable(),
    daemonSets: z.array(z.string()).optional(),
    awakeFor: awakeFor.optional(),
  }),
  key: (data) => data.machine,
});

/** A machine that a run left fenced has booted, and cannot return to service yet. `bootBefore` is the boot that was fenced. */
export const fencedNodeBooted = defineEvent("fenced-node-booted", {
  schema: z.strictObject({ machine, bootBefore: z.string() }),
  key: (data) => data.machine,
});

/** A machine's lease, kubelet and Talos have been silent for its `evictAfter`. `lease` is its last renewal. */
export const nodeSilent = defineEvent("node-silent", {
  schema: z.strictObject({ machine, lease: z.string() }),
  key: (data) => data.machine,
});

/** A machine is back, and still has the cordon of an early eviction. */
export const evictedNodeReturned = defineEvent("evicted-node-returned", {
  schema: z.strictObject({ machine }),
  key: (data) => data.machine,
});

/** A machine stopped responding before Lightsout ever saw it healthy. It is reported, but not recovered. */
export const nodeLostBefore = defineEvent("node-lost-before", {
  schema: z.strictObject({ machine, reason: z.string() }),
  key: (data) => data.machine,
});

/** Stop recovering and waking a machine until an operator powers it on. It keeps its power state, pods, Node and etcd member. */
export const nodeRetired = defineEvent("node-retired", {
  origin: "operator",
  intends: "off",
  schema: machineOrder,
  key: (data) => data.machine,
});

/** Recover an unresponsive machine, even during a mass failure or when the budget is exhausted. */
export const recoveryRequested = defineEvent("recovery-requested", {
  origin: "operator",
  schema: machineOrder,
  key: (data) => data.machine,
});

/** Recover several unresponsive machines, one at a time, in the given order. */
export const recoveriesRequested = defineEvent("recoveries-requested", {
  origin: "operator",
  schema: z.strictObject({ machines: z.array(machine).min(1), reason }),
  key: () => "fleet",
});

/** The cluster's API can no longer be read, or can be read again. This says nothing about any Node. */
export const clusterSeen = defineEvent("cluster-seen", {
  schema: z.strictObject({ reachable: z.boolean(), detail: z.string() }),
  key: () => "cluster",
});
