import { componentUpgradeRequested, kubernetesUpgradeRequested, listed, neverNeedless } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewKubernetesUpgrade } from "../shared/previews/fleet.ts";
import { passive } from "../shared/rules/traits.ts";
import { mustDispatch, quietPause, untilItsTurn, untilQuietHoursEnd } from "../shared/steps/dispatch.ts";
import { planKubernetes, pullImages, requireControlPlaneImages, switchOnFirst, whySkipped } from "./steps/kubernetes.ts";

/**
 * Upgrade Kubernetes by one minor version or less: component by component, one machine at a time, each checked before the next. It stops at
 * the first failure.
 */
export default defineRunbook(
  {
    id: "kubernetes-upgrade",
    revision: 7,
    on: kubernetesUpgradeRequested,
    timeout: "48h",
    traits: { operation: "a Kubernetes upgrade", startsRuns: true, phrases: passive("upgraded"), preview: previewKubernetesUpgrade },
  },
  async ({ event, step, ports }) => {
    const { now, version } = event.data;
    const plan = await step.read("what runs, and what is to be done", (signal) => planKubernetes(version, ports, signal));
    if (plan.steps.length === 0) {
      step.endsAs("needless");
      return `it already runs Kubernetes ${version}${except(plan.later)}`;
    }
    const ask = `Upgrade Kubernetes from ${plan.from} to ${version}, in ${plan.steps.length} steps, one machine at a time?`;
    await step.approve("agree to the plan", { ask, plan, within: "24h", needless: neverNeedless, kinds: ["fleet"] });

    await untilItsTurn("kubernetes-upgrade", step, ports);
    if (!now) await untilQuietHoursEnd("the upgrade", step, ports);
    const stillOff = await switchOnFirst(plan.wake, step, ports);
    const awake = plan.steps.filter(({ machine }) => !(machine in stillOff));
    const pull = (signal: AbortSignal) => pullImages(awake, version, ports, signal);
    const unpulled = await step.run("pull all images", pull, { timeout: "1h", planned: {} });
    requireControlPlaneImages(unpulled, ports);

    const skipped: Record<string, string> = {};
    for (const { component, machine } of awake.filter((one) => !(one.machine in unpulled))) {
      const name = `${component} on ${machine}`;
      if (!now) await untilQuietHoursEnd(name, step, ports);
      const why = await step.read(`Check whether to skip ${name}`, () => whySkipped(machine, component, ports));
      if (why !== null) {
        skipped[machine] = why;
        continue;
      }
      const data = { component, machine, version, now };
      await mustDispatch({ name, event: componentUpgradeRequested, data, within: "2h", pause: quietPause(step, ports) }, step, ports);
    }
    const left = await step.read("who is left for another time", () => ({ ...plan.later, ...stillOff, ...unpulled, ...skipped }));
    return step.endsAs(undefined, `Kubernetes ${plan.from === version ? "" : `${plan.from} to `}${version}${except(left)}`);
  },
);

const except = (left: object): string => (Object.keys(left).length === 0 ? "" : `; left for later: ${listed(Object.keys(left))}`);
