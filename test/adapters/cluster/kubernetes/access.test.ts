import { expect, test } from "vitest";
import { createLabCertificate } from "#test/lab/kube-cert.ts";
import { createRack } from "./rack.ts";

test("missing permissions are named, with whether a recovery needs them", async () => {
  const { api, cluster } = await createRack();
  expect(await cluster.checkAccess()).toBeUndefined();
  api.deny("create", "pods/eviction");
  expect(await cluster.checkAccess()).toEqual({ cause: "rbac", why: "Missing: create pods/eviction", blocksRecovery: false });
  api.deny("patch", "nodes");
  expect(await cluster.checkAccess()).toEqual({ cause: "rbac", why: "Missing: patch nodes, create pods/eviction", blocksRecovery: true });
});

test.for([
  ["token", "revoked", /401/],
  ["certificate-authority-data", btoa(createLabCertificate("another cluster").ca), /certificate/],
])("a wrong %s is a problem of the kubeconfig", async ([key, value, why]) => {
  const { cluster } = await createRack({ kubeconfig: (text) => text.replace(new RegExp(`${key}: .*`), `${key}: ${value}`) });
  const failure = await cluster.checkAccess();
  expect(failure).toEqual({ cause: "kubeconfig", why: expect.stringMatching(why), blocksRecovery: true });
  expect(failure.why).not.toContain("did not answer");
});

test("an outage of the API is not", async () => {
  const { api, cluster } = await createRack();
  api.intercept(() => ({ code: 503, body: {} }));
  await expect(cluster.checkAccess()).rejects.toMatchObject({ code: "LO_CLUSTER_UNREACHABLE" });
});
