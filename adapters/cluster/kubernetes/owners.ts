import { filterAsync, forEachConcurrently } from "#events";
import type { OwnedPod, PodIdentity } from "../port.ts";
import type { KubeClient } from "./client.ts";
import { refusal } from "./failures.ts";
import { jobPolicyOf } from "./job-policy.ts";
import { field, items, text, textAt } from "./json.ts";
import type { NodeAccess } from "./nodes.ts";
import { describePermission, permissions, review } from "./permissions.ts";
import { hasOnlyEphemeralClaims } from "./pod-data.ts";
import { hasOneNode, staysFor } from "./pod-settings.ts";
import { listPods, podRead, podView } from "./pods.ts";

/** The kinds of volumes whose content comes from the API or an image, or ends with the pod. Any other kind may have one writer only. */
const statelessVolumes = ["configMap", "downwardAPI", "emptyDir", "image", "projected", "secret"];

/** The kinds for which a replacement needs nothing to be detached from the old Node. */
const unheldVolumes = [...statelessVolumes, "csi", "ephemeral", "hostPath", "nfs"];

const hasOnly = (kinds: readonly string[], pod: unknown): boolean =>
  items(field(pod, "spec", "volumes")).every((volume) => kinds.some((kind) => field(volume, kind) !== undefined));

const controllerOf = (object: unknown): unknown =>
  items(field(object, "metadata", "ownerReferences")).find((one) => field(one, "controller") === true);

/** Other API groups have kinds with the same names. */
const refersTo = (kind: string, reference: unknown, apiVersion: string = "apps/v1"): boolean =>
  field(reference, "kind") === kind && field(reference, "apiVersion") === apiVersion;

/** A machine may run a hundred Deployments, and each takes two requests. */
const ownersAtOnce = 8;

interface Owners {
  readonly controller: OwnedPod["controller"];
  readonly replicaSet?: unknown;
  readonly deployment?: unknown;
  readonly job?: unknown;
}

/** Implements `Cluster.podsWithOwners`. Each ReplicaSet and each Job is read once. */
export async function readOwnedPods(access: NodeAccess, machine: string, signal?: AbortSignal): Promise<OwnedPod[]> {
  /** `undefined` if the owner is gone, is being deleted, was replaced by another of its name, or may not be read. */
  const readOwner = async (resource: string, namespace: string, reference: unknown): Promise<unknown> => {
    const name = encodeURIComponent(textAt(reference, "name"));
    const path = `/apis/${textAt(reference, "apiVersion")}/namespaces/${encodeURIComponent(namespace)}/${resource}/${name}`;
    const owner = await access.client
      .call({ method: "GET", path, target: machine, operation: `read ${resource}`, signal })
      .catch((error) => {
        if ([403, 404].includes(refusal(error)?.status ?? 0)) return undefined;
        throw error;
      });
    const isCurrent = field(owner, "metadata", "uid") === field(reference, "uid") && !text(field(owner, "metadata", "deletionTimestamp"));
    return isCurrent ? owner : undefined;
  };

  const classify = async (namespace: string, reference: unknown, isActive: boolean): Promise<Owners> => {
    // A machine may keep the pods of hundreds of finished Jobs.
    if (isActive && refersTo("Job", reference, "batch/v1"))
      return { controller: "other", job: await readOwner("jobs", namespace, reference) };
    if (!refersTo("ReplicaSet", reference)) return { controller: "other" };
    const replicaSet = await readOwner("replicasets", namespace, reference);
    if (replicaSet === undefined) return { controller: "unreadable" };
    const above = controllerOf(replicaSet);
    if (above === undefined) return { controller: "replicas", replicaSet };
    if (!refersTo("Deployment", above)) return { controller: "other", replicaSet };
    const deployment = await readOwner("deployments", namespace, above);
    if (deployment === undefined) return { controller: "unreadable", replicaSet };
    return { controller: field(deployment, "spec", "strategy", "type") === "Recreate" ? "recreate" : "replicas", replicaSet, deployment };
  };

  const listed = (await listPods(access, machine, signal)).flatMap((pod) => {
    const read = podRead(pod, new Set());
    const reference = controllerOf(pod);
    return read ? { pod, read, reference, key: `${read.namespace}/${read.owner}/${textAt(reference, "uid")}` } : [];
  });
  const unfinished = listed.filter(({ read }) => !read.finished);
  const active = Map.groupBy(unfinished, ({ key }) => key);
  const known = new Map<string, Owners>();
  const distinct = [...new Map(listed.map((one) => [one.key, one])).values()];
  await forEachConcurrently(distinct, ownersAtOnce, async ({ key, read, reference }) => {
    known.set(key, await classify(read.namespace, reference, active.has(key)));
  });
  return listed.map(({ key, pod, read }): OwnedPod => {
    const owners = known.get(key) ?? { controller: "unreadable" };
    const setting = staysFor(pod, owners.deployment);
    const hasStorage = !hasOnly(statelessVolumes, pod);
    return {
      ...podView(read),
      uid: read.uid,
      hasStorage,
      controller: owners.controller,
      ...(hasOnlyEphemeralClaims(pod) && { getsNewVolumes: true }),
      ...(hasStorage && hasOnly(unheldVolumes, pod) && { holdsNoVolume: true }),
      ...(owners.job !== undefined && { job: jobPolicyOf(owners.job, pod, active.get(key)?.length ?? 0) }),
      ...(setting && { staysFor: setting }),
      ...(hasOneNode(pod, owners.replicaSet) && { hasOneNode: true }),
    };
  });
}

/** Implements `Cluster.failedDaemonPods`. */
export async function readFailedDaemonPods({ client, nodeOf }: NodeAccess, machine: string, signal?: AbortSignal): Promise<PodIdentity[]> {
  const query = new URLSearchParams({ fieldSelector: `spec.nodeName=${nodeOf(machine)},status.phase=Failed` });
  const { items } = await client.list({ target: machine, signal, path: `/api/v1/pods?${query}`, operation: "list failed pods" });
  return items
    .flatMap((pod) => podRead(pod, new Set()) ?? [])
    .filter(({ daemonSet, deleting, phase }) => daemonSet && !deleting && phase === "Failed")
    .map(({ name, namespace, uid }) => ({ name, namespace, uid }));
}

/** Implements `Cluster.missingForOwners`. */
export async function missingForOwners(client: KubeClient, signal?: AbortSignal): Promise<string[]> {
  const needed = permissions.filter(({ only }) => only === "owners");
  return (await filterAsync(needed, async (permission) => !(await review(client, permission, signal)))).map(describePermission);
}
