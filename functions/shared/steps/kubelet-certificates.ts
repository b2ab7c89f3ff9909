import type { ServingRequest } from "#adapters/cluster/port.ts";
import { type Act, compareIdentity, DeviceError, RefusedError, type Step } from "#events";
import type { Ports } from "../define/define.ts";
import { judgeServing, type ServingAnswer } from "../rules/kubelet-certificates.ts";
import { asRefusal, clusterWriteTimes } from "./steps.ts";

type MayBeOff = () => boolean | Promise<boolean>;

/** A certificate signing request, and whether to approve it. */
type Judged = { readonly name: string; readonly uid: string; readonly approve: boolean; readonly why: string };

/**
 * Approves the certificate requests of the machine's kubelet that Talos on the machine confirms. All others are left alone and reported on
 * its Node. If the policy is `report`, none is approved. For runs that have claimed the machine; otherwise `csr-approver` handles the
 * requests.
 *
 * @param mayBeOff whether Talos is expected not to respond, so that waiting for it is pointless. By default this is true in a plan, which
 * has not powered the machine on
 */
export async function approveServing(
  machine: string,
  step: Step,
  ports: Ports,
  mayBeOff: MayBeOff = () => step.self.isPlan === true,
): Promise<void> {
  const read = (signal: AbortSignal): Promise<Judged[]> => judgedRequests(machine, ports, mayBeOff, signal);
  const requests = await step.read("what its kubelet asks for", read, { attempts: 20 });
  const acts = ports.policy.serving === "approve";
  for (const { approve, name, uid } of requests)
    if (approve && acts) await step.act(`approve ${name}`, approval(machine, uid, ports), { attempts: 5 });
  const left = requests.filter(({ approve }) => !approve || !acts);
  if (left.length === 0) return;
  const message = left.map(({ approve, name, why }) => `${name}: ${approve ? "safe to approve manually: " : ""}${why}`).join("; ");
  const warning = { reason: "LightsoutServingRequest", message, type: "Warning" as const };
  await step.run("report what was left alone", (signal) => ports.cluster.report(machine, warning, signal));
}

async function judgedRequests(machine: string, ports: Ports, mayBeOff: MayBeOff, signal: AbortSignal): Promise<Judged[]> {
  const requests = await requestsOf(machine, ports, signal);
  if (requests.length === 0) return [];
  try {
    const judge = await judgeOf(machine, ports, signal);
    return requests.map((request) => ({ name: request.name, uid: request.uid, ...judge(request) }));
  } catch (error) {
    if (error instanceof DeviceError && (await mayBeOff())) return [];
    throw error;
  }
}

/** Undecided requests made in the name of the machine's Node. */
async function requestsOf(machine: string, ports: Ports, signal: AbortSignal): Promise<readonly ServingRequest[]> {
  const { node } = ports.inventory.machine(machine);
  return (await ports.cluster.servingRequests(signal)).filter(({ username }) => username === `system:node:${node}`);
}

/**
 * Returns a function that checks a request against what Talos on the machine reports. If another machine responds at the address, no
 * request is approved.
 */
async function judgeOf(machine: string, ports: Ports, signal: AbortSignal): Promise<(request: ServingRequest) => ServingAnswer> {
  const { node, ...inventory } = ports.inventory.machine(machine);
  const talos = ports.talos.of(machine);
  const [system, kubelet] = await Promise.all([talos.system(signal), talos.node(signal)]);
  // Without a uuid or a serial to compare, only the name of its kubelet can reveal that another machine is answering.
  const otherName = kubelet && kubelet.name !== node ? `the name ${kubelet.name}` : undefined;
  const differs = compareIdentity(inventory, system).differs ?? otherName;
  if (differs !== undefined)
    return () => ({ approve: false, why: `another machine answers at the address of ${machine}: it has ${differs}` });
  const taken = ports.inventory.machines().flatMap(({ address, name }) => (name === machine ? [] : (address ?? [])));
  return (request) => judgeServing(request, { node, taken, names: kubelet ? [kubelet.name] : [], addresses: kubelet?.addresses ?? [] });
}

/** Approves one request. If somebody else has decided it, or the machine no longer confirms it, there is nothing to do. */
function approval(machine: string, uid: string, ports: Ports): Act {
  let judged: ServingRequest | undefined;
  const look = async (signal: AbortSignal) => (await requestsOf(machine, ports, signal)).find((request) => request.uid === uid);
  return {
    machine,
    verb: "approve-serving",
    async before(signal) {
      judged = await look(signal);
      if (!judged) return { is: "done", seen: "somebody else already approved or denied it" };
      const { approve, why } = (await judgeOf(machine, ports, signal))(judged);
      return approve ? { is: "not-done", seen: why } : { is: "done", seen: `skipped: ${why}` };
    },
    async observe(signal) {
      return (await look(signal)) ? { is: "not-done", seen: "undecided" } : { is: "done", seen: "decided" };
    },
    async perform(permit) {
      if (!judged) throw new RefusedError(`${machine}: there is no request to approve`);
      try {
        return await ports.cluster.approveServing(judged, permit);
      } catch (error) {
        throw asRefusal(error);
      }
    },
    ...clusterWriteTimes,
    patient: true,
    undo: "nothing: Kubernetes cannot revoke a certificate, it expires by itself",
  };
}
