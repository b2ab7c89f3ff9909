import { configRolloutRequested } from "#events";
import { defineFunction, type Ports } from "./define.ts";
import { digestOf, readChange, runningFingerprint } from "./fragments/config-change.ts";
import { rollOut } from "./fragments/rollout.ts";
import { canariesText, cycleText, type Finding, namedOnly, paceText, planRollout } from "./fragments/rollout-plan.ts";
import { type RolloutPorts, rolloutUses } from "./fragments/rollout-room.ts";
import { sleepNow } from "./fragments/sleeper.ts";
import { requireSnapshots } from "./fragments/small-cluster.ts";
import { alreadyConfigured } from "./rules/journals.ts";
import { type RolloutPlan, subjects } from "./rules/rollout-plan.ts";

const subject = subjects["config-rollout"];

/** Give machines their declared configuration, canaries first, once a person has approved the differences. It stops at the first failure. */
export default defineFunction(
  {
    id: "config-rollout",
    revision: 1,
    on: configRolloutRequested,
    uses: [...rolloutUses, "snapshots"],
    timeout: "30d",
  },
  async ({ event, step, ports }) => {
    const { confirm, now = false, pool } = event.data;
    const find = async (signal: AbortSignal): Promise<RolloutPlan> => {
      const found = await planRollout(event.data, (machine) => examine(machine, event.data, ports, signal), ports, signal);
      return found.order.some(({ reboots }) => reboots) ? { ...found, cycleIfHung: true } : found;
    };
    const plan = await step.read(subject.planStep, find, { timeout: "30m" });
    if (plan.order.length > 0)
      await step.approve("agree to the differences", {
        ask: `${question(plan, pool)}${cycleText(plan)}`,
        plan,
        within: "24h",
        kinds: ["fleet"],
      });
    return await rollOut(
      {
        subject,
        plan,
        now,
        dataFor: (one) => ({
          machine: one.machine,
          digest: digestOf(one),
          reboot: one.reboots === true,
          ...(plan.cycleIfHung && { cycleIfHung: true }),
          now,
          ...(confirm === one.machine && { confirm }),
        }),
        hasTested: ({ reason }) => reason !== alreadyConfigured,
        keeps: async ({ machine, to }, signal) => (await runningFingerprint(machine, ports, signal)) === to,
      },
      step,
      ports,
    );
  },
);

function question(plan: RolloutPlan, pool: string | undefined): string {
  const { order } = plan;
  const reboots = order.filter((one) => one.reboots).length;
  if (order.length === 1)
    return `Apply the declared configuration to ${order[0]?.machine}? It is ${reboots ? "drained and" : "not"} rebooted.`;
  const machines = `${order.length} machines${pool === undefined ? "" : ` of the pool ${pool}`}`;
  const down = reboots === 0 ? "None is rebooted" : `${reboots} of them ${reboots === 1 ? "is" : "are"} drained and rebooted`;
  return `Apply the declared configuration to ${machines} in this order, ${canariesText(plan)}? ${down}.${paceText(plan)}`;
}

const waitsForBoot =
  "Its Talos never asks for a reboot, so some changes wait for the next boot. To reboot it now, order this with --reboot";

async function examine(
  machine: string,
  order: { readonly reboot?: boolean | undefined; readonly confirm?: string | undefined },
  ports: RolloutPorts & Pick<Ports, "snapshots">,
  signal: AbortSignal,
): Promise<Finding> {
  if (await sleepNow(machine, ports))
    return { is: "left", why: `it is asleep, so its configuration cannot be read: lightsout wake ${machine}` };
  const change = await readChange(machine, ports, signal);
  if (!change) return { is: "there", runs: "as declared" };
  const { from, lines, needsReboot, neverAsks, to } = change;
  const reboots = needsReboot || order.reboot === true;
  const special = reboots && order.confirm !== machine ? namedOnly(machine, ports) : undefined;
  const command = `lightsout config apply ${machine}${order.reboot ? " --reboot" : ""} --confirm ${machine}`;
  if (special !== undefined) return { is: "left", why: `${special}, and would be rebooted: ${command}` };
  if (reboots) await requireSnapshots({ machine, change: "rebooted into another configuration", command }, ports);
  return { is: "due", planned: { from, to, reboots }, changes: neverAsks && !reboots ? [...lines, waitsForBoot] : lines };
}
