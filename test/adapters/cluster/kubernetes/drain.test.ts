import { expect, test } from "vitest";
import { systemClock } from "#events";
import { withDrainedPods } from "#functions/operator/planned-drain.ts";
import { createRack, owner, until } from "./rack.ts";

const web = { app: "web" };
/** Half a minute of real time, for drains that end by themselves. */
const enough = 3_600_000;

test("evicts replaceable pods, also with an emptyDir, and skips DaemonSet, mirror and finished pods", async () => {
  const { cluster, api } = await createRack();
  await cluster.cordon("m1", owner("r1"));
  api.addPod({ name: "web-1", node: "w1", volumes: [{ name: "tmp", emptyDir: {} }] });
  api.addPod({ name: "db-0", node: "w1", owner: "StatefulSet" });
  api.addPod({ name: "cni", node: "w1", owner: "DaemonSet" });
  api.addPod({ name: "etcd-w1", node: "w1", owner: "mirror" });
  api.addPod({ name: "backup", node: "w1", owner: "Job", phase: "Succeeded" });
  const report = await cluster.drain("m1", { deadlineMs: enough });
  expect(report).toEqual({ evicted: ["default/web-1", "default/db-0"], left: [], irreplaceable: [] });
  expect(api.pods("w1").map((pod) => pod.metadata.name)).toEqual(["cni", "etcd-w1", "backup"]);
});

test("lists irreplaceable pods with their reason and never evicts them, but evicts a pod with a hostPath", async () => {
  const { cluster, api } = await createRack();
  await cluster.cordon("m1", owner("r1"));
  api.addPod({ name: "bare", node: "w1", owner: "none" });
  api.addPod({ name: "pet", node: "w1", annotations: { "lightsout.dev/pet": "true" } });
  api.addPod({ name: "scratch", node: "w1", volumes: [{ name: "tmp", hostPath: { path: "/data" } }] });
  api.addPod({
    name: "local",
    node: "w1",
    owner: "StatefulSet",
    volumes: [{ name: "data", persistentVolumeClaim: { claimName: "disk" } }],
  });
  api.addLocalVolume({ name: "pv-disk", claim: "disk" });
  api.addPod({
    name: "declared",
    node: "w1",
    annotations: { "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes": "tmp, cache" },
    volumes: [
      { name: "tmp", hostPath: { path: "/tmp" } },
      { name: "net", persistentVolumeClaim: { claimName: "remote" } },
    ],
  });
  const report = await cluster.drain("m1", { deadlineMs: enough });
  expect(report.evicted).toEqual(["default/scratch", "default/declared"]);
  expect(report.irreplaceable).toEqual(["default/bare", "default/pet", "default/local"]);
  expect(report.left).toEqual([
    { pod: "default/bare", why: "irreplaceable: no controller would start it again" },
    { pod: "default/pet", why: "irreplaceable: marked lightsout.dev/pet=true" },
    { pod: "default/local", why: "irreplaceable: it has a volume on this machine" },
  ]);
  const evictions = api.requests.filter(({ path }) => path.endsWith("/eviction")).map(({ path }) => path);
  expect(evictions).toEqual(["scratch", "declared"].map((name) => `/api/v1/namespaces/default/pods/${name}/eviction`));
});

test("evicts pods one by one when a PodDisruptionBudget demands it, as replacements start", async () => {
  const { cluster, api } = await createRack();
  await cluster.cordon("m1", owner("r1"));
  for (const name of ["web-1", "web-2", "web-3"]) api.addPod({ name, node: "w1", labels: web });
  api.addPdb({ name: "web-pdb", minAvailable: 2, matchLabels: web });
  const report = await cluster.drain("m1", { deadlineMs: enough });
  expect(report.left).toEqual([]);
  expect(report.evicted.toSorted()).toEqual(["default/web-1", "default/web-2", "default/web-3"]);
  const evictions = api.requests.filter(({ path }) => path.endsWith("/eviction"));
  expect(evictions.length).toBeGreaterThan(3);
});

