import { fencedNodeBooted, RefusedError } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewUntaint } from "../shared/previews/nodes.ts";
import { beginningAnew } from "../shared/steps/bring-back.ts";
import { untaint } from "../shared/steps/service.ts";
import { whyNotReturned } from "./probes/late-return.ts";

/**
 * Remove Lightsout's out-of-service taint from a machine that has booted since it was fenced, even if it is on hold, quarantined or meant
 * to be off. The machine stays cordoned.
 */
export default defineRunbook(
  {
    id: "untaint",
    revision: 2,
    ifInterrupted: beginningAnew,
    on: fencedNodeBooted,
    acts: ["settle-node"],
    question: (machine) => `${machine} has booted since it was fenced. May Lightsout remove its out-of-service taint?`,
    timeout: "1h",
    traits: {
      operation: "a taint removal",
      worksOn: "cluster-records",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      phrases: ["is being untainted", "has booted, and is no longer tainted", "was not untainted"],
      preview: previewUntaint,
    },
  },
  async ({ event, step, ports }) => {
    const { bootBefore, machine } = event.data;
    const check = async (signal: AbortSignal): Promise<void> => {
      const why = await whyNotReturned(
        { machine, bootBefore, systemBefore: null },
        await ports.cluster.node(machine, signal),
        ports,
        signal,
      );
      if (why !== undefined) throw new RefusedError(`${machine} stays tainted: ${why}`);
    };
    await step.run("check that it has booted since the fence", check, { guarded: true });
    await untaint(machine, step, ports);
  },
);
