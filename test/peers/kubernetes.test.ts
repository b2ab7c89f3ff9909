// @module-tag peer

import { execFile } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { field } from "#adapters/cluster/kubernetes/json.ts";
import { createKubernetesCluster, type KubernetesCluster, permissions } from "#adapters/cluster/kubernetes/mod.ts";
import { noGpuPods } from "#adapters/cluster/port.ts";
import { systemClock } from "#events";
import { createHost } from "#test/lab/host.ts";
import { deviceClass, gpu, judged, resourceClaim } from "#test/lab/kube-devices.ts";
import { failOneNode } from "./forecast.ts";
import { hasKubernetes, type Kubernetes, startKubernetes } from "./kubernetes.ts";
import { testChecks } from "./kubernetes-checks.ts";
import { peer } from "./peer.ts";
import { play } from "./planner.ts";
import { type Case, cases, randomCase } from "./planner-cases.ts";

const kubectl = peer("kubectl", "kubernetes-client");
const soon = <T>(read: () => T) => expect.poll(read, { timeout: 50_000, interval: 100 });
const metadata = (name: string) => ({ name, namespace: "default" });
const containers = (cpu: string) => [{ name: "main", image: "main", resources: { requests: { cpu } } }];
const pod = (name: string, spec: object) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: metadata(name),
  spec: { containers: containers("1"), ...spec },
});

const { PLANNER_ALL: isAll, PLANNER_CASES: folder, PLANNER_SEED: firstSeed = "1", PLANNER_SEEDS: seeds = "2" } = process.env;
const gates = isAll ? ["DRAPartitionableDevices", "DRAConsumableCapacity", "DRADeviceTaints", "DRAExtendedResource"] : [];

/** The cases for the planner: a few, or with `PLANNER_ALL` all of ours and all in the folder `PLANNER_CASES`. */
function plannerCases(): (readonly [string, Case])[] {
  const few = /^(a spread over zones|dra-shared-claim)/;
  const files = (folder ? readdirSync(folder) : []).filter((name) => name.endsWith(".yaml") && (isAll || few.test(name)));
  const read = (name: string) => parse(readFileSync(join(folder ?? "", name), "utf8"), { maxAliasCount: -1 }) as Case;
  return [
    ...Object.entries(cases).filter(([name]) => isAll || few.test(name)),
    ...files.map((name) => [name, read(name)] as const).filter(([, it]) => it.asleep && it.right),
    ...Array.from({ length: Number(seeds) }, (_, at) => Number(firstSeed) + at).map((seed) => [`seed ${seed}`, randomCase(seed)] as const),
  ];
}

