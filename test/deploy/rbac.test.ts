import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { createKubernetesCluster, manifestOf, permissions } from "#adapters/cluster/kubernetes/mod.ts";
import { jobPermissions, usualJobNamespace } from "#adapters/cluster/kubernetes/permissions.ts";
import { createStorage } from "#adapters/storage/mod.ts";
import { systemClock } from "#events";
import { mintPermit } from "#events/runs/permit.ts";
import { steadyClock } from "#events/testing/mod.ts";
import { createHost } from "#test/lab/host.ts";
import { createKubeApi } from "#test/lab/kube-api.ts";
import { createCsr, servingRequest } from "#test/lab/kube-csr.ts";
import { attributesOf } from "#test/lab/kube-rbac.ts";

interface Granted {
  readonly kind: string;
  readonly metadata: { readonly namespace?: string };
  readonly rules?: readonly {
    readonly apiGroups: readonly string[];
    readonly resources: readonly string[];
    readonly resourceNames?: readonly string[];
    readonly verbs: readonly string[];
  }[];
}

const spelled = (one: { verb: string; group: string; resource: string; namespace?: string; name?: string }) =>
  [one.verb, `${one.group}/${one.resource}`, one.namespace ?? "everywhere", one.name ?? ""].join(" ").trim();

/** What a file of `deploy/kubernetes` grants, a line for each verb on each resource. */
function grantedBy(file: string): string[] {
  const text = readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");
  return parseAllDocuments(text)
    .map((document) => document.toJS() as Granted)
    .flatMap(({ metadata: { namespace }, rules = [] }) =>
      rules.flatMap(({ apiGroups, resourceNames = [undefined], resources, verbs }) =>
        apiGroups.flatMap((group) =>
          resources.flatMap((resource) =>
            resourceNames.flatMap((name) =>
              verbs.map((verb) => spelled({ verb, group, resource, ...(namespace && { namespace }), ...(name && { name }) })),
            ),
          ),
        ),
      ),
    )
    .toSorted();
}

const base = "deploy/kubernetes/rbac.yaml";
const approving = "deploy/kubernetes/rbac-approve.yaml";

test.each([base, approving, "deploy/kubernetes/rbac-scale.yaml"])("%s grants exactly the permissions that the doctor checks", (file) => {
  expect(
    permissions
      .filter((one) => manifestOf(one) === file)
      .map(spelled)
      .toSorted(),
  ).toEqual(grantedBy(file));
});

test("rbac-checks.yaml grants exactly what the Jobs of checks need, in their namespace", () => {
  const dryRun = { group: "", resource: "pods", verb: "create", namespace: usualJobNamespace };
  expect([...jobPermissions(usualJobNamespace), dryRun].map(spelled).toSorted()).toEqual(grantedBy("deploy/kubernetes/rbac-checks.yaml"));
});

test("rbac-remove.yaml grants only the deletion of Nodes, and a removal names each missing permission", async () => {
  const manifest = "deploy/kubernetes/rbac-remove.yaml";
  expect(grantedBy(manifest)).toEqual(["delete /nodes everywhere"]);
  const { api, cluster } = await account(["rbac.yaml"]);
  api.deny("create", "pods/eviction");
  expect(await cluster.scheduling.missingForRemoval?.("w1")).toEqual([
    { permission: "create pods/eviction", manifest: base },
    { permission: "delete nodes", manifest },
  ]);
});

/** A simulated cluster that judges by the roles in it, and the adapter with the account that they are for. */
async function account(granted: readonly string[]) {
  const clock = steadyClock(50);
  const api = await createKubeApi({ hosts: [{ host: createHost({ name: "w1", clock }), node: "w1" }], clock, granted });
  const cluster = createKubernetesCluster({
    kubeconfig: { text: api.accountKubeconfig },
    site: "lab",
    nodeOf: String,
    machineOf: String,
    clock: steadyClock(1),
    onProblem(error) {
      throw error;
    },
  });
  onTestFinished(async () => {
    await cluster.close();
    await api.close();
  });
  api.put("certificatesigningrequests", servingRequest({ name: "c", node: "w1", request: createCsr({ commonName: "system:node:w1" }) }));
  const approve = async () => {
    const [request] = await cluster.servingRequests();
    if (!request) throw new Error("no kubelet asks");
    const permit = { run: "r1", step: "s", attempt: 1, machine: "w1", verb: "approve-serving", gate: async () => undefined } as const;
    return cluster.approveServing(request, mintPermit({ ...permit, signal: new AbortController().signal }));
  };
  return { api, cluster, approve };
}

