import { explain, isUnattended, listed, neverNeedless, recoveriesRequested, recoveryRequested, TerminalError } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewRecoverEach } from "../shared/previews/fleet.ts";
import { orderQuestion } from "../shared/rules/journals.ts";
import { dispatch } from "../shared/steps/dispatch.ts";

/** Recover the selected machines one at a time. Stops at the first failure. */
export default defineRunbook(
  {
    id: "recover-each",
    revision: 5,
    on: recoveriesRequested,
    timeout: "7d",
    traits: {
      operation: "a series of recoveries",
      startsRuns: true,
      subject: "The selected machines",
      phrases: ["are being recovered, one at a time", "are back in service", "were not recovered"],
      preview: previewRecoverEach,
    },
  },
  async ({ event, step, ports }) => {
    const { machines, reason } = event.data;
    const ask = `Recover ${machines.length} machines (${listed(machines)}) in this order?`;
    await step.approve(orderQuestion, {
      ask,
      plan: { machines },
      within: "24h",
      needless: neverNeedless,
      kinds: ["fleet"],
      needed: false,
    });
    // The first machine may wait for its repair for days, and the pods of the others must not wait for that.
    if (!isUnattended({ event }))
      await step.run("note the request", async () => {
        for (const machine of machines) await ports.manualFences.noteRequest(machine);
      });
    for (const [index, machine] of machines.entries()) {
      const stop = (why: string): never => {
        const list = (names: readonly string[]) => names.join(", ") || "none";
        const done = machines.slice(0, index);
        const rest = machines.slice(index + 1);
        throw new TerminalError(`${machine}: ${why}. Recovered: ${list(done)}. Not started: ${list(rest)}`, {
          hint: `\`lightsout why ${machine}\` shows what prevents its recovery`,
        });
      };
      const child = { name: `recover ${machine}`, event: recoveryRequested, data: { machine, reason }, within: "26h" } as const;
      const { status, reason: why } = await dispatch(child, step, ports).catch((error: unknown) => {
        if (error instanceof TerminalError) return stop(explain(error));
        throw error;
      });
      if (status === "ok") continue;
      // A guard refuses to act on a machine that has come back by itself. That refusal is not a failure.
      const back = async (signal: AbortSignal) => (await ports.cluster.node(machine, signal))?.ready === "true";
      if (!(await step.read(`see whether ${machine} is back`, back))) stop(`${status}: ${why}`);
    }
  },
);
