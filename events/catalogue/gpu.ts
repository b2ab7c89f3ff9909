import { z } from "zod";
import { defineEvent } from "./define-event.ts";
import { machine, machineOrder, reason } from "./fields.ts";

/** Another program reports a GPU fault. Lightsout verifies the report on the machine before it acts. */
export const gpuFault = defineEvent("gpu-fault", {
  origin: "external",
  schema: z.strictObject({
    machine,
    /** The GPU's PCI address or uuid. */
    gpu: z.string().max(100).optional(),
    xid: z.int().nonnegative().optional(),
    reason,
  }),
  key: (data) => data.machine,
});

/** An operator dismisses a machine's open GPU faults. */
export const gpuFaultsDismissed = defineEvent("gpu-faults-dismissed", {
  origin: "operator",
  schema: z.strictObject({ machine, reason: z.string().max(500).optional() }),
  key: (data) => data.machine,
});

/** A GPU has a fault that `gpuFaults` allows Lightsout to repair, or the machine's Node does not show the state of its GPUs. */
export const gpuRepairDue = defineEvent("gpu-repair-due", {
  schema: z.strictObject({ machine, reason: z.string() }),
  key: (data) => data.machine,
});

/** GPU pods have crashed on a machine with a faulty GPU, and may be evicted. `uids` identifies the pods. */
export const gpuPodsCrashed = defineEvent("gpu-pods-crashed", {
  schema: z.strictObject({ machine, uids: z.array(z.string()) }),
  key: (data) => data.machine,
});

/** Repair the faulty GPUs of a machine, even during a mass failure or when the budget is exhausted. */
export const gpuRepairRequested = defineEvent("gpu-repair-requested", {
  origin: "operator",
  schema: machineOrder,
  key: (data) => data.machine,
});

/** An operator confirms that a machine's GPUs work again. Their faults are cleared, and GPU pods can be scheduled there. */
export const gpuReleaseRequested = defineEvent("gpu-release-requested", {
  origin: "operator",
  schema: z.strictObject({ machine, reason }),
  key: (data) => data.machine,
});

/** NVSentinel asks for a reboot with a label on the machine's Node. */
export const rebootLabelled = defineEvent("reboot-labelled", {
  schema: z.strictObject({ machine }),
  key: (data) => data.machine,
});
