import { z } from "zod";
import { defineEvent } from "./define-event.ts";
import { machine, machineOrder } from "./fields.ts";

const stopOrder = machineOrder.extend({
  hard: z.boolean().default(false),
  /** The name of a firmware flash that this request may interrupt. */
  interruptFlash: z.string().min(1).optional(),
});

/** Power a machine off, confirm that it is off, then power it on and confirm that it is on. */
export const powerCycle = defineEvent("power-cycle", {
  origin: "operator",
  schema: stopOrder.extend({
    /** Refuse a machine that is off, instead of powering it on. */
    onlyIfOn: z.boolean().optional(),
  }),
  key: (data) => data.machine,
  intends: "on",
});

/** Drain a machine, reboot it through Talos, and bring it back into service. */
export const machineRebootRequested = defineEvent("machine-reboot-requested", {
  origin: "operator",
  schema: machineOrder,
  key: (data) => data.machine,
});

/**
 * Power a machine on and bring it back into service.
 * @example
 * await step.emit(`on ${machine}`, powerOnRequested, { machine, reason: "morning" });
 */
export const powerOnRequested = defineEvent("power-on-requested", {
  origin: "operator",
  schema: machineOrder,
  key: (data) => data.machine,
  intends: "on",
});

/**
 * Take a machine out of service and power it off. `hard` cuts the power; otherwise the operating system is asked to shut down. `fence`
 * implies `hard`, and then releases the machine's pods and volumes.
 * @example
 * await step.emit(`off ${machine}`, powerOffRequested, { machine, reason: "night", hard: false });
 */
export const powerOffRequested = defineEvent("power-off-requested", {
  origin: "operator",
  schema: stopOrder.extend({ fence: z.boolean().optional() }).overwrite((order) => (order.fence ? { ...order, hard: true } : order)),
  key: (data) => data.machine,
  intends: "off",
});

const forceOff = z
  .union([z.boolean(), z.literal("if-safe")])
  .optional()
  .describe(
    "also test a forced power-off; if-safe skips control planes, storage nodes, machines whose drain left pods, and approvals without a prompt; default if-safe, or false if a function sends it",
  );

/** Drain a machine, power it off and on, and measure how long that takes. Trust `auto` requires a passed drill. */
export const drillRequested = defineEvent("drill-requested", {
  origin: "operator",
  schema: machineOrder.extend({
    /** Begin during quiet hours too. */
    now: z.boolean().optional(),
    /** To calibrate the boot signal, wait for an operator to reboot the machine instead of asking Talos. */
    manualReboot: z.boolean().optional(),
    forceOff,
  }),
  key: (data) => data.machine,
  intends: "on",
});

/** Drill several machines, one after the other. Asks for approval once, and stops at the first failure. */
export const drillsRequested = defineEvent("drills-requested", {
  origin: "operator",
  schema: machineOrder.omit({ machine: true }).extend({
    machines: z.array(machine).min(1),
    /** Begin during quiet hours too. */
    now: z.boolean().optional(),
    /** To calibrate the boot signal, wait for an operator to reboot the machine instead of asking Talos. */
    manualReboot: z.boolean().optional(),
    forceOff,
  }),
  key: () => "fleet",
});

/** Restart a machine's BMC, but not the machine. */
export const bmcRestartRequested = defineEvent("bmc-restart-requested", {
  origin: "operator",
  schema: machineOrder,
  key: (data) => data.machine,
});

/** Revive a hung BMC by restarting it or power-cycling its outlets. `hard` is for a hung machine while the cluster is unreachable. */
export const reviveRequested = defineEvent("revive-requested", {
  origin: "operator",
  schema: stopOrder,
  key: (data) => data.machine,
});

/** A declared hypervisor and all its guests have been silent for its grace period. */
export const hypervisorLost = defineEvent("hypervisor-lost", { schema: z.strictObject({ machine }), key: (data) => data.machine });

/** A machine has passed its drill. */
export const drillPassed = defineEvent("drill-passed", {
  schema: z.strictObject({ machine: z.string(), offMs: z.number(), bootMs: z.number(), gpus: z.number() }),
  key: (data) => data.machine,
});

/** An operator made a machine's locator light blink, or stopped it (0 seconds). */
export const machineIdentified = defineEvent("machine-identified", {
  schema: z.strictObject({ machine: z.string(), seconds: z.number(), by: z.string() }),
  key: (data) => data.machine,
});

/** The power state of a machine has changed. */
export const powerChanged = defineEvent("power-changed", {
  schema: z.strictObject({ machine: z.string(), state: z.enum(["on", "off"]), raw: z.string() }),
  key: (data) => data.machine,
});

/** A machine's BMC has sent a warning or a critical event. `code` is the vendor's name for it. Lightsout has not verified it. */
export const bmcAlerted = defineEvent("bmc-alerted", {
  schema: z.strictObject({
    machine: z.string(),
    severity: z.enum(["warning", "critical"]),
    message: z.string(),
    code: z.string().optional(),
  }),
  key: (data) => data.machine,
});

/** A machine is off, and Lightsout did not power it off. Somebody may be working on it. */
export const machineFoundOff = defineEvent("machine-found-off", {
  schema: z.strictObject({ machine: z.string(), evidence: z.string() }),
  key: (data) => data.machine,
});

/** A UPS has reached the stage that shuts this machine down. `offBy` names an operator who had already requested a power-off. */
export const batteryOffRequested = defineEvent("battery-off-requested", {
  schema: z.strictObject({ machine: z.string(), reason: z.string(), offBy: z.string().optional() }),
  key: (data) => data.machine,
});

/** Utility power and battery charge are stable again, and this machine is the next to be powered on. */
export const batteryBackRequested = defineEvent("battery-back-requested", {
  schema: z.strictObject({ machine: z.string() }),
  key: (data) => data.machine,
});
