import { z } from "zod";
import { defineEvent } from "./define-event.ts";
import { machine, reason } from "./fields.ts";

/** Create a cluster from machines that are off: install them, start etcd once, and wait until every Node is Ready. */
export const bootstrapRequested = defineEvent("bootstrap-requested", {
  origin: "operator",
  schema: z.strictObject({ reason }),
  key: () => "cluster",
});

/** Start etcd on its first member: once in the life of a cluster, or again from a snapshot. */
export const etcdBootstrapRequested = defineEvent("etcd-bootstrap-requested", {
  schema: z.strictObject({
    machine,
    snapshot: z.string().optional(),
    /** The snapshot's checksum, the machine's uuid and serial, and the control planes that are off, as a person has agreed to them. */
    agreed: z.strictObject({ sha256: z.string(), identity: z.string(), off: z.array(machine).optional() }).optional(),
  }),
  key: (data) => data.machine,
});

/** Bring the whole cluster back after a power outage, in order. */
export const coldStartRequested = defineEvent("cold-start-requested", {
  origin: "operator",
  schema: z.strictObject({ reason }),
  key: () => "cluster",
});

/** Take a snapshot of etcd and store it. */
export const etcdSnapshotRequested = defineEvent("etcd-snapshot-requested", {
  origin: "operator",
  schema: z.strictObject({ reason }),
  key: () => "cluster",
});

/** A snapshot of etcd was stored and verified. */
export const etcdSnapshotTaken = defineEvent("etcd-snapshot-taken", {
  schema: z.strictObject({ name: z.string(), from: machine, bytes: z.number(), sha256: z.string(), where: z.string() }),
  key: () => "cluster",
});

/** Restore etcd from a snapshot, on control planes that have no etcd data. */
export const etcdRestoreRequested = defineEvent("etcd-restore-requested", {
  origin: "operator",
  schema: z.strictObject({ machine, snapshot: z.string().min(1), reason }),
  key: () => "cluster",
});

const lostControlPlane = z.strictObject({ machine, bootId: z.string().nullable(), daemonSets: z.array(z.string()).optional() });

/** The Kubernetes API is down, no etcd member reports a leader, and these control planes do not respond. `questions` need approval. */
export const quorumLost = defineEvent("quorum-lost", {
  schema: z.strictObject({
    machines: z.array(lostControlPlane.extend({ questions: z.array(z.string()), covers: z.array(z.string()) })).min(1),
  }),
  key: () => "cluster",
});

/** A control plane does not respond while etcd has no quorum. `bootId` and `daemonSets` are from when its Node was last Ready. */
export const controlPlaneLost = defineEvent("control-plane-lost", { schema: lostControlPlane, key: (data) => data.machine });
