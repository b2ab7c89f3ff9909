import { z } from "zod";
import { defineEvent } from "../define-event.ts";

/** Another program reports a fault of a GPU. This is only a hint: Lightsout looks at the machine itself. */
export const gpuFault = defineEvent("gpu-fault", {
  origin: "external",
  schema: z.strictObject({
    machine: z.string().min(1),
    /** The GPU's PCI address or uuid. */
    gpu: z.string().max(100).optional(),
    xid: z.int().nonnegative().optional(),
    reason: z.string().optional(),
  }),
  key: (data) => data.machine,
});

/** A person ends the open faults of a machine's GPUs. */
export const gpuFaultsDismissed = defineEvent("gpu-faults-dismissed", {
  origin: "operator",
  schema: z.strictObject({ machine: z.string().min(1), reason: z.string().max(500).optional() }),
  key: (data) => data.machine,
});
