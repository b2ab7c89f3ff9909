import { z } from "zod";
import type { Infer } from "./component.ts";

const changes = z.array(z.string()).readonly().describe("the changed machines, keys and functions, as display text, such as `adds gpu-05`");

/** The result of a reload of the configuration and the site's functions. */
export const reloaded = z.strictObject({
  instance: z.strictObject({ host: z.string(), pid: z.int() }).describe("the instance that has reloaded"),
  sharedStore: z.boolean().describe("the store is NATS, so there may be other instances, which were not reloaded"),
  file: z.string().exactOptional().describe("the configuration that was read, on the host of that instance"),
  changes,
  warnings: z
    .array(z.string())
    .readonly()
    .describe("warnings about the new configuration, and what clients must know, such as a new address"),
  lastChange: z
    .strictObject({ at: z.string().describe("ISO 8601"), changes })
    .exactOptional()
    .describe("if nothing has changed: the last reload that changed something"),
});

export type Reloaded = Omit<Infer<typeof reloaded>, "instance">;