test("lists the pods that remain at the deadline with their budget, webhook or grace period", async () => {
  const { cluster, api } = await createRack();
  await cluster.cordon("m1", owner("r1"));
  api.addPod({ name: "web-1", node: "w1", labels: web });
  api.addPdb({ name: "web-pdb", minAvailable: 1, matchLabels: web });
  api.addPod({ name: "kept", node: "w1", unevictable: true });
  api.addPod({ name: "stuck", node: "w1", sticky: true });
  const report = await cluster.drain("m1", { deadlineMs: 60_000 });
  expect(report.evicted).toEqual([]);
  expect(report.left).toEqual([
    { pod: "default/web-1", why: expect.stringContaining("The disruption budget web-pdb needs 1 healthy pods and has 1 currently") },
    { pod: "default/kept", why: expect.stringContaining("keep.example.com") },
    { pod: "default/stuck", why: expect.stringContaining("still terminating") },
  ]);
});

test("keeps a pod that is marked as not safe to evict, as its plan says", async () => {
  const { cluster, api } = await createRack();
  await cluster.cordon("m1", owner("r1"));
  const annotations = { "cluster-autoscaler.kubernetes.io/safe-to-evict": "false" };
  api.addPod({ name: "training", node: "w1", annotations, volumes: [{ name: "checkpoints", emptyDir: {} }] });
  api.addPod({ name: "web", node: "w1", annotations });
  const plan = await withDrainedPods({ function: "power-cycle", steps: [{ step: "drain", what: "" }] }, "m1", { cluster }, systemClock);
  expect(plan.steps[0]?.says).toBe("no pods to evict; cannot move default/training, default/web, so it asks before it stops them");
  expect(await cluster.drain("m1", { deadlineMs: enough })).toMatchObject({
    evicted: [],
    irreplaceable: ["default/training", "default/web"],
  });
});

test("tells which budget blocks it while it still tries", async () => {
  const { cluster, api } = await createRack();
  await cluster.cordon("m1", owner("r1"));
  api.addPod({ name: "web-1", node: "w1", labels: web });
  api.addPdb({ name: "web-pdb", minAvailable: 1, matchLabels: web });
  const told: string[] = [];
  const onBlocked = async (reason: string) => {
    told.push(reason);
    api.addPdb({ name: "web-pdb", minAvailable: 0, matchLabels: web });
  };
  expect((await cluster.drain("m1", { deadlineMs: enough, onBlocked })).evicted).toEqual(["default/web-1"]);
  expect(told[0]).toMatch(/^default\/web-1 .*budget web-pdb needs 1 healthy pods/);
});

test("a budget that the other pods meet does not block the pod of a lost Node", async () => {
  const { cluster, api, hosts } = await createRack();
  for (const node of ["w1", "w2"]) api.addPod({ name: `web-${node}`, node, labels: web, owner: "StatefulSet" });
  api.addPdb({ name: "web-pdb", minAvailable: 1, matchLabels: web });
  if (hosts[0]) hosts[0].faults.hang = true;
  await expect.poll(() => api.ready("w1"), { timeout: 30_000 }).toBe(false);
  expect((await cluster.drain("m1", { deadlineMs: 60_000 })).left).toMatchObject([{ why: expect.stringContaining("still terminating") }]);
});

test("respects Retry-After", async () => {
  const { cluster, api } = await createRack();
  api.addPod({ name: "web-1", node: "w1" });
  api.intercept(({ path }) =>
    path.endsWith("/eviction") ? { code: 429, body: { message: "slow down" }, headers: { "retry-after": "90" } } : undefined,
  );
  const report = await cluster.drain("m1", { deadlineMs: 60_000 });
  expect(report).toMatchObject({ left: [{ pod: "default/web-1", why: "slow down" }], undecided: ["default/web-1"] });
  expect(api.requests.filter(({ path }) => path.endsWith("/eviction"))).toHaveLength(1);
});

test("reports a pod on a dead node that stays terminating, and does not delete it by force", async () => {
  const { cluster, api, hosts } = await createRack();
  api.addPod({ name: "db-0", node: "w1", owner: "StatefulSet" });
  if (hosts[0]) hosts[0].faults.hang = true;
  const report = await cluster.drain("m1", { deadlineMs: 60_000 });
  expect(report.left).toEqual([{ pod: "default/db-0", why: expect.stringContaining("its node has not confirmed that it stopped") }]);
  expect(api.requests.some(({ method }) => method === "DELETE")).toBe(false);
});

