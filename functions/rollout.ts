import { listed, rolloutRequested } from "#events";
import { defineFunction } from "./define.ts";
import { runningAnywhere } from "./fragments/moved.ts";
import { rollOut } from "./fragments/rollout.ts";
import { canariesText, cycleText, type Finding, namedOnly, paceText, planRollout } from "./fragments/rollout-plan.ts";
import { type RolloutPorts, rolloutUses } from "./fragments/rollout-room.ts";
import { sleepNow, systemBeforeSleep } from "./fragments/sleeper.ts";
import { changesText, planUpgrade, toAgreeTo } from "./fragments/system-question.ts";
import { runningNow } from "./fragments/talos.ts";
import { isNeedless, requireFit } from "./fragments/upgrade.ts";
import { notStartedCold } from "./rules/journals.ts";
import { type RolloutPlan, subjects } from "./rules/rollout-plan.ts";

const subject = subjects.rollout;

/** Bring a pool, or every machine, to a version of Talos: canaries first. It stops at the first failure. */
export default defineFunction(
  {
    id: "rollout",
    revision: 2,
    on: rolloutRequested,
    uses: rolloutUses,
    timeout: "30d",
  },
  async ({ event, step, ports }) => {
    const { cold = false, now = false, pool, version } = event.data;
    const find = (signal: AbortSignal) => planRollout(event.data, (machine) => examine(machine, version, ports, signal), ports, signal);
    const plan = await step.read(
      subject.planStep,
      async (signal): Promise<RolloutPlan> => ({ ...(await find(signal)), cycleIfHung: true }),
      { timeout: "10m" },
    );
    const { length } = plan.order;
    const isAsked = length > (event.data.ask ? 0 : 1);
    const consent = isAsked && plan.cycleIfHung && { cycleIfHung: true };
    if (isAsked) {
      const target = `${pool === undefined ? "" : ` of the pool ${pool}`} to Talos ${listed([...new Set(plan.order.map(({ to }) => to))])}`;
      const what = length === 1 ? `${plan.order[0]?.machine}${target}` : `${length} machines${target} in this order, ${canariesText(plan)}`;
      await step.approve("agree to the order", {
        ask: `Upgrade ${what}?${paceText(plan)}${cycleText(plan)}${changesText(plan)}`,
        plan,
        within: "24h",
        kinds: ["fleet"],
      });
    }
    return await rollOut(
      {
        subject,
        plan,
        now,
        dataFor: ({ machine, schematic, to }, isCanary) => ({
          machine,
          version: to,
          schematic,
          cold: cold || isCanary,
          ...consent,
          reason: "rollout",
          now,
        }),
        hasTested: ({ reason }) => reason !== notStartedCold,
        keeps: async ({ machine, to }, signal) => (await runningAnywhere(machine, ports, signal)).version === to,
      },
      step,
      ports,
    );
  },
);

async function examine(machine: string, version: string | undefined, ports: RolloutPorts, signal: AbortSignal): Promise<Finding> {
  const special = namedOnly(machine, ports);
  if (special !== undefined) return { is: "left", why: `${special}: lightsout upgrade ${machine} --confirm ${machine}` };
  const sleep = await sleepNow(machine, ports);
  const now = sleep ? systemBeforeSleep(sleep) : await runningNow(machine, ports, signal);
  if (!now) return { is: "left", why: `it is asleep, and its Talos could not be asked before: lightsout upgrade ${machine}` };
  const plan = await planUpgrade(machine, { version, saved: sleep && now }, ports, signal);
  const { schematic, version: to } = plan.target;
  if (isNeedless(now, plan)) return { is: "there", runs: to };
  await requireFit(machine, now, { ...plan, again: false, sleep }, ports, signal);
  const planned = { from: now.version, to, ...(schematic !== null && { schematic }) };
  return { is: "due", planned, changes: toAgreeTo(plan), sleeps: sleep !== null };
}
