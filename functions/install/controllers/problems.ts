import { createSeenHealthy, lightsout, type Problem, type RuntimeContext } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { controlPlanesOf } from "../../shared/probes/etcd-picture.ts";

type Sources = Pick<Ports, "configs" | "inventory" | "kubeconfig">;

/** Whether the cluster has yet to be created: it has no kubeconfig, no Node was ever seen healthy, and a control plane can be installed. */
export async function awaitsBootstrap({ clock, picture }: Pick<RuntimeContext, "clock" | "picture">, ports: Sources): Promise<boolean> {
  const { configs, kubeconfig } = ports;
  if (!kubeconfig.isMissing()) return false;
  if (!controlPlanesOf(ports).some((name) => configs.has(name) || configs.versions(name)?.version !== undefined)) return false;
  return (await createSeenHealthy(await picture.read(), clock).all()).size === 0;
}

/** Reports a single problem for a cluster that does not exist yet, instead of the alarms that each machine would raise. */
export async function findMissingCluster(runtime: Pick<RuntimeContext, "clock" | "picture">, ports: Sources): Promise<Problem[]> {
  if (!(await awaitsBootstrap(runtime, ports))) return [];
  return [
    {
      kind: "no-cluster",
      severity: "normal",
      what: "The cluster has not been created yet, so Lightsout protects no machine",
      why: `${ports.kubeconfig.where()} does not exist. If you already have a cluster, copy its kubeconfig there`,
      machines: [],
      commands: [lightsout("bootstrap", undefined, "--plan"), lightsout("bootstrap")],
    },
  ];
}
