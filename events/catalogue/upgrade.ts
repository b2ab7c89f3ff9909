import { z } from "zod";
import { defineEvent } from "./define-event.ts";
import { confirm, machine, reason } from "./fields.ts";

/** Begin during quiet hours too. */
const now = z.boolean().optional();
const version = z.string().regex(/^v\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?$/, "start the version with v, such as v1.13.9");

/**
 * Upgrade one machine to a version of Talos, with the machine's own schematic. Without `version`, upgrade to the declared version.
 * @example
 * await step.invoke("canary", upgradeRequested, { machine, version: "v1.14.0" });
 */
export const upgradeRequested = defineEvent("upgrade-requested", {
  origin: "operator",
  schema: z.strictObject({
    machine,
    version: version.optional(),
    /** Refuse the upgrade unless this is the declared schematic. A rollout names the one of its plan. */
    schematic: z
      .string()
      .regex(/^[0-9a-f]{64}$/)
      .optional(),
    /** Reboot through the firmware instead of by kexec. This proves that the machine starts from cold. */
    cold: z.boolean().default(false),
    /** End a reboot that hangs by one power cycle without a question, if the installer has ended. A rollout's plan names that. */
    cycleIfHung: z.boolean().optional(),
    reason,
    now,
    confirm,
  }),
  key: (data) => data.machine,
});

/** The machines of a rollout: those that are named, those of a pool, or else all. With both, the named machines of that pool. */
const scope = { pool: z.string().min(1).optional(), machines: z.array(machine).min(1).optional() };

/**
 * Upgrade a pool or all machines. One machine of each hardware profile goes first, as a canary.
 * @example
 * await step.invoke("roll out", rolloutRequested, { pool: "workers", version: "v1.14.0" });
 */
export const rolloutRequested = defineEvent("rollout-requested", {
  origin: "operator",
  schema: z.strictObject({
    ...scope,
    version: version.optional(),
    /** Reboot every machine through its firmware, not only the canaries. */
    cold: z.boolean().optional(),
    /** Ask a person also if only one machine is due. */
    ask: z.boolean().optional(),
    reason,
    now,
  }),
  key: (data) => data.pool ?? "cluster",
});

/** Roll out the declared configuration, canaries first. Always requires approval, even for one machine. */
export const configRolloutRequested = defineEvent("config-rollout-requested", {
  origin: "operator",
  schema: z.strictObject({
    ...scope,
    /** Drain and reboot each machine that changes, also if its Talos does not ask for it. */
    reboot: z.boolean().optional(),
    /** Do not reboot a canary to test changes that take effect only at boot. */
    skipBootTest: z.boolean().optional(),
    reason,
    now,
    confirm,
  }),
  key: (data) => data.pool ?? "cluster",
});

/** Apply an approved rollout's configuration to one machine. */
export const configApplyRequested = defineEvent("config-apply-requested", {
  schema: z.strictObject({
    machine,
    /** Identifies the approved difference. Any other is refused. */
    digest: z.string().min(1),
    /** The approved plan says that the machine is broken, and that this configuration is to correct it. */
    correction: z.boolean().optional(),
    /** The approved plan has a drain and a reboot. */
    reboot: z.boolean(),
    /** It also names the power cycle that ends a reboot that hangs. */
    cycleIfHung: z.boolean().optional(),
    now,
    confirm,
  }),
  key: (data) => data.machine,
});

/** Roll out the declared firmware and BIOS settings, canaries first. Always requires approval. */
export const firmwareRolloutRequested = defineEvent("firmware-rollout-requested", {
  origin: "operator",
  schema: z.strictObject({ ...scope, reason, now, confirm }),
  key: (data) => data.pool ?? "cluster",
});

/** Update one machine's firmware as part of an approved rollout. */
export const firmwareUpdateRequested = defineEvent("firmware-update-requested", {
  // Uploads take minutes, and must not occupy the slots that recoveries need.
  lane: "op",
  schema: z.strictObject({ machine, now, confirm }),
  key: (data) => data.machine,
});

/** Run the `checks:` of a machine. A Job drains it first. */
export const checkRequested = defineEvent("check-requested", {
  origin: "operator",
  schema: z.strictObject({
    machine,
    /** Only the check with this name. */
    only: z.string().min(1).optional(),
    reason,
    confirm,
  }),
  key: (data) => data.machine,
});

/** The new version did not start after an upgrade, so the machine runs its previous version again. */
export const upgradeRolledBack = defineEvent("upgrade-rolled-back", {
  schema: z.strictObject({
    machine,
    running: z.string(),
    wanted: z.string().optional(),
    bootId: z.string(),
    /** What Talos reported in the failed boot. */
    cause: z.string().optional(),
  }),
  key: (data) => data.machine,
});

/** Upgrade Kubernetes by at most one minor version. */
export const kubernetesUpgradeRequested = defineEvent("kubernetes-upgrade-requested", {
  origin: "operator",
  schema: z.strictObject({ version, reason, now }),
  key: () => "cluster",
});

/** Upgrade one component of Kubernetes on one machine. */
export const componentUpgradeRequested = defineEvent("component-upgrade-requested", {
  schema: z.strictObject({
    machine,
    component: z.enum(["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet"]),
    version,
    now,
  }),
  key: (data) => data.machine,
});
