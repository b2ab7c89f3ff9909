import { z } from "zod";
import { defineEvent } from "../define-event.ts";
import { confirm, machine, reason } from "./fields.ts";

/** Begin during quiet hours too. */
const now = z.boolean().optional();
const version = z.string().regex(/^v\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?$/, "write it with v, such as v1.13.9");

/** Upgrade one machine to a version of Talos, with the machine's own schematic. Without `version`, upgrade to the declared version. */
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
    reason,
    now,
    confirm,
  }),
  key: (data) => data.machine,
});

/** Upgrade a pool or all machines, one after the other. One machine of each hardware profile goes first, as a canary. */
export const rolloutRequested = defineEvent("rollout-requested", {
  origin: "operator",
  schema: z.strictObject({ pool: z.string().min(1).optional(), version: version.optional(), reason, now }),
  key: (data) => data.pool ?? "cluster",
});

/** The new version did not start after an upgrade, so the machine runs its previous version again. */
export const upgradeRolledBack = defineEvent("upgrade-rolled-back", {
  schema: z.strictObject({ machine, running: z.string(), wanted: z.string().optional(), bootId: z.string() }),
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
