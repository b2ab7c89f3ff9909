import { z } from "zod";
import type { Infer } from "./component.ts";

export const testMessage = z.strictObject({
  person: z.string(),
  service: z.string(),
  error: z.string().optional().describe("absent if the service accepted the message"),
});

export type TestMessage = Infer<typeof testMessage>;
