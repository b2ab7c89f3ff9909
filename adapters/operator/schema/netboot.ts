import { z } from "zod";
import { type Infer, named } from "./component.ts";
import { timestamp } from "./run.ts";

/** A client that claimed to be an armed machine and was refused. */
export const refusedBoot = z.strictObject({ address: z.string(), at: timestamp, why: z.string() });

export const unknownMachine = named(
  "UnknownMachine",
  z
    .strictObject({
      uuid: z.string().exactOptional(),
      serial: z.string().exactOptional(),
      macs: z.array(z.string()),
      address: z.string(),
      at: timestamp.describe("the time of the machine's last request"),
      why: z.string().describe("why it matches no machine"),
    })
    .describe("a machine that contacted the boot server but is not in the inventory; its identity is self-reported"),
);

export const armRow = named(
  "Arm",
  z
    .strictObject({
      machine: z.string(),
      run: z.string(),
      state: z.enum(["armed", "taken", "consumed", "disarmed"]),
      boots: z.string().describe("the kernel that the machine is allowed to load"),
      expires: timestamp.describe("the permission is invalid from this time"),
      evidence: z
        .array(z.strictObject({ stage: z.string(), at: timestamp, detail: z.string() }))
        .describe("the observed boot stages, oldest first"),
      refused: z.array(refusedBoot).describe("other clients that tried to boot as this machine and were refused"),
    })
    .describe("a machine's last permission to boot from the network"),
);

export type RefusedBoot = Infer<typeof refusedBoot>;
export type UnknownMachine = Infer<typeof unknownMachine>;
export type ArmRow = Infer<typeof armRow>;