test("waits for an API that stops answering for a while, and fails if it never answers", async () => {
  const { cluster, api } = await createRack();
  await cluster.cordon("m1", owner("r1"));
  api.addPod({ name: "web-1", node: "w1" });
  api.intercept(({ path }) => {
    if (!path.endsWith("/eviction")) return undefined;
    void api.mode("unavailable");
    return { code: 500, body: {} };
  });
  const draining = cluster.drain("m1", { deadlineMs: enough });
  await until(() => expect(api.requests.filter(({ path }) => path.endsWith("/eviction"))).toHaveLength(1));
  api.intercept(undefined);
  await api.mode("ok");
  expect((await draining).evicted).toEqual(["default/web-1"]);
  await api.mode("refused");
  await expect(cluster.drain("m1", { deadlineMs: 1000 })).rejects.toMatchObject({ code: "LO_CLUSTER_UNREACHABLE", effect: "none" });
});

test("continues after a server error while it reads the pods again", async () => {
  const { cluster, api } = await createRack();
  await cluster.cordon("m1", owner("r1"));
  api.addPod({ name: "web-1", node: "w1" });
  let reads = 0;
  api.intercept(({ method, path }) => {
    if (method !== "GET" || !path.startsWith("/api/v1/pods")) return undefined;
    reads += 1;
    return reads > 1 && reads < 5 ? { code: 500, body: { message: "etcdserver: leader changed" } } : undefined;
  });
  expect((await cluster.drain("m1", { deadlineMs: enough })).evicted).toEqual(["default/web-1"]);
  expect(reads).toBeGreaterThan(4);
});

test("stops when its signal is aborted", async () => {
  const { cluster, api } = await createRack();
  api.addPod({ name: "stuck", node: "w1", sticky: true });
  const stop = new AbortController();
  const draining = cluster.drain("m1", { deadlineMs: enough }, stop.signal);
  await until(() => expect(api.requests.some(({ path }) => path.endsWith("/eviction"))).toBe(true));
  stop.abort();
  await expect(draining).rejects.toThrow();
});

test("waits for a pod whose containers have ended until its object is gone, and says why", async () => {
  const { cluster, api } = await createRack();
  await cluster.cordon("m1", owner("r1"));
  api.addPod({ name: "db-0", node: "w1", owner: "StatefulSet", unmountMs: 2 * enough });
  await cluster.drain("m1", { deadlineMs: 5000 });
  await until(async () => expect(await cluster.pods("m1")).toMatchObject([{ phase: "Succeeded", deleting: true }]));
  expect(await cluster.drain("m1", { deadlineMs: 5000 })).toMatchObject({
    evicted: [],
    left: [{ pod: "default/db-0", why: expect.stringContaining("its containers have ended") }],
  });
});

test("a pod with a slow unmount is gone when the drain ends", async () => {
  const { cluster, api } = await createRack();
  await cluster.cordon("m1", owner("r1"));
  api.addPod({ name: "db-0", node: "w1", owner: "StatefulSet", unmountMs: 60_000 });
  expect(await cluster.drain("m1", { deadlineMs: enough })).toEqual({ evicted: ["default/db-0"], left: [], irreplaceable: [] });
  expect(api.pods("w1")).toEqual([]);
});

test("names the finalizers that keep a pod", async () => {
  const { cluster, api } = await createRack();
  await cluster.cordon("m1", owner("r1"));
  api.addPod({ name: "db-0", node: "w1", owner: "StatefulSet", finalizers: ["example.com/backup"] });
  await until(async () =>
    expect((await cluster.drain("m1", { deadlineMs: 5000 })).left).toEqual([
      { pod: "default/db-0", why: "still terminating; waiting for finalizers: example.com/backup" },
    ]),
  );
});

test("previews a drain by dry runs, which evict nothing", async () => {
  const { cluster, api } = await createRack();
  api.addPod({ name: "web-1", node: "w1", labels: web });
  api.addPdb({ name: "web-pdb", minAvailable: 1, matchLabels: web });
  api.addPod({ name: "bare", node: "w1", owner: "none" });
  api.addPod({ name: "kept", node: "w1", unevictable: true });
  api.addPod({ name: "cni", node: "w1", owner: "DaemonSet" });
  const preview = async () => Object.fromEntries((await cluster.previewDrain("m1")).map(({ is, pod }) => [pod, is]));
  expect(await preview()).toEqual({ "default/web-1": "protected", "default/bare": "stays", "default/kept": "stays" });
  api.addPdb({ name: "web-pdb", minAvailable: 0, matchLabels: web });
  expect(await preview()).toMatchObject({ "default/web-1": "evictable" });
  expect(api.pods("w1").map(({ metadata }) => metadata.deletionTimestamp)).toEqual([undefined, undefined, undefined, undefined]);
});
