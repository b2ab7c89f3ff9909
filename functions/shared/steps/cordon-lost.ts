import { cordonStep, DeniedError, DeviceError, RefusedError, type Step } from "#events";
import type { PublicPorts } from "../define/define.ts";
import { actUnder, type PremiseOption } from "./premise.ts";
import { cordoning } from "./service.ts";
import { removeOwnCordon } from "./uncordon.ts";

type CordonPorts = Pick<PublicPorts, "inventory" | "cluster" | "restrictions">;

/**
 * Cordons a machine that is about to be fenced, or continues without the cordon if the API rejects it. The rejection may come from a failed
 * admission webhook whose pod is on this same machine, and then only the restart helps.
 *
 * If the API accepts no writes at all, for example because etcd is full, the run waits. Without lease renewals, it could not verify that it
 * has forced off the right machine.
 */
export async function cordonLost(machine: string, step: Step, ports: CordonPorts, { premise }: PremiseOption = {}): Promise<void> {
  const act = { ...cordoning(machine, step, ports), mayFail: true };
  const { failure, result, seen } = await actUnder(premise, step, cordonStep, act);
  if (result !== "left-undone") return;
  try {
    const why = failure ?? seen;
    if (!(await step.until("the cluster's API accepts writes", seesRenewal(machine, why, ports), { every: "5s", within: "10m" })))
      throw new RefusedError(`${machine} cannot be cordoned, and no Node is renewing its lease: ${why}`, {
        hint: "Check etcd: lightsout status",
      });
    await actUnder(premise, step, "cordon again", act, { attempts: 1 });
  } catch (error) {
    // A write that got an error may have been stored.
    if (error instanceof RefusedError || error instanceof DeniedError) await removeOwnCordon(machine, step, ports);
    throw error;
  }
}

/** A probe that succeeds once another Node has renewed its lease. Until then it reports an outage, which pauses the run's timeouts. */
function seesRenewal(machine: string, why: string, { cluster }: CordonPorts): (signal: AbortSignal) => Promise<true> {
  let before: ReadonlyMap<string, string | undefined> | undefined;
  return async (signal) => {
    const others = (await cluster.nodes(signal)).filter((node) => node.machine !== machine && node.ready !== "unknown");
    before ??= new Map(others.map(({ leaseRenewed, name }) => [name, leaseRenewed]));
    if (others.length === 0 || others.some(({ leaseRenewed, name }) => leaseRenewed !== before?.get(name))) return true;
    const about = { target: machine, operation: "wait until the API accepts writes", effect: "none" } as const;
    throw new DeviceError("LO_CLUSTER_UNREACHABLE", about, `no Node has renewed its lease since the cordon failed (${why})`);
  };
}
