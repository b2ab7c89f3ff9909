import { filterAsync } from "#events";
import type { KubeClient } from "./client.ts";
import { field } from "./json.ts";

/** One thing that Lightsout does in a cluster. */
export interface Permission {
  /** Empty for the core group. */
  readonly group: string;
  /** With its subresource, such as `pods/eviction`. */
  readonly resource: string;
  readonly verb: string;
  /** Only in this namespace; default: in all. */
  readonly namespace?: string;
  /** Only for the object with this name. */
  readonly name?: string;
  /** The optional feature that needs this permission. Lightsout can run without it. */
  readonly only?:
    | "ceph"
    | "longhorn"
    | "approving"
    | "scale"
    | "volumes"
    | "podEvents"
    | "longhornNodes"
    | "longhornDisks"
    | "longhornShards"
    | "gpus"
    | "owners"
    | "workloads"
    | "services";
}

const ofScaling: readonly Permission["only"][] = ["scale", "volumes", "podEvents", "longhornNodes"];

/** The file in this repository that grants the permission. */
export const manifestOf = ({ only }: Permission): string =>
  `deploy/kubernetes/${only === "approving" ? "rbac-approve" : ofScaling.includes(only) ? "rbac-scale" : "rbac"}.yaml`;

const all = (
  group: string,
  resources: readonly string[],
  verbs: readonly string[],
  more: Pick<Permission, "name" | "namespace" | "only"> = {},
) => resources.flatMap((resource) => verbs.map((verb): Permission => ({ group, resource, verb, ...more })));

/** All permissions that Lightsout uses. The files grant these and no others. */
export const permissions: readonly Permission[] = [
  ...all("", ["nodes"], ["get", "list", "watch", "patch"]),
  ...all("", ["pods", "persistentvolumes"], ["list"]),
  ...all("", ["pods/eviction"], ["create"]),
  ...all("", ["events"], ["create"], { namespace: "default" }),
  ...all("coordination.k8s.io", ["leases"], ["get", "list", "watch"], { namespace: "kube-node-lease" }),
  ...all("storage.k8s.io", ["volumeattachments"], ["list"]),
  ...all("", ["services"], ["list"], { only: "services" }),
  ...all("apps", ["replicasets", "deployments"], ["get"], { only: "owners" }),
  ...all("apps", ["statefulsets"], ["get"], { only: "workloads" }),
  ...all("batch", ["jobs"], ["get"], { only: "workloads" }),
  ...all("ceph.rook.io", ["cephclusters"], ["list"], { only: "ceph" }),
  ...all("longhorn.io", ["volumes", "engines", "replicas"], ["list"], { only: "longhorn" }),
  ...all("longhorn.io", ["nodes"], ["list"], { only: "longhornDisks" }),
  ...all("longhorn.io", ["shards"], ["list"], { only: "longhornShards" }),
  ...all("resource.k8s.io", ["resourceslices"], ["list", "watch"], { only: "gpus" }),
  ...all("certificates.k8s.io", ["certificatesigningrequests"], ["list"]),
  ...all("certificates.k8s.io", ["certificatesigningrequests"], ["get"], { only: "approving" }),
  ...all("certificates.k8s.io", ["certificatesigningrequests/approval"], ["update"], { only: "approving" }),
  ...all("certificates.k8s.io", ["signers"], ["approve"], { name: "kubernetes.io/kubelet-serving", only: "approving" }),
  ...all("", ["nodes"], ["create", "delete"], { only: "scale" }),
  ...all("", ["pods"], ["get", "watch"], { only: "scale" }),
  ...all("", ["persistentvolumes"], ["watch"], { only: "scale" }),
  ...all("resource.k8s.io", ["deviceclasses", "resourceclaims", "resourceslices"], ["list", "watch"], { only: "scale" }),
  ...all("", ["persistentvolumeclaims"], ["list", "watch"], { only: "volumes" }),
  ...all("storage.k8s.io", ["storageclasses", "csidrivers", "csistoragecapacities"], ["list", "watch"], { only: "volumes" }),
  ...all("", ["events"], ["create"], { only: "podEvents" }),
  ...all("longhorn.io", ["nodes"], ["list"], { only: "longhornNodes" }),
];

/** The namespace of `deploy/kubernetes/rbac-checks.yaml`. */
export const usualJobNamespace = "lightsout-checks";

/** What the Jobs of checks need in their namespace. */
export const jobPermissions = (namespace: string): readonly Permission[] =>
  all("batch", ["jobs"], ["create", "get", "list", "delete"], { namespace });

export const describePermission = ({ group, namespace, resource, verb }: Permission): string =>
  `${verb} ${resource}${group === "" ? "" : `.${group}`}${namespace === undefined ? "" : ` in ${namespace}`}`;

/** Full access, as an administrator has. */
export const everything: Permission = { group: "*", resource: "*", verb: "*" };

/** Asks the API whether we have a permission (SelfSubjectAccessReview). Every account may ask this, and the cluster stores nothing. */
export async function review(client: KubeClient, permission: Permission, signal?: AbortSignal): Promise<boolean> {
  const { group, name, namespace, verb } = permission;
  const [resource = "", subresource] = permission.resource.split("/");
  const resourceAttributes = {
    group,
    resource,
    verb,
    ...(subresource && { subresource }),
    ...(name && { name }),
    ...(namespace && { namespace }),
  };
  const answer = await client.call({
    method: "POST",
    path: "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
    target: "the API server",
    operation: "read permissions",
    body: { apiVersion: "authorization.k8s.io/v1", kind: "SelfSubjectAccessReview", spec: { resourceAttributes } },
    signal,
  });
  return field(answer, "status", "allowed") === true;
}

/** Implements `Scheduling.missingForRemoval`. The Node is named, so that a role with `resourceNames` is enough. */
export async function missingForRemoval(
  client: KubeClient,
  node: string,
  signal?: AbortSignal,
): Promise<{ permission: string; manifest: string }[]> {
  const deletion: Permission = { group: "", resource: "nodes", verb: "delete", name: node };
  const drain = [
    ...all("", ["nodes"], ["patch"]),
    ...all("", ["pods/eviction"], ["create"]),
    ...all("", ["pods", "persistentvolumes"], ["list"]),
  ];
  const missing = await filterAsync([...drain, deletion], async (permission) => !(await review(client, permission, signal)));
  return missing.map((permission) => ({
    permission: describePermission(permission),
    manifest: permission === deletion ? "deploy/kubernetes/rbac-remove.yaml" : manifestOf(permission),
  }));
}
