import { bootstrapRequested, etcdBootstrapRequested, neverNeedless, TerminalError } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewBootstrap } from "../shared/previews/fleet.ts";
import { controlPlanesOf } from "../shared/probes/etcd-picture.ts";
import { mustDispatch } from "../shared/steps/dispatch.ts";
import { agreement, planCluster } from "./steps/cluster-plan.ts";
import { joinControlPlanes } from "./steps/members.ts";
import {
  allReady,
  certifyKubelets,
  installation,
  installWorkers,
  keepKubeconfig,
  leftOutText,
  questionOf,
  requireInstalled,
} from "./steps/new-cluster.ts";

/** Create a cluster from machines that are off: install them in order, start etcd once, and wait until everything is Ready. */
export default defineRunbook(
  {
    id: "bootstrap",
    revision: 7,
    on: bootstrapRequested,
    traits: { operation: "a cluster bootstrap", startsRuns: true, preview: previewBootstrap },
    timeout: "3d",
  },
  async ({ event, step, ports }) => {
    const { reason = "a new cluster" } = event.data;
    const startOn = (machine: string) => `start etcd on ${machine}`;
    const look = async (signal: AbortSignal) => {
      const earlier = step.self.restarts ? controlPlanesOf(ports) : [];
      const starts = await Promise.all(earlier.map((one) => ports.childRuns.ended(step.self.run, startOn(one), etcdBootstrapRequested)));
      const isOurs = starts.some((ended) => ended?.status === "ok");
      return await planCluster(ports, signal, isOurs);
    };
    const plan = await step.read("look at every machine", look);
    const controlPlanes = plan.machines.filter(({ role }) => role === "control-plane");
    const [first] = controlPlanes;
    if (!first) throw new TerminalError("The plan has no control plane");
    await step.approve(agreement.asked, { ask: questionOf(plan), plan, within: "24h", needless: neverNeedless, kinds: ["wipes", "fleet"] });

    for (const { machine, found } of controlPlanes)
      if (found !== "installed") await mustDispatch(installation(machine, reason), step, ports);
    const start = { name: startOn(first.machine), event: etcdBootstrapRequested, within: "24h" } as const;
    await mustDispatch({ ...start, data: { machine: first.machine } }, step, ports);
    await keepKubeconfig(first.machine, step, ports);
    await step.run("install a network for pods", (signal) => ports.cni.install(signal), { timeout: "15m", planned: plan.network });
    const failed = await installWorkers(plan, reason, step, ports);

    const names = controlPlanes.map(({ machine }) => machine);
    const absent = await joinControlPlanes(first.machine, names, step, ports);
    requireInstalled([...absent, ...failed]);
    await allReady(plan, step, ports);
    await certifyKubelets(plan, step, ports);
    if (plan.leftOut) step.endsAs(undefined, leftOutText(plan.leftOut));
  },
);
