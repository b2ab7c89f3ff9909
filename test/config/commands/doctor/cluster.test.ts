import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { complaints, examine, one } from "./examined.ts";

test("lists missing permissions, with the file that grants them", async () => {
  const { ask, rack, write } = await examine();
  rack.kube.deny("patch", "nodes");
  rack.kube.deny("list", "leases");
  rack.kube.deny("update", "certificatesigningrequests/approval");
  const base = "not granted: patch nodes, list leases.coordination.k8s.io in kube-node-lease";
  expect(one(await ask(), "cluster", "permissions")).toMatchObject({
    result: "failure",
    seen: base,
    todo: expect.stringMatching(/^lightsout file rbac.yaml \| kubectl apply -f -;/),
  });
  write({ more: { serving: "approve" } });
  expect(one(await ask(), "cluster", "permissions")).toMatchObject({
    seen: `${base}, update certificatesigningrequests/approval.certificates.k8s.io`,
    todo: expect.stringContaining("lightsout file rbac-approve.yaml | kubectl apply -f -"),
  });
});

test("only warns if an older rbac.yaml lacks the rights for GPUs", async () => {
  const { ask, rack, write } = await examine();
  rack.kube.deny("list", "resourceslices");
  write({ moreOf: ({ name }) => (name === "gpu-01" ? { gpus: 1 } : {}) });
  expect(one(await ask(), "cluster", "permissions")).toMatchObject({ result: "warning", seen: expect.stringContaining("DRA") });
});

test("asks for the right to list Longhorn's Nodes only where Longhorn is installed", async () => {
  const { ask, rack, write } = await examine();
  for (const name of ["lightsout", "lightsout-scale"]) {
    const role = rack.kube.object("clusterroles", name);
    const rules = role.rules.map((rule) =>
      rule.apiGroups.includes("longhorn.io") ? { ...rule, resources: rule.resources.filter((resource) => resource !== "nodes") } : rule,
    );
    rack.kube.put("clusterroles", { ...role, rules });
  }
  write({ more: { pools: { gpu: { scale: { min: 0 } } } }, moreOf: ({ name }) => (name === "gpu-01" ? { pool: "gpu" } : {}) });
  expect(one(await ask(), "cluster", "permissions")).toMatchObject({ result: "ok" });
  const resources = [{ name: "nodes", kind: "Node", namespaced: true }];
  rack.kube.intercept(({ path }) => (path === "/apis/longhorn.io/v1beta2" ? { code: 200, body: { resources } } : undefined));
  expect(one(await ask(), "cluster", "permissions")).toMatchObject({
    result: "warning",
    seen: expect.stringContaining("nodes.longhorn.io"),
  });
});

test("says what a site gains that has an older rbac-scale.yaml", async () => {
  const { ask, rack, write } = await examine();
  const role = rack.kube.object("clusterroles", "lightsout-scale") as unknown as { rules: { resources: string[] }[] };
  rack.kube.put("clusterroles", { ...role, rules: role.rules.filter(({ resources }) => !resources.includes("events")) } as never);
  write({ more: { pools: { gpu: { scale: { min: 0 } } } }, moreOf: ({ name }) => (name === "gpu-01" ? { pool: "gpu" } : {}) });
  expect(one(await ask(), "cluster", "permissions")).toMatchObject({
    result: "warning",
    seen: expect.stringContaining("which machine is waking for them and when it will be ready, without: create events"),
    todo: "lightsout file rbac-scale.yaml | kubectl apply -f -",
  });
});

test("says what a site gains whose rbac-scale.yaml lacks the rights for volumes", async () => {
  const { ask, rack, write } = await examine();
  rack.kube.deny("list", "storageclasses");
  write({ more: { pools: { spare: { scale: { min: 0 } } } }, moreOf: ({ name }) => (name === "gpu-01" ? { pool: "spare" } : {}) });
  expect(one(await ask(), "cluster", "permissions")).toMatchObject({
    result: "warning",
    seen: expect.stringMatching(/^unbound volumes .* list storageclasses/),
    todo: "lightsout file rbac-scale.yaml | kubectl apply -f -",
  });
});

