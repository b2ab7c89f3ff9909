import type { BaselineRow } from "#adapters/operator/port.ts";
import { baselineAccepted, checkRequested, listed } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";

/** Make what a machine provides now its baseline. A machine that a rollout has left cordoned for the difference is checked again. */
export default defineRunbook(
  {
    id: "baseline-accept",
    revision: 2,
    on: baselineAccepted,
    traits: { operation: "a baseline update", startsRuns: false },
    timeout: "10m",
  },
  async ({ event, step, ports: { baselines } }) => {
    const { ignore, machine } = event.data;
    const find = async (wanted: BaselineRow["state"], signal: AbortSignal): Promise<BaselineRow[]> =>
      (await baselines.view(machine, signal)).items.filter(({ state }) => state === wanted);

    const losses = await step.read("find what is missing", async (signal) =>
      (await find("missing", signal)).map(({ detail = "" }) => detail),
    );
    await step.run("store the new baseline", (signal) => baselines.accept(machine, ignore, signal));
    const unknown = await step.read("find what is unknown", async (signal) => [
      ...new Set((await find("unknown", signal)).map(({ kind }) => kind)),
    ]);
    const hasChanged = losses.length > 0 || ignore !== undefined;
    const isChecked = hasChanged && (await step.read("see whether it awaits a check", () => baselines.awaitsCheck(machine)));
    if (isChecked) await step.emit("check it again", checkRequested, { machine });

    const results = [
      losses.length > 0 ? `accepted: ${listed(losses)}` : "nothing is missing",
      ignore && `ignored: ${listed(ignore) || "nothing"}`,
      unknown.length > 0 && `unknown, and therefore unchanged: ${listed(unknown)}`,
      isChecked && "it returns to service when it passes its checks",
    ];
    return results.filter(Boolean).join("; ");
  },
);