describe.skipIf(!hasKubernetes)("a real Kubernetes control plane", () => {
  const sleeper = createHost({ name: "w2", clock: systemClock, bootMs: 10, offMs: 10, gpus: 4 });
  const problems: unknown[] = [];
  let kube: Kubernetes;
  let cluster: KubernetesCluster;
  const pending = (prefix: string) => cluster.scheduling.seen()?.pending.filter(({ name }) => name.startsWith(`default/${prefix}`)) ?? [];
  const load = (node: string) => cluster.scheduling.seen()?.nodes.get(node);

  beforeAll(async () => {
    const devices = judged.map((_, at) => gpu(`gpu-${at}`));
    kube = await startKubernetes([{ host: createHost({ name: "w1", clock: systemClock }), devices }, { host: sleeper }], { gates });
    cluster = createKubernetesCluster({
      kubeconfig: { text: kube.accountKubeconfig },
      site: "lab",
      nodeOf: String,
      machineOf: String,
      clock: systemClock,
      onProblem: (error) => problems.push(error),
    });
    await cluster.scheduling.watch(() => undefined);
  });
  afterAll(async () => {
    await cluster?.close();
    await kube?.close();
  });

  test("grants what scaling needs with the shipped roles", async () => {
    for (const one of permissions) expect(await cluster.may(one), `${one.verb} ${one.resource}`).toBe(one.only !== "approving");
    await soon(() => load("w1")?.ready && load("w2")?.ready).toBe(true);
    expect(problems).toEqual([]);
  });

  test("the unschedulable pods of a Deployment wait with one shape, and a gated pod does not wait", async () => {
    const labels = { app: "big" };
    const spec = {
      replicas: 2,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: containers("64") } },
    };
    await kube.apply(pod("gated", { schedulingGates: [{ name: "quota" }] }), {
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata: metadata("big"),
      spec,
    });
    await soon(() => pending("big")).toHaveLength(2);
    const [one, other] = pending("big");
    expect(one).toMatchObject({ workload: "default/Deployment/big", shape: { requests: { cpu: 64, pods: 1 } } });
    expect(one?.shape).toBe(other?.shape);
    expect(await cluster.scheduling.pod(one?.name ?? "")).toEqual(one);
    expect(pending("gated")).toEqual([]);
    expect(await cluster.scheduling.pod("default/gated")).toBe("it has scheduling gates: quota");
  });

  test("the scheduler binds exactly the pods whose selectors match a device for us", async () => {
    await kube.apply(
      deviceClass(),
      ...judged.flatMap(([selector], at) => {
        const name = `dra-${at}`;
        const claim = resourceClaim(name, selector);
        return [
          { ...claim, kind: "ResourceClaimTemplate", spec: { spec: claim.spec } },
          pod(name, { resourceClaims: [{ name: "gpu", resourceClaimTemplateName: name }] }),
        ];
      }),
    );
    const names = (matches: boolean) => judged.flatMap((one, at) => (one[1] === matches ? `default/dra-${at}` : [])).sort();
    await soon(() =>
      load("w1")
        ?.pods.map(({ name }) => name)
        .sort(),
    ).toEqual(names(true));
    await soon(() =>
      pending("dra")
        .map(({ name }) => name)
        .sort(),
    ).toEqual(names(false));
    await soon(() => load("w1")?.free.devices).toHaveLength(names(false).length);
    const { pods, template } = load("w1") ?? expect.unreachable();
    const matching = [...pods, ...pending("dra")].filter(({ shape }) =>
      template.room.devices.some((device) => shape.devices[0]?.[0]?.selectors.every((one) => cluster.scheduling.selects(one, device))),
    );
    expect(matching).toEqual(pods);
  });

  test("a restored Node gets a new pod range, keeps our cordon, is adopted by its kubelet and runs a pod", async () => {
    const { scheduling } = cluster;
    const [path, by] = ["/api/v1/nodes/w2", { run: "r1", inherited: [] }];
    const range = async () => field(await kube.call("GET", path), "spec", "podCIDR");
    await soon(() => load("w2")?.ready && range()).toMatch(/^10\.244\./);
    // No kubelet may set this label.
    const labels = { "node-role.kubernetes.io/gpu": "" };
    const taints = ["gpu", "ToBeDeletedByClusterAutoscaler"].map((key) => ({ key, effect: "NoSchedule" }));
    await kube.call("PATCH", path, { metadata: { labels }, spec: { taints, providerID: "lightsout://w2" } });
    await cluster.cordon("w2", by);
    await soon(() => load("w2")?.cordoned).toBe(true);
    const before = { template: load("w2")?.template, range: await range() };

    sleeper.press("force-off", "test");
    await soon(sleeper.power).toBe("off");
    const saved = (await scheduling.saveNode("w2")) ?? expect.unreachable();
    await scheduling.deleteNode("w2", saved);
    await scheduling.deleteNode("w2", saved);
    await soon(() => load("w2")).toBeUndefined();
    await soon(() => cluster.readObjects("/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases")).toHaveLength(1);
    await kube.apply(pod("train", { nodeSelector: labels, tolerations: [{ key: "gpu", operator: "Exists" }] }));
    await soon(() => pending("train")).toHaveLength(1);

    await scheduling.restoreNode("w2", saved);
    await scheduling.restoreNode("w2", saved);
    await scheduling.deleteNode("w2", saved);
    expect(await cluster.node("w2")).toMatchObject({ cordonedBy: "lab/r1" });
    expect(await kube.call("GET", path)).toHaveProperty("spec.providerID", "lightsout://w2");
    await soon(range).toMatch(/^10\.244\./);
    expect(await range()).not.toBe(before.range);
    sleeper.press("on", "test");
    await soon(() => load("w2")).toMatchObject({ ready: true, template: before.template });
    expect(await cluster.uncordon("w2", by)).toBe("ours");
    await soon(() => cluster.pods("w2")).toMatchObject([{ name: "train", phase: "Running" }]);
    await kube.call("DELETE", "/api/v1/namespaces/default/pods/train");
    await soon(() => cluster.pods("w2")).toEqual([]);
    await soon(() => load("w2")?.pods).toEqual([]);
  });

  testChecks(() => ({ kube, cluster }), "w2");

  test("with the shipped policy, only new GPU pods stay off a machine with a faulty GPU; without it, all new pods do", async () => {
    const tolerations = [{ operator: "Exists" }];
    const withGpu = { containers: [{ name: "main", image: "main", resources: { limits: { "nvidia.com/gpu": "1" } } }], tolerations };
    const terms = ["w1", "w2"].map((name) => ({ matchFields: [{ key: "metadata.name", operator: "In", values: [name] }] }));
    const anywhere = { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "Exists" }] };
    const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [...terms, anywhere] } } };
    const onW1 = { nodeSelector: { "kubernetes.io/hostname": "w1" } };
    const names = (pods: readonly { readonly name: string }[] = []) => pods.flatMap(({ name }) => name.split("/fault-")[1] ?? []).sort();
    const keepOff = () => Promise.all(["w1", "w2"].map((name) => cluster.keepGpuPodsOff(name, async () => undefined)));
    await kube.apply(pod("fault-running", withGpu));
    await soon(() => names(load("w2")?.pods)).toEqual(["running"]);
    await keepOff();
    await kube.apply(pod("fault-web", onW1));
    await soon(() => names(pending("fault"))).toEqual(["web"]);

    const shipped = readFileSync(new URL("../../deploy/kubernetes/gpu-pods.yaml", import.meta.url), "utf8");
    const ofThisVersion = shipped.replaceAll("apiVersion: admissionregistration.k8s.io/v1", "$&beta1");
    await kube.apply(...parseAllDocuments(ofThisVersion).map((document) => document.toJS() as object));
    await soon(() => cluster.hasGpuPolicy()).toBe(true);
    await soon(() => kube.call("POST", "/api/v1/namespaces/default/pods?dryRun=All", pod("dry", withGpu))).toHaveProperty("spec.affinity");
    const ofCheck = { ...pod("dry", withGpu), metadata: { name: "dry", labels: { "lightsout.dev/checked": "a" } } };
    expect(await kube.call("POST", "/api/v1/namespaces/default/pods?dryRun=All", ofCheck)).not.toHaveProperty("spec.affinity");
    await keepOff();
    await kube.apply(
      pod("fault-plugin", withGpu),
      pod("fault-terms", { ...withGpu, affinity }),
      pod("fault-dra", { resourceClaims: [{ name: "gpu", resourceClaimTemplateName: `dra-${judged.findIndex((one) => one[1])}` }] }),
    );
    await soon(() => names(pending("fault"))).toEqual(["dra", "plugin", "terms"]);
    await soon(() => [names(load("w1")?.pods), names(load("w2")?.pods)]).toEqual([["web"], ["running"]]);

    for (const name of ["w1", "w2"]) await cluster.unlabel(name, noGpuPods);
    await soon(() => [names(load("w1")?.pods), names(load("w2")?.pods)]).toEqual([
      ["dra", "web"],
      ["plugin", "running", "terms"],
    ]);
  });

  test.skipIf(!kubectl)("a drain leaves the same pods as that of kubectl, and names the same budget", async () => {
    const pods = "/api/v1/namespaces/default/pods";
    const kinds = {
      "instance-manager": ["InstanceManager", { hostPath: { path: "/" } }],
      "last-replica": ["InstanceManager", { hostPath: { path: "/" } }],
      osd: ["ReplicaSet", { hostPath: { path: "/dev" } }],
      scratch: ["ReplicaSet", { emptyDir: {} }],
      tmpfs: ["StatefulSet", { emptyDir: { medium: "Memory" } }],
    };
    const add = async (name: string, kind: string, volume: object) => {
      // The garbage collector leaves pods alone whose owner is of a group that it does not know.
      const ownerReferences = [{ apiVersion: "lab.example/v1", kind, name, uid: name, controller: true }];
      const spec = { nodeName: "drained", terminationGracePeriodSeconds: 0, volumes: [{ name: "v", ...volume }] };
      await kube.apply({ ...pod(name, spec), metadata: { ...metadata(name), labels: { name }, ownerReferences } });
      await kube.call("PATCH", `${pods}/${name}/status`, { status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] } });
    };
    const fill = () => Promise.all(Object.entries(kinds).map(([name, [kind, volume]]) => add(name, kind, volume)));
    const left = async () => (await cluster.pods("drained")).map(({ name }) => name);
    const budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";
    await kube.call("POST", "/api/v1/nodes", { metadata: { name: "drained" } });
    await fill();
    const selector = { matchLabels: { name: "last-replica" } };
    await kube.call("POST", budgets, { metadata: metadata("keeps-it"), spec: { minAvailable: 1, selector } });
    await soon(() => kube.call("GET", `${budgets}/keeps-it`)).toHaveProperty("status.observedGeneration", 1);

    // The dry runs for the pinned pods must report the budget, and evict none of them.
    const approved = { workloads: [], pods: [], budgets: [] };
    const waiting = await cluster.drain("drained", { deadlineMs: 1000, approved });
    expect(waiting).toMatchObject({ postponed: ["default/instance-manager"], budgets: [{ budget: "default/keeps-it" }] });
    expect(await left()).toEqual(["instance-manager", "last-replica"]);

    const report = await cluster.drain("drained", { deadlineMs: 2000, approved: { ...approved, budgets: ["default/last-replica"] } });
    const ours = await left();
    await fill();
    const flags = ["--delete-emptydir-data", "--timeout=4s", "--cache-dir=", `--kubeconfig=${kube.adminKubeconfig}`];
    const said = await new Promise((done) => execFile(kubectl ?? "", ["drain", "drained", ...flags], (_, __, stderr) => done(stderr)));
    expect([ours, await left()]).toEqual([["last-replica"], ["last-replica"]]);
    expect(said).toMatch(/last-replica.*disruption budget/);
    expect(report.budgets).toMatchObject([{ budget: "default/keeps-it", protects: expect.stringContaining("last healthy replica") }]);

    await kube.call("DELETE", `${budgets}/keeps-it`);
    const local = { hostPath: { path: "/data" }, capacity: { storage: "1Gi" }, accessModes: ["ReadWriteOnce"], claimRef: metadata("data") };
    await kube.call("POST", "/api/v1/persistentvolumes", { metadata: { name: "data" }, spec: local });
    await add("data", "StatefulSet", { persistentVolumeClaim: { claimName: "data" } });
    // The budget of a pod with a local volume is asked by a dry run, which must not evict it.
    expect(await cluster.drain("drained", { deadlineMs: 20_000 })).toMatchObject({ irreplaceable: ["default/data"] });
    expect(await left()).toEqual(["data"]);
    expect((await cluster.podsByMachine()).get("drained")).toMatchObject([{ name: "data", isPinned: true }]);
    await cluster.drain("drained", { deadlineMs: 20_000, approved: { ...approved, workloads: ["default/StatefulSet/data"] } });
    expect(await left()).toEqual([]);
    for (const path of ["/api/v1/persistentvolumes/data", "/api/v1/nodes/drained"]) await kube.call("DELETE", path);
  });

  test("a Node that GitOps has made again gets back our cordon and a person's taints", async () => {
    const [path, by] = ["/api/v1/nodes/from-git", { run: "r1", inherited: [] }];
    const taint = { key: "node.kubernetes.io/gpu", value: "true", effect: "NoSchedule" };
    await kube.call("POST", "/api/v1/nodes", { metadata: { name: "from-git" }, spec: { taints: [taint] } });
    await cluster.cordon("from-git", by);
    const saved = (await cluster.scheduling.saveNode("from-git")) ?? expect.unreachable();
    await cluster.scheduling.deleteNode("from-git", saved);
    await kube.call("POST", "/api/v1/nodes", { metadata: { name: "from-git" } });
    await cluster.scheduling.restoreNode("from-git", saved);
    expect(await cluster.node("from-git")).toMatchObject({ unschedulable: true, cordonedBy: "lab/r1" });
    expect(field(await kube.call("GET", path), "spec", "taints")).toContainEqual(taint);
    expect(await cluster.uncordon("from-git", by)).toBe("ours");
    await kube.call("DELETE", path);
  });

  test.each(["cluster-autoscaler", "kubectl"])("only the cordon of cluster-autoscaler is removed with its taint: %s", async (manager) => {
    const taints = [{ key: "ToBeDeletedByClusterAutoscaler", effect: "NoSchedule" }];
    const marks = async () => {
      const node = await cluster.node("w1");
      return [node?.unschedulable, node?.taints.some((taint) => taint.startsWith("ToBeDeleted"))];
    };
    await soon(() => load("w1")?.ready).toBe(true);
    await cluster.scheduling.setProviderId("w1", "lightsout://lab/w1");
    await soon(() => load("w1")?.template.providerId).toBe("lightsout://lab/w1");
    await kube.call("PATCH", `/api/v1/nodes/w1?fieldManager=${manager}`, { spec: { taints, unschedulable: true } });
    await cluster.scheduling.undoAutoscaler("w1", "cordon");
    expect(await marks()).toEqual([manager === "kubectl", true]);
    await cluster.scheduling.undoAutoscaler("w1", "cordon and taint");
    expect(await marks()).toEqual([manager === "kubectl", false]);
  });

  // These come last, because they empty the cluster.
  test("the planner wakes the machines that the scheduler uses", { timeout: 3_600_000 }, async () => {
    await kube.onlySchedule();
    await soon(cluster.scheduling.seen).toBeDefined();
    const played = [];
    for (const [name, it] of plannerCases()) {
      const { story, verdict } = await play(it, kube.call, cluster.scheduling);
      played.push({ name, verdict, story });
      if (verdict !== "agree") console.warn(`${name}: ${verdict}: ${story}`);
    }
    const agreed = played.filter(({ verdict }) => verdict === "agree");
    console.warn(`${agreed.length} of ${played.length} first plans agree`);
    expect(played.filter(({ name, verdict }) => verdict === "none" || (name in cases && verdict !== "agree"))).toEqual([]);
    expect(agreed.length).toBeGreaterThanOrEqual(0.9 * played.length);
  });

  test("the forecast says how many pods of a failed Node the scheduler places elsewhere", { timeout: 3_600_000 }, async () => {
    await kube.onlySchedule();
    const verdicts = [];
    for (const [name, it] of plannerCases().filter(([name, { standIn }]) => !standIn && !name.startsWith("seed"))) {
      const result = await failOneNode(it, kube.call, cluster.scheduling);
      verdicts.push(...(result?.verdicts ?? []));
      if (isAll && result) console.warn(`${name}: ${result.verdicts.join(", ")}: ${result.story}`);
    }
    expect(verdicts).toContain("agree");
    expect(verdicts).not.toContain("pessimistic");
    expect(verdicts.filter((verdict) => verdict === "optimistic").length).toBeLessThanOrEqual(0.1 * verdicts.length);
  });
});
