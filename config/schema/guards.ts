import { z } from "zod";
import { duration, type Limit, limit, share, whole } from "#adapters/quantities.ts";
import { choice, section } from "#adapters/values.ts";
import { defaultBudget } from "#functions/shared/rules/budget.ts";

/** How often one machine is recovered before a person is asked. All three limits apply. */
const perMachine: Limit[] = [...defaultBudget.perMachine];

/** `guards`: they can be tuned but not turned off. */
export const guards = section({
  storm: section({
    // If half of a fleet is lost at once, failing machines are never the cause. A larger share would not guard against anything.
    share: share(0.5)
      .prefault("0.2")
      .describe(
        "Share of the machines in the fleet, on a switch or on a PDU that may fail together. More is a mass failure; a single machine never is.",
      ),
    most: whole(1, 1000)
      .prefault("10")
      .describe("Maximum number of machines that may be unresponsive, regardless of fleet size and of when they failed."),
    window: duration("24h")
      .prefault("10m")
      .describe(
        "Machines that stop responding within this time of each other have failed together. If they are no mass failure, one is recovered first, and the others after it is back.",
      ),
    cooldown: duration("24h").prefault("10m").describe("How long recoveries stay paused after a mass failure."),
  })
    .prefault({})
    .describe(
      "Mass failure detection. When too many machines stop responding at once, the network is the likely cause, so no recovery starts.",
    ),
  budget: section({
    perMachine: z.array(limit).min(1).default(perMachine).describe("Recoveries allowed per machine before the next one needs an operator."),
    fleet: limit
      .optional()
      .describe(
        "Recoveries allowed across the fleet before the next one needs an operator; default 4/24h, or 2 % of the machines if that is more. GPU repairs, your own functions and programs each have a separate budget of the same size.",
      ),
  })
    .prefault({})
    .describe(
      "Limits on restarts by recoveries, repairs, programs and your own functions. Restarts that operators request are not counted.",
    ),
  quorumLoss: choice(["ask", "power-cycle"])
    .optional()
    .describe(
      "What to do when unresponsive control planes take etcd's quorum and the Kubernetes API with them; default ask. With power-cycle, machines at trust auto need no approval if another machine confirms the outage.",
    ),
});
