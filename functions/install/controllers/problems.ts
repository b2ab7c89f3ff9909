import { lastRefusal } from "#adapters/netboot/port.ts";
import { createSeenHealthy, lightsout, type Problem, type RunSummary, type RuntimeContext } from "#events";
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

/** Reports the runs that wait for a network boot which the boot server has refused. */
export async function findRefusedBoots(
  { picture }: Pick<RuntimeContext, "picture">,
  { netboot }: Pick<Ports, "netboot">,
): Promise<Problem[]> {
  const runs = [...(await picture.records<RunSummary>("runs")).values()].map(({ value }) => value);
  const booting = runs.filter(({ obligations = [] }) => obligations.some(({ kind, run }) => kind === "arm" && run === undefined));
  const arms = await Promise.all(booting.map(({ key }) => netboot.arms.of(key)));
  return arms.flatMap((arm): Problem | [] => {
    const why = arm?.state === "armed" ? lastRefusal(arm) : undefined;
    if (!arm || why === undefined) return [];
    const { machine } = arm;
    return {
      kind: "boot-refused",
      subject: machine,
      severity: "normal",
      what: `${machine} is waiting for its network boot, but the boot server has refused a request`,
      why,
      machines: [machine],
      hands: `Compare the address and macs of ${machine} in lightsout.yaml with its DHCP reservation. Then disarm it, and repeat your command`,
      commands: [lightsout("arms"), lightsout("disarm", machine)],
      // Firmware may try another network card next.
      afterMs: 30_000,
    };
  });
}
