import { etcdBootstrapRequested, etcdRestoreRequested, resolvedIf, type Step } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewEtcdRestore } from "../shared/previews/fleet.ts";
import { controlPlanesOf } from "../shared/probes/etcd-picture.ts";
import { agreedTo, type Question } from "../shared/steps/agreed.ts";
import { mustDispatch, untilItsTurn } from "../shared/steps/dispatch.ts";
import { joinControlPlanes } from "./steps/members.ts";
import { apiAnswers } from "./steps/new-cluster.ts";
import { planRestore, questionOf, type RestorePlan, requireDeadCluster } from "./steps/restore.ts";

/** Restore etcd from a snapshot when no member is running. Always asks for approval. */
export default defineRunbook(
  {
    id: "etcd-restore",
    revision: 7,
    ifInterrupted: {
      after: [],
      async finish({ event, ports, step }) {
        await finishRestore(etcdRestoreRequested.schema.parse(event.data).machine, step, ports);
        return { is: "done" };
      },
    },
    on: etcdRestoreRequested,
    traits: { operation: "an etcd restore", startsRuns: true, preview: previewEtcdRestore },
    timeout: "7d",
  },
  async ({ event, step, ports }) => {
    const { machine, snapshot } = event.data;
    // The approval request is withdrawn if the Kubernetes API responds again. `agreedTo` then repeats `planRestore`, which refuses the
    // restore.
    const needless = resolvedIf((signal) => ports.cluster.version(signal));
    const question: Question<RestorePlan> = {
      steps: { read: "look at the snapshot and at the control planes", ask: "restore it" },
      read: (signal) => planRestore(machine, snapshot, ports, signal),
      ask: (plan, name) => step.approve(name, { ask: questionOf(plan), plan, within: "24h", needless, kinds: ["wipes", "fleet"] }),
      covers: (shown, now) =>
        now.sha256 === shown.sha256 && now.identity === shown.identity && now.off.every((name) => shown.off.includes(name)),
    };
    const { identity, off, sha256 } = await agreedTo(question, step);
    await untilItsTurn("etcd-restore", step, ports);
    await step.read("look again", (signal) => requireDeadCluster(ports, signal));
    for (const name of off) await step.run(`keep ${name} off`, () => ports.restrictions.setOldEtcd(name, { snapshot }));
    const start = { name: `start etcd on ${machine} from the snapshot`, event: etcdBootstrapRequested, within: "24h" } as const;
    await mustDispatch({ ...start, data: { machine, snapshot, agreed: { sha256, identity, off: [...off] } } }, step, ports);
    for (const name of controlPlanesOf(ports).filter((one) => !off.includes(one)))
      await step.run(`${name} has no old etcd data`, () => ports.restrictions.setOldEtcd(name, undefined));
    await finishRestore(machine, step, ports);
  },
);

/** Waits until the Kubernetes API responds and the other running control planes have joined etcd. */
async function finishRestore(machine: string, step: Step, ports: Ports): Promise<void> {
  await apiAnswers(machine, step, ports);
  const others = controlPlanesOf(ports).filter((name) => name !== machine);
  const absent = await joinControlPlanes(machine, others, step, ports);
  if (absent.length > 0) step.endsAs(undefined, `not in etcd yet: ${absent.join(", ")}`);
}
