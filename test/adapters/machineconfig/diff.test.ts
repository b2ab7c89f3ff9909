import fc from "fast-check";
import { expect, it } from "vitest";
import { fingerprint } from "#adapters/machineconfig/diff.ts";
import { type ConfigDifference, diffConfig, parseDocuments, printDocuments } from "#adapters/machineconfig/mod.ts";
import { generated } from "#test/lab/generated-config.ts";

it.each<[string, string, ConfigDifference[]]>([
  ["machine: {a: 1, b: {c: x}}", "machine: {b: {c: x}, a: 1}", []],
  ["machine: {a: 1, b: null, c: [], d: {e: ''}}", "machine: {a: 1}", []],
  ["machine: {a: 1}", "machine: {a: 2}", [{ document: "v1alpha1", path: "machine.a", is: "different", declared: "1", running: "2" }]],
  ["machine: {a: true}", "machine: {}", [{ document: "v1alpha1", path: "machine.a", is: "missing", declared: "true" }]],
  ["machine: {}", "machine: {a: {b: x}}", [{ document: "v1alpha1", path: "machine.a", is: "unwanted", running: '{"b":"x"}' }]],
  ["machine: {a: false}", "machine: {}", [{ document: "v1alpha1", path: "machine.a", is: "missing", declared: "false" }]],
  [
    "machine: {sans: [a, b]}",
    "machine: {sans: [b, a]}",
    [{ document: "v1alpha1", path: "machine.sans", is: "different", declared: '["a","b"]', running: '["b","a"]' }],
  ],
  [
    "machine: {kernel: {modules: [{name: nvidia}, {name: nvidia_uvm}]}}",
    "machine: {kernel: {modules: [{name: nvidia_uvm}, {name: nvidia, parameters: [x]}]}}",
    [{ document: "v1alpha1", path: 'machine.kernel.modules[name="nvidia"].parameters', is: "unwanted", running: '["x"]' }],
  ],
  [
    "machine: {}\n---\n{apiVersion: v1alpha1, kind: HostnameConfig, hostname: a}",
    "{apiVersion: v1alpha1, kind: KmsgLogConfig, name: x, url: y}\n---\nmachine: {}",
    [
      { document: "HostnameConfig", path: "", is: "missing", declared: '{"apiVersion":"v1alpha1","kind":"HostnameConfig","hostname":"a"}' },
      {
        document: "KmsgLogConfig/x",
        path: "",
        is: "unwanted",
        running: '{"apiVersion":"v1alpha1","kind":"KmsgLogConfig","name":"x","url":"y"}',
      },
    ],
  ],
  [
    "machine: {token: a}",
    "machine: {token: b}",
    [{ document: "v1alpha1", path: "machine.token", is: "different", declared: "(hidden)", running: "(hidden)" }],
  ],
  [
    "machine: {ca: {crt: a, key: b}}",
    "machine: {}",
    [{ document: "v1alpha1", path: "machine.ca", is: "missing", declared: '{"crt":"(hidden)","key":"(hidden)"}' }],
  ],
])("compares %j with %j", (declared, running, differences) => {
  expect(diffConfig(declared, running)).toEqual(differences);
});

it.each([
  ["machine: {nodeLabels: {%}}", "example.com/storage: ''"],
  ["machine: {nodeLabels: {a: b, %}}", "node.kubernetes.io/exclude-from-external-load-balancers: null"],
  ["machine: {nodeAnnotations: {%}}", "a: ''"],
  ["machine: {nodeTaints: {%}}", "a: ''"],
  ["machine: {sysctls: {%}}", "kernel.core_pattern: ''"],
  ["machine: {env: {%}}", "no_proxy: ''"],
  ["cluster: {apiServer: {extraArgs: {%}}}", "audit-log-path: ''"],
  ["machine: {kubelet: {extraConfig: {%}}}", "resolvConf: ''"],
  ["machine: {kubelet: {extraConfig: {%}}}", "enforceNodeAllocatable: []"],
  ["machine: {registries: {mirrors: {%}}}", "docker.io: {}"],
  ["machine: {pods: [{spec: {volumes: [{name: a, %}]}}]}", "emptyDir: {}"],
  ["machine: {systemDiskEncryption: {state: {keys: [{slot: 1, %}]}}}", "tpm: {}"],
  ["{apiVersion: v1alpha1, kind: KubeNodeConfig, labels: {%}}", "a: ''"],
])("takes an empty entry for a value: %s with %s", (around, entry) => {
  const has = around.replace("%", entry);
  const lacks = around.replace("%", "");
  expect(diffConfig(has, lacks)).toHaveLength(1);
  expect(diffConfig(lacks, has)).toHaveLength(1);
  expect(fingerprint(has)).not.toBe(fingerprint(lacks));
  expect(diffConfig(has, printDocuments(parseDocuments(has)))).toEqual([]);
});