test("warns if GPUs are repaired without the policy that lets other pods stay", async () => {
  const { ask, write } = await examine();
  write({ more: { defaults: { gpuFaults: "reboot" } } });
  expect(one(await ask(), "cluster", "GPU pods")).toMatchObject({ result: "warning", todo: expect.stringContaining("gpu-pods.yaml") });
});

test("warns about a kubeconfig that may do everything", async () => {
  const { ask, folder, rack } = await examine();
  writeFileSync(join(folder, "kubeconfig"), rack.kube.kubeconfig);
  expect(complaints(await ask())).toEqual([
    "warning cluster/permissions: this account has full access to the cluster, including all secrets",
  ]);
});

test("reports an API that does not answer, and a missing kubeconfig", async () => {
  const { ask, rack, write } = await examine();
  await rack.kube.mode("refused");
  expect(one(await ask(), "cluster", "API")).toMatchObject({ result: "failure", seen: expect.stringContaining("ECONNREFUSED") });
  await rack.kube.mode("ok");
  write({ more: { cluster: { kubeconfig: "./nowhere" } } });
  expect(complaints(await ask()).join()).toContain("nowhere");
  expect(one(await ask(), "cp-01", "BMC").result).toBe("ok");
});

test("reports a Node that runs on another machine, and one with another name", async () => {
  const { ask, rack, write } = await examine();
  const other = "11111111-2222-4333-8444-555555555555";
  const named = (yaml: string) => yaml.replace("name: gpu-01\n", "name: gpu-01\n    node: gpu-1\n");
  write({ edit: (yaml) => named(yaml).replace(rack.host("worker-01").identity.uuid, other) });
  const checks = await ask();
  expect(one(checks, "gpu-01", "Node")).toMatchObject({ result: "warning", seen: "the cluster has no Node gpu-1" });
  expect(one(checks, "cluster", "Nodes").seen).toContain("not in lightsout.yaml: gpu-01");
  expect(one(checks, "worker-01", "Node")).toMatchObject({ result: "failure", seen: expect.stringContaining("names are swapped") });
  expect(one(checks, "worker-01", "Talos")).toMatchObject({
    result: "failure",
    seen: expect.stringContaining(`the inventory says ${other}`),
  });
});

test("warns about a kubeconfig whose certificate or token expires soon", async () => {
  const { ask, folder, rack } = await examine();
  const config = parse(rack.kubeconfig) as { users: { user: Record<string, unknown> }[] };
  const [user] = config.users;
  const seconds = Math.floor(Date.now() / 1000);
  const token = (exp: number) => `h.${Buffer.from(JSON.stringify({ exp })).toString("base64url")}.s`;
  for (const [exp, result] of [
    [seconds + 86_400, "warning"],
    [seconds - 10, "failure"],
  ] as const) {
    if (user) user.user = { token: token(exp) };
    writeFileSync(join(folder, "kubeconfig"), JSON.stringify(config));
    expect(one(await ask(), "cluster", "kubeconfig").result).toBe(result);
  }
});

test("reports a read-only talosconfig, an expired one, and machines that do not answer", async () => {
  const { ask, folder, rack } = await examine();
  const keep = (text: string) => writeFileSync(join(folder, "talosconfig"), text);
  keep(rack.authority.talosconfig(["os:reader"]));
  expect(complaints(await ask())).toEqual(["warning talos/role: os:reader: Lightsout can read machines, but not change them"]);
  keep(rack.authority.talosconfig(["os:operator"]));
  expect(complaints(await ask())).toEqual([expect.stringContaining("os:operator: Lightsout can restart services, reboot, shut down")]);
  keep(rack.authority.talosconfig(["os:admin"], { days: [-10, -1] }));
  expect(one(await ask(), "talos", "talosconfig")).toMatchObject({ result: "failure", seen: expect.stringContaining("expired on") });
  keep(rack.talosconfig);
  rack.host("gpu-01").faults.hang = true;
  expect(one(await ask(), "gpu-01", "Talos").result).toBe("warning");
});
