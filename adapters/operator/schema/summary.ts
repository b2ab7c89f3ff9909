import { z } from "zod";
import type { Infer } from "./component.ts";

const number = z.number().optional();

/** The site in one flat object, for a small widget. Unknown values are omitted, never 0. */
export const siteSummary = z.strictObject({
  site: z.string(),
  status: z.string().describe("one sentence on what matters most now"),
  ok: z.boolean().describe('whether `status` is "All well"'),
  machines: z.int(),
  frozen: z.boolean().optional(),
  ready: number,
  lost: number,
  asleep: number,
  off: number,
  attention: number,
  asking: number,
  runs: number,
  watts: number,
  savedKWh: number,
  savedMoney: number,
});

export type Summary = Infer<typeof siteSummary>;
