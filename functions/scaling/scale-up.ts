import { listed, milliseconds, orderedBy, RefusedError, scaleUpRequested, wakeRequested } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import type { Wake } from "../shared/ports/capacity.ts";
import { airingCause, requestCause } from "../shared/records/scaling.ts";
import { passive } from "../shared/rules/traits.ts";
import { wakeStep } from "./planner/planner.ts";
import { cancelTimedWakes, orderTimedWake } from "./steps/timed-wake.ts";

const orderFor = ({ causes, machine, why }: Wake) => ({
  machine,
  reason: causes.length === 0 ? why : `for ${listed(causes)}: ${why}`,
  planned: true as const,
  ...(causes.includes(airingCause) && { for: "1h" as const }),
});

/** Choose the sleeping machines that pending pods, minimums or a request need, and start a wake for each. It holds no machine. */
export default defineRunbook(
  {
    id: "scale-up",
    revision: 2,
    on: scaleUpRequested,
    timeout: "4h",
    traits: { operation: "a scale-up", startsRuns: false, phrases: passive("planned") },
  },
  async ({ event, step, ports }) => {
    const { capacity } = ports;
    const { at, cancel, machine, pool, cause: named, for: lasts = "1h" } = event.data;
    const actor = orderedBy(event);
    const forMs = milliseconds(lasts);
    if (machine && cancel) return await cancelTimedWakes({ machine, actor, at }, step, ports);
    if (machine && at) return await orderTimedWake({ machine, actor, at, forMs, name: named, sentAt: event.time }, step, ports);

    const { isPlan, run } = step.self;
    const target = machine ?? pool;
    const requested = target && requestCause(target, named, actor);
    const cause = requested ?? named;
    const request = { ...event.data, forMs };
    // A plan skips the steps that write, so their results are computed here.
    const preview = isPlan ? await capacity.preview(cause, requested ? request : undefined) : undefined;
    if (requested) await step.run("record the request", () => capacity.request(requested, run, request), { attempts: 6 });
    if (cause && actor !== undefined) await step.run("a person asks, so try again", () => capacity.retry(cause));

    const wakes = await step.run("choose machines", () => capacity.reserve(run, cause), { attempts: 6, planned: preview?.wakes ?? [] });
    for (const wake of wakes) await step.emit(wakeStep(wake.machine), wakeRequested, orderFor(wake));
    if (!requested) return wakes.length === 0 ? "no machine needs to wake" : `wakes ${listed(wakes.map(({ machine }) => machine))}`;

    const planned = { isMet: preview?.lacks === undefined, text: preview?.lacks ?? "planned" };
    const outcome = await step.until("the machines serve", () => capacity.outcomeOf(requested), { every: "5s", within: "3h", planned });
    if (outcome?.isMet) return outcome.text;
    throw new RefusedError(outcome?.text ?? "the machines are not in service yet", {
      hint: "The request stays active. Run `lightsout capacity` to see it",
    });
  },
);
