import { z } from "zod";
import { defineEvent } from "./define-event.ts";
import { machine, machineOrder } from "./fields.ts";

/** Wipe a machine and reinstall it as declared. */
export const rebuildRequested = defineEvent("rebuild-requested", {
  origin: "operator",
  schema: machineOrder.extend({
    /** For a followed machine: installs the last copy that survived a boot, not the latest one. */
    lastBooted: z.boolean().optional(),
  }),
  key: (data) => data.machine,
  intends: "on",
});

/** Install a machine as declared. The machine must be off or wait in maintenance mode, and must have no Node in the cluster. */
export const installRequested = defineEvent("install-requested", {
  origin: "operator",
  schema: machineOrder,
  key: (data) => data.machine,
  intends: "on",
});

/** Remove a machine from the cluster permanently. With `wipe`, its system disk is wiped too. */
export const removalRequested = defineEvent("removal-requested", {
  origin: "operator",
  schema: machineOrder.extend({ wipe: z.boolean().optional() }),
  key: (data) => data.machine,
  intends: "off",
});

/** The operating system of a machine has started. Detected by its boot id. */
export const machineBooted = defineEvent("machine-booted", {
  schema: z.strictObject({ machine, bootId: z.string(), version: z.string(), schematic: z.string().optional() }),
  key: (data) => data.machine,
});

/**
 * The boot server refused a client claiming to be a machine with network boot enabled: it has a different MAC or address, or is a second
 * client. Either an address in lightsout.yaml is wrong, or another device is trying to take the machine's place.
 */
export const bootRefused = defineEvent("boot-refused", {
  schema: z.strictObject({ machine, run: z.string(), address: z.string(), why: z.string() }),
  key: (data) => data.machine,
});

/** A machine is in maintenance mode and waits for its configuration. */
export const maintenanceEntered = defineEvent("maintenance-entered", {
  schema: z.strictObject({ machine, seen: z.string() }),
  key: (data) => data.machine,
});

/** Check for drift from the declared configuration on specific machines, a pool, a rack or all machines. */
export const driftCheckRequested = defineEvent("drift-check-requested", {
  origin: "external",
  schema: z.strictObject({
    machine: machine.optional(),
    machines: z.array(machine).min(1).optional(),
    pool: z.string().min(1).optional(),
    rack: z.string().min(1).optional(),
  }),
  key: (data) => data.machine ?? "fleet",
});

/** A machine differs from its declared configuration. Sent when the difference is found, and again whenever it changes. */
export const driftFound = defineEvent("drift-found", {
  schema: z.strictObject({
    machine,
    drift: z.array(
      z.strictObject({
        of: z.enum(["version", "schematic", "extensions", "configuration", "labels", "taints", "boot-order", "kubernetes", "firmware"]),
        declared: z.string(),
        running: z.string(),
        /** The configuration differs only in its installer and its versions of Kubernetes, which upgrades are about. */
        onlyVersions: z.boolean().optional(),
      }),
    ),
  }),
  key: (data) => data.machine,
});

/** A machine matches its declared configuration again. */
export const driftGone = defineEvent("drift-gone", {
  schema: z.strictObject({ machine }),
  key: (data) => data.machine,
});

/** A kubelet requests a serving certificate. */
export const servingRequested = defineEvent("serving-requested", {
  schema: z.strictObject({ machine, request: z.string(), uid: z.string() }),
  key: (data) => data.machine,
});
