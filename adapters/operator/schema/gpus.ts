import { z } from "zod";
import { gpuRemedies, gpuStates, type VendorReport } from "../gpus.ts";
import { checked, type Infer, named, rows } from "./component.ts";
import { timestamp } from "./run.ts";

const text = z.string().exactOptional();

const faults = rows({
  id: z.string(),
  cause: z.string(),
  code: z.string().describe("the cause without its explanation, such as Xid 48"),
  remedy: z.enum(gpuRemedies),
  why: z.string(),
  fatalToAll: z.boolean().describe("jobs on the other GPUs of the machine cannot be relied on either"),
  openedAt: timestamp,
  driver: text,
  signs: rows({
    source: z.enum(["kernel", "nvsentinel", "dra", "bmc", "count", "hint"]),
    text: z.string(),
    count: z.int(),
    firstAt: timestamp,
    lastAt: timestamp,
  }),
  repairs: rows({ how: z.enum(["reboot", "cold-cycle", "mains"]), run: z.string(), at: timestamp }),
  ended: z.strictObject({ how: z.enum(["repaired", "gone", "given-up", "dismissed"]), why: z.string(), at: timestamp }).exactOptional(),
}).describe("open faults and faults of the last 90 days, newest first");

export const gpuList = named(
  "Gpus",
  z
    .strictObject({
      now: timestamp,
      table: z
        .strictObject({ url: z.string(), read: z.string() })
        .describe("the source of the verdicts, and the date on which it was read"),
      gpus: rows({
        machine: z.string(),
        pool: z.string(),
        address: text.describe("the PCI address; absent for faults that do not identify a GPU"),
        uuid: text,
        serial: text,
        model: text,
        driver: text,
        state: z.enum(gpuStates),
        why: text.describe("why the state is `lemon` (out of service) or `unknown`"),
        faults,
      }).describe("one row for each GPU, each NVSwitch with a fault, and each machine's faults that do not identify a GPU"),
    })
    .describe("GPUs as last seen"),
);

export const vendorReport = checked<VendorReport>()(z.strictObject({ at: timestamp, run: text, text: z.string() }));

export type GpuList = Infer<typeof gpuList>;
export type GpuRow = GpuList["gpus"][number];
export type GpuFaultRow = GpuRow["faults"][number];
