import { z } from "zod";
import { duration, type Limit, limit, share, whole } from "#adapters/quantities.ts";
import { section } from "#adapters/values.ts";

/** How often one machine is recovered before a person is asked. All three limits apply. */
const perMachine: Limit[] = ["2/6h", "3/24h", "5/7d"];

/** `guards`: they can be tuned but not turned off. */
export const guards = section({
  storm: section({
    // If half of a fleet is lost at once, failing machines are never the cause. A larger share would not guard against anything.
    share: share(0.5)
      .prefault("0.2")
      .describe(
        "Share of the fleet, of a switch or of a PDU that may be lost at once; more is a storm. One lost machine is never a storm.",
      ),
    most: whole(1, 1000).prefault("10").describe("How many machines of the fleet may be lost at once, however large it is."),
    window: duration("24h")
      .prefault("10m")
      .describe("If several machines are lost within this time, one is recovered first, and the others when it is back."),
    cooldown: duration("24h").prefault("10m").describe("How long after a storm no recovery begins."),
  })
    .prefault({})
    .describe("When too many machines are lost at once, the network is the likely cause: no recovery begins."),
  budget: section({
    perMachine: z.array(limit).min(1).default(perMachine).describe("Recoveries of one machine before the next one needs a person."),
    fleet: limit
      .optional()
      .describe(
        "Recoveries of all machines together before the next one needs a person; default 4/24h, or 2 % of the machines if that is more. Repairs of GPUs get as many again.",
      ),
  })
    .prefault({})
    .describe(
      "How often machines are restarted by recoveries, repairs, programs and your own functions. What people order does not count.",
    ),
});
