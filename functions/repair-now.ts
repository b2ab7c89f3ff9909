import { nodeReady, nodeRetired, repairRequested } from "#events";
import { defineFunction, type Ports } from "./define.ts";
import { restartRunAfterBoot } from "./fragments/bring-back.ts";
import repair from "./repair.ts";

/**
 * Repair a sick machine on an operator's order, as far as its diagnosis needs, even if a storm or a budget holds the repair back. It does
 * what `repair` does, and asks before a cut that the key `repair` does not allow.
 */
export default defineFunction(
  {
    id: "repair-now",
    revision: 2,
    ifInterrupted: restartRunAfterBoot,
    on: repairRequested,
    uses: repair.uses as readonly (keyof Ports)[],
    acts: repair.acts,
    aim: "on",
    cancelOn: nodeRetired,
    overtakenBy: nodeReady,
    question: repair.question,
    timeout: repair.timeout,
  },
  ({ event, step, ports }) => repair.handler({ event, step, ports: ports as never }),
);
