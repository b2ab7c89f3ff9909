import { expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { read } from "#test/docs/pages.ts";

test("the manifest names the image of this version", () => {
  const objects = parseAllDocuments(read("deploy/kubernetes/management-cluster.yaml")).map((document) => document.toJS());
  const pod = objects.find(({ kind }) => kind === "Deployment").spec.template.spec;
  const { version } = JSON.parse(read("package.json"));
  for (const { image } of [...pod.initContainers, ...pod.containers]) expect(image).toBe(`registry.example/lightsout:${version}`);
});
