import { drillRequested, drillsRequested, explain, listed, neverNeedless, type Step, TerminalError } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { drillAgreement, type PlannedDrill } from "../shared/fleet/drills.ts";
import { previewDrillEach } from "../shared/previews/fleet.ts";
import type { ForceOffWish } from "../shared/rules/drill.ts";
import { drillOrderStep } from "../shared/rules/journals.ts";
import { dispatch, quietPause, untilQuietHoursEnd } from "../shared/steps/dispatch.ts";
import { coversForceOff, forceOffWish, notPrompted } from "./rules/drill/force-off.ts";
import { drillsQuestion, planDrills } from "./steps/drill/drill-plan.ts";

/** Drill several machines one at a time, with a single approval. Stops at the first failure. */
export default defineRunbook(
  {
    id: "drill-each",
    revision: 6,
    on: drillsRequested,
    timeout: "30d",
    traits: {
      operation: "a series of drills",
      startsRuns: true,
      subject: "The selected machines",
      phrases: ["are being drilled, one at a time", "were drilled, one at a time", "were not drilled"],
      preview: previewDrillEach,
    },
  },
  async ({ event, step, ports }) => {
    const wanted = { ...event.data, forceOff: forceOffWish(event, ports.inventory.site) };
    const plan = await step.read(drillOrderStep, (signal) => planDrills(wanted, ports, signal), { timeout: "10m" });
    const approval = await step.approve(drillAgreement.asked, {
      ask: drillsQuestion(plan),
      plan,
      within: "24h",
      needless: neverNeedless,
      kinds: ["fleet"],
    });
    const wish = plan.forceOff && coversForceOff(plan.forceOff, approval) ? plan.forceOff : undefined;

    const passed: string[] = [];
    const left = Object.keys(plan.left);
    for (const [index, { forceOff, machine }] of plan.order.entries()) {
      if (!event.data.now) await untilQuietHoursEnd(`the drill of ${machine}`, step, ports);
      if (await isLeftAlone(machine, step, ports)) {
        left.push(machine);
        continue;
      }
      const failure = await drill(machine, event.data, forceOff ? wish : undefined, step, ports);
      if (failure) throw stoppedAt(machine, failure, passed, plan.order.slice(index + 1));
      passed.push(machine);
    }

    const skipped = left.length === 0 ? "" : `. Skipped: ${listed(left)}`;
    const untested = plan.forceOff && !wish ? `. The forced power-off was not tested, because ${notPrompted}` : "";
    step.endsAs(undefined, `Passed: ${listed(passed) || "none"}${skipped}${untested}`);
  },
);

type Request = Parameters<typeof drillsRequested.key>[0];
type Failure = { readonly why: string; readonly hint: string };

/** Checks the machine's restrictions again, because hours may have passed since the approval request. */
async function isLeftAlone(machine: string, step: Step, ports: Ports): Promise<boolean> {
  const whyLeftAlone = async () => (await ports.restrictions.whyLeftAlone(machine)) ?? null;
  return (await step.read(`see whether ${machine} is to be left alone`, whyLeftAlone)) !== null;
}

/** Starts the drill of one machine as a run of its own, and waits for it. Returns the failure, if the machine did not pass. */
async function drill(
  machine: string,
  { confirm, manualReboot, now, reason }: Request,
  forceOff: ForceOffWish | undefined,
  step: Step,
  ports: Ports,
): Promise<Failure | undefined> {
  const tests = { ...(manualReboot && { manualReboot }), ...(forceOff && { forceOff }) };
  const data = { machine, reason, now, ...tests, ...(confirm === machine && { confirm }) };
  const child = {
    name: drillAgreement.emitted(machine),
    event: drillRequested,
    data,
    within: "26h",
    pause: quietPause(step, ports),
  } as const;
  const ended = await dispatch(child, step, ports).catch((error: unknown) => {
    if (error instanceof TerminalError) return error;
    throw error;
  });
  if (ended instanceof TerminalError) return { why: explain(ended), hint: `lightsout why ${machine}` };
  // The CLI prints the result of this step.
  await step.read(`note how the drill of ${machine} has ended`, () => ({ drilled: machine, ...ended }));
  return ended.status === "ok" ? undefined : { why: `${ended.status}: ${ended.reason}`, hint: `lightsout show ${ended.run}` };
}

function stoppedAt(machine: string, { hint, why }: Failure, passed: readonly string[], notStarted: readonly PlannedDrill[]): TerminalError {
  const rest = notStarted.map((one) => one.machine);
  return new TerminalError(`${machine}: ${why}. Passed: ${listed(passed) || "none"}. Not started: ${listed(rest) || "none"}`, { hint });
}