test("the account has exactly the permissions that Lightsout uses in a cluster", async () => {
  const { api, approve, cluster } = await account(["rbac.yaml", "rbac-approve.yaml", "rbac-scale.yaml"]);
  api.addPod({ name: "web", node: "w1", owner: "ReplicaSet" });
  api.addPod({ name: "data", node: "w1", owner: "StatefulSet", volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] });
  // Engines are only asked for where there are volumes, and shards where a volume has some.
  const volume = { metadata: { name: "v" }, spec: { dataLayout: { type: "sharded" } }, status: { state: "detached" } };
  const itemsAt = (path: string) =>
    path.includes("/volumes") ? [volume] : path.includes("/shards") ? [{ spec: { shardGroupName: "v" } }] : [];
  api.intercept(({ path }) => (path.startsWith("/apis/longhorn.io/") ? { code: 200, body: { items: itemsAt(path) } } : undefined));
  const by = { run: "r1", inherited: [] };
  const stop = await cluster.watch(() => undefined);
  await cluster.services?.();
  await cluster.nodes();
  await cluster.node("w1");
  await cluster.cordon("w1", by);
  const pods = await cluster.pods("w1");
  const replicaSet = api.object("replicasets", "web", "default");
  const ownerReferences = [{ apiVersion: "apps/v1", kind: "Deployment", name: "web", uid: "d1", controller: true }];
  api.put("replicasets", { ...replicaSet, metadata: { ...replicaSet.metadata, ownerReferences } });
  api.addPod({ name: "train", node: "w1", owner: "Job" });
  await cluster.podsWithOwners("w1");
  await cluster.desiredReplicas("default/StatefulSet/data");
  await cluster.drain("w1", { deadlineMs: 5000 });
  await cluster.attachments("w1");
  await cluster.untaintOutOfService("w1");
  await cluster.uncordon("w1", by);
  await cluster.settle("w1", { labels: { pool: "gpu" }, taints: {} });
  await cluster.load();
  await cluster.components("w1");
  expect(await approve()).toBe("approved");
  expect(await createStorage({ readObjects: cluster.readObjects, kind: "auto", clock: systemClock }).health()).toMatchObject({
    healthy: true,
  });
  await createStorage({ readObjects: cluster.readObjects, kind: "auto", clock: systemClock }).nodes();
  const ofLonghorn = pods.map((pod) => ({ ...pod, owner: "InstanceManager/im" }));
  await createStorage({ readObjects: cluster.readObjects, kind: "auto", clock: systemClock }).lostWithNode?.("w1", ofLonghorn);
  await cluster.report("w1", { reason: "Tested", message: "it", type: "Normal" });
  const { scheduling } = cluster;
  await scheduling.watch(() => undefined);
  await expect.poll(api.watching, { timeout: 30_000 }).toBe(12);
  await scheduling.pod("default/web");
  api.addPod({ name: "model", namespace: "ml", node: "w1", owner: "ReplicaSet" });
  expect(await scheduling.tellPod?.("ml/model", { id: "r1", reason: "Tested", message: "it" })).toBe(true);
  await scheduling.setSurplus("w1", true);
  const saved = (await scheduling.saveNode("w1")) ?? expect.unreachable();
  await scheduling.deleteNode("w1", saved);
  await scheduling.restoreNode("w1", saved);
  await stop();

  const done = api.requests.flatMap(({ method, path }) => attributesOf(method, path) ?? []);
  const signer = "approve certificates.k8s.io/signers everywhere kubernetes.io/kubelet-serving";
  const needed = new Set(permissions.map(({ name: _, ...one }) => spelled(one)).filter((one) => !one.startsWith("approve ")));
  // A right that holds everywhere is used in one namespace or in all.
  const used = new Set(
    done.map(({ name: _, namespace, ...one }) => {
      const here = spelled({ ...one, ...(namespace !== undefined && { namespace }) });
      return needed.has(here) ? here : spelled(one);
    }),
  );
  expect([...used].toSorted()).toEqual([...needed].toSorted());
  expect(grantedBy(approving)).toContain(signer);
});

test("other requests are refused: secrets, other leases and events, and approvals unless they are enabled", async () => {
  const { api, approve, cluster } = await account(["rbac.yaml"]);
  const refused = { code: "LO_CLUSTER_REFUSED", message: expect.stringContaining("HTTP 403 Forbidden") };
  for (const path of [
    "/api/v1/secrets",
    "/api/v1/namespaces/kube-system/configmaps",
    "/apis/coordination.k8s.io/v1/leases",
    "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases",
    "/api/v1/namespaces/default/events",
  ]) {
    await expect(cluster.readObjects(path), path).rejects.toMatchObject(refused);
  }
  await expect(approve()).rejects.toMatchObject(refused);
  expect(api.object("certificatesigningrequests", "c")).not.toHaveProperty("status.conditions");
});
