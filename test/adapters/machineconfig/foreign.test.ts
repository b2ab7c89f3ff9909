import { describe, expect, it } from "vitest";
import { foreignIn } from "#adapters/machineconfig/foreign.ts";
import { composeMachineConfig, importTalhelper } from "#adapters/machineconfig/mod.ts";
import { generated } from "#test/lab/generated-config.ts";

const base = generated("worker");
const facts = { hostname: "a", role: "worker" } as const;
const indented = (text: string) => text.replace(/^(?=.)/gm, "    ");
const secret = "ENC[AES256_GCM,data:YQ==,iv:Yg==,tag:Yw==,type:str]";

it.each([
  ["encrypted with SOPS", `machine: {token: "${secret}"}\nsops: {version: 3.10.2}`],
  ["encrypted with SOPS", `a: ${secret}\nsops: {mac: x}\n---\nb: ${secret}\nsops: {mac: x}`],
  ["encrypted with SOPS", JSON.stringify({ data: secret, sops: {} }, undefined, "\t")],
  ["encrypted with age", "-----BEGIN AGE ENCRYPTED FILE-----\nYWdl\n"],
  ["encrypted with Ansible Vault", "$ANSIBLE_VAULT;1.1;AES256\n3031\n"],
  ["a Jinja template", "machine:\n  ca:\n    crt: op://a/b/c\n    {% if ENV.CP %}\n    key: op://a/b/d\n    {% endif %}\n"],
  ["a Jinja template", "machine:\r\n  type: {{ role }}\r\n"],
  ["a Jinja template", `machine: {network: {hostname: "n-{{ item.name | lower }}"}}`],
  ["a Jinja template", `clusterName: a\nnodes:\n  #% for item in nodes %#\n  - hostname: "#{ item.name }#"\n  #% endfor %#\n`],
  ["a Go template", "machine:\n  network:\n    hostname: {{ .Node.Host }}\n"],
  ["a topf file", "clusterName: a\nclusterEndpoint: https://a:6443\nnodes: []"],
  ["a topf file", "clusterName: a\nnodes: [{host: a, role: worker}]"],
  ["an Omni cluster template", "kind: Cluster\nname: a\ntalos: {version: v1.13.9}\n---\nkind: Workers\n---\nkind: Workers\n"],
])("says that a file is %s, wherever it is given (%#)", (is, text) => {
  const refusal = expect.objectContaining({ message: expect.stringContaining(is), hint: expect.stringContaining("init --cluster") });
  expect(() => composeMachineConfig({ base: text, facts })).toThrow(refusal);
  expect(() => composeMachineConfig({ base, patches: [text], facts })).toThrow(refusal);
  expect(() => importTalhelper(text)).toThrow(refusal);
});

it("tells a talconfig.yaml from a base, and a template by its name", () => {
  expect(foreignIn("clusterName: a\nnodes: []", "a.yaml")?.is).toBe("a talhelper input file");
  expect(foreignIn(`machine: {token: "{{ lookup('env', 'A') }}"}`, "a.yaml.j2")?.is).toBe("a Jinja template");
});

it("does not take the files and manifests within a configuration for its own text", () => {
  const manifest = `cluster:\n  inlineManifests:\n    - contents: |\n        a: ${secret}\n        b: {{ c }}\n        {% d %}\n        sops: {}\n`;
  expect(foreignIn(`# {{ a }}\n${manifest}machine: {nodeAnnotations: {a: "{{ b }}"}}`, "a.yaml")).toBeUndefined();
  expect(foreignIn(`${manifest}machine: [`, "a.yaml")).toBeUndefined();
});

describe("the output of talosctl get machineconfig", () => {
  const resource = (id: string, spec: string) => `node: 10.0.0.1\nmetadata:\n    namespace: config\n    id: ${id}\nspec:${spec}`;
  const composed = (text: string) => composeMachineConfig({ base: text, facts }).text;

  it("is read as the configuration that runs", () => {
    const [main = ""] = base.split("---\n");
    expect(composed(`${resource("persistent", " |\n    a: b\n")}---\n${resource("v1alpha1", ` |\n${indented(base)}`)}`)).toBe(
      composed(base),
    );
    expect(composed(resource("v1alpha1", `\n${indented(main)}`))).toBe(composed(main));
  });

  it("is refused if it is of several machines", () => {
    const one = resource("v1alpha1", ` |\n${indented(base)}`);
    expect(() => composed(`${one}---\n${one}`)).toThrow("for 2 machines");
  });
});
