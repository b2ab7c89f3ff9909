import { expect, test } from "vitest";
import type { KubeRequest } from "#test/lab/kube-handler.ts";
import { createRack } from "./rack.ts";

const missing = { code: 404, body: "404 page not found" };
const definitions = [{ name: "customresourcedefinitions", kind: "CustomResourceDefinition", namespaced: false }];
const pools = `
apiVersion: cilium.io/v2
kind: CiliumPool
metadata: { name: default }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: ciliumpools.cilium.io }
spec: { group: cilium.io, names: { kind: CiliumPool, plural: ciliumpools } }
`;

/** An API that serves a new kind only some requests after it got the definition. */
async function definingRack(looks: number) {
  const rack = await createRack({ administrator: true });
  const patched: string[] = [];
  let left = Number.POSITIVE_INFINITY;
  rack.api.intercept(({ method, path }: KubeRequest) => {
    if (method === "PATCH") {
      patched.push(path);
      if (path.includes("customresourcedefinitions")) left = looks;
      return { code: 200, body: {} };
    }
    if (path === "/apis/apiextensions.k8s.io/v1") return { code: 200, body: { resources: definitions } };
    if (path !== "/apis/cilium.io/v2") return undefined;
    left -= 1;
    const served = [
      { name: "ciliumpools", kind: "CiliumPool", namespaced: false },
      { name: "ciliumpools/status", kind: "CiliumPool", namespaced: false },
    ];
    return left >= 0 ? missing : { code: 200, body: { resources: served } };
  });
  return { ...rack, patched };
}

test("applies a definition first, and waits until the API serves its kind", async () => {
  const { cluster, patched } = await definingRack(3);
  expect(await cluster.apply(pools)).toEqual(["CustomResourceDefinition ciliumpools.cilium.io", "CiliumPool default"]);
  expect(patched.at(-1)).toBe("/apis/cilium.io/v2/ciliumpools/default?fieldManager=lightsout&force=true");
});

test("fails with the object's name if its definition is never served", async () => {
  const { cluster } = await definingRack(Number.POSITIVE_INFINITY);
  await expect(cluster.apply(pools)).rejects.toMatchObject({
    code: "LO_MANIFEST",
    message: expect.stringContaining("no resource type CiliumPool of cilium.io/v2 (default)"),
  });
});

test("fails at once if the cluster does not have the API group", async () => {
  const { api, cluster } = await createRack({ administrator: true });
  const [alone = ""] = pools.split("---");
  await expect(cluster.apply(alone)).rejects.toMatchObject({ code: "LO_MANIFEST", message: expect.stringContaining("cilium.io/v2") });
  expect(api.requests.filter(({ path }) => path === "/apis/cilium.io/v2")).toHaveLength(1);
});

test("an error names the refused object and quotes the API", async () => {
  const { api, cluster } = await createRack({ administrator: true });
  const manifest = "apiVersion: apps/v1\nkind: DaemonSet\nmetadata: { name: cilium }\n";
  expect(await cluster.apply(manifest)).toEqual(["DaemonSet default/cilium"]);
  api.intercept(({ method }) =>
    method === "PATCH" ? { code: 422, body: { reason: "Invalid", message: "spec.selector: Required" } } : undefined,
  );
  await expect(cluster.apply(manifest)).rejects.toMatchObject({
    code: "LO_CLUSTER_REFUSED",
    message: expect.stringMatching(/DaemonSet default\/cilium: apply: .*spec\.selector: Required/),
  });
});

test.each([
  ["an alias without its anchor", "a: *nothing"],
  [
    "aliases that multiply",
    `a: &a [x,x,x,x,x,x,x,x,x]\n${"bcdefgh"
      .split("")
      .map((one, index) => `${one}: &${one} [${Array(9).fill(`*${"abcdefgh"[index]}`).join(",")}]`)
      .join("\n")}`,
  ],
  ["a list with an item that is not an object", "kind: List\napiVersion: v1\nitems: [{ kind: Pod }, 3]"],
  ["an object without a name", "apiVersion: v1\nkind: Pod\nmetadata: { generateName: x- }"],
  ["text", "hello"],
])("refuses %s and sends nothing to the cluster", async (_, text) => {
  const { api, cluster } = await createRack({ administrator: true });
  await expect(cluster.apply(text)).rejects.toMatchObject({ code: "LO_MANIFEST", message: expect.stringContaining("document 1") });
  expect(api.requests).toEqual([]);
});

test("applies each item of a list, and nothing for an empty manifest", async () => {
  const { cluster } = await createRack({ administrator: true });
  const of = (name: string) => `{ apiVersion: v1, kind: ConfigMap, metadata: { name: ${name}, namespace: kube-system } }`;
  expect(await cluster.apply(`apiVersion: v1\nkind: List\nitems: [${of("a")}, ${of("b")}]\n---\n# nothing more\n`)).toEqual([
    "ConfigMap kube-system/a",
    "ConfigMap kube-system/b",
  ]);
  expect(await cluster.apply("")).toEqual([]);
});