it("tells an empty label from a missing one, and reads null as empty", () => {
  expect(diffConfig("machine: {nodeLabels: {a: '', b: '', c: ''}}", "machine: {nodeLabels: {b: x, c: null}}")).toEqual([
    { document: "v1alpha1", path: "machine.nodeLabels.a", is: "missing", declared: '""' },
    { document: "v1alpha1", path: "machine.nodeLabels.b", is: "different", declared: '""', running: '"x"' },
  ]);
  expect(diffConfig("machine: {type: worker, nodeLabels: {}, kubelet: {extraConfig: {}}}", "machine: {type: worker}")).toEqual([]);
});

it("keeps the fingerprint that release 0.4 gave a configuration without empty entries", () => {
  const config = "{version: v1alpha1, machine: {type: worker, network: {}, certSANs: [], nodeLabels: {a: b, a-b: c}}}";
  expect(fingerprint(config)).toBe("22d5ebde344c");
});

it("shows no secret of a complete configuration", () => {
  const [main] = parseDocuments(generated("control-plane"));
  const secrets = JSON.stringify(main).match(/"(?:LS0t[^"]+|[a-z0-9]{6}\.[a-z0-9]{16}|[A-Za-z0-9+/]{40,}=*)"/g) ?? [];
  expect(secrets.length).toBeGreaterThan(8);
  const shown = JSON.stringify([diffConfig(generated("control-plane"), ""), diffConfig("", generated("control-plane"))]);
  for (const secret of secrets) expect(shown).not.toContain(secret.slice(1, -1));
});

it("names the configuration that cannot be read", () => {
  expect(() => diffConfig("a: [", "a: 1")).toThrow(/^the declared configuration/);
  expect(() => diffConfig("a: 1", "a: [")).toThrow(/^the running configuration/);
});

it("finds no difference after a configuration is written again, and finds every other difference", () => {
  const leaf = fc.oneof(fc.string({ minLength: 1 }), fc.integer(), fc.boolean());
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof(
      { maxDepth: 4 },
      leaf,
      fc.array(tie("tree"), { maxLength: 3 }),
      fc.dictionary(fc.constantFrom("a", "name", "key", "interface"), tie("tree")),
    ),
  }));
  const root = fc.dictionary(fc.constantFrom("machine", "cluster"), tree, { noNullPrototype: true });
  fc.assert(
    fc.property(root, root, leaf, leaf, (document, other, mine, theirs) => {
      expect(diffConfig([document], printDocuments([document]))).toEqual([]);
      expect(diffConfig([document], [other]).length === 0).toBe(diffConfig([other], [document]).length === 0);
      expect(diffConfig([{ ...document, x: mine }], [{ ...document, x: theirs }])).toHaveLength(mine === theirs ? 0 : 1);
    }),
  );
});

it.each([
  ["|\n      b", "b"],
  ["|\n      b\n", "b\n"],
  [">+\n      b\n      c", "b c"],
  ["|\n      b\n    ", "b\n"],
])("the block %j at the end of a file is %j, as for talosctl", (block, text) => {
  const start = "machine:\n  env:\n    a: ";
  expect(diffConfig(start + block, start + JSON.stringify(text))).toEqual([]);
});
