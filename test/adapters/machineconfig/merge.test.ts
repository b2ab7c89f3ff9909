import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parseDocuments, patchDocuments, printDocuments } from "#adapters/machineconfig/mod.ts";
import { meaningOf } from "#adapters/machineconfig/scalars.ts";
import { LightsoutError } from "#events";

const patched = (base: string, ...patches: string[]) =>
  printDocuments(patches.reduce((documents, patch) => patchDocuments(documents, parseDocuments(patch)), parseDocuments(base)));

describe("a strategic merge, as Talos does it", () => {
  it.each<[string, string, string, string]>([
    ["merges maps", "machine: {a: {x: 1}}", "machine: {a: {y: 2}}", "machine: {a: {x: 1, y: 2}}"],
    ["replaces scalars", "machine: {type: worker}", "machine: {type: controlplane}", "machine: {type: controlplane}"],
    ["ignores empty texts and zero if there is a value", "machine: {a: x, b: 5}", 'machine: {a: "", b: 0}', "machine: {a: x, b: 5}"],
    ["sets empty texts and zero if there is no value", "machine: {}", 'machine: {a: "", b: 0}', 'machine: {a: "", b: 0}'],
    ["always sets false", "machine: {a: true}", "machine: {a: false}", "machine: {a: false}"],
    ["ignores null", "machine: {a: {x: 1}}", "machine: {a: null}", "machine: {a: {x: 1}}"],
    ["appends to lists", "machine: {certSANs: [a]}", "machine: {certSANs: [b, a]}", "machine: {certSANs: [a, b, a]}"],
    ["appends nothing from an empty list", "machine: {certSANs: [a]}", "machine: {certSANs: []}", "machine: {certSANs: [a]}"],
    [
      "replaces subnets",
      "cluster: {network: {podSubnets: [10.244.0.0/16], serviceSubnets: [10.96.0.0/12]}}",
      "cluster: {network: {podSubnets: [10.1.0.0/16]}}",
      "cluster: {network: {podSubnets: [10.1.0.0/16], serviceSubnets: [10.96.0.0/12]}}",
    ],
    [
      "replaces the audit policy",
      "cluster: {apiServer: {auditPolicy: {rules: [{level: Metadata}], x: 1}}}",
      "cluster: {apiServer: {auditPolicy: {rules: [{level: None}]}}}",
      "cluster: {apiServer: {auditPolicy: {rules: [{level: None}]}}}",
    ],
    [
      "merges interfaces by name, and their VLANs by id",
      "machine: {network: {interfaces: [{interface: eth0, addresses: [10.0.0.1/24], vlans: [{vlanId: 5, mtu: 1500}]}, {interface: eth1}]}}",
      "machine: {network: {interfaces: [{interface: eth0, dhcp: true, addresses: [10.0.1.1/24], vlans: [{vlanId: 5, mtu: 9000}, {vlanId: 6}]}]}}",
      "machine: {network: {interfaces: [{interface: eth0, addresses: [10.0.0.1/24, 10.0.1.1/24], vlans: [{vlanId: 5, mtu: 9000}, {vlanId: 6}], dhcp: true}, {interface: eth1}]}}",
    ],
    [
      "merges interfaces with the same selector, and adds others",
      "machine: {network: {interfaces: [{deviceSelector: {hardwareAddr: a}, dhcp: true}]}}",
      "machine: {network: {interfaces: [{deviceSelector: {hardwareAddr: a}, mtu: 9000}, {deviceSelector: {hardwareAddr: b}}]}}",
      "machine: {network: {interfaces: [{deviceSelector: {hardwareAddr: a}, dhcp: true, mtu: 9000}, {deviceSelector: {hardwareAddr: b}}]}}",
    ],
    [
      "merges admission plugins by name",
      "cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {a: 1}}]}}",
      "cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {b: 2}}, {name: X}]}}",
      "cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {a: 1, b: 2}}, {name: X}]}}",
    ],
    [
      "merges files of an extension service by their mount path",
      "{apiVersion: v1alpha1, kind: ExtensionServiceConfig, name: frr, configFiles: [{mountPath: /a, content: x}]}",
      "{apiVersion: v1alpha1, kind: ExtensionServiceConfig, name: frr, configFiles: [{mountPath: /a, content: y}, {mountPath: /b, content: z}]}",
      "{apiVersion: v1alpha1, kind: ExtensionServiceConfig, name: frr, configFiles: [{mountPath: /a, content: y}, {mountPath: /b, content: z}]}",
    ],
    [
      "merges documents with the same kind and name, and adds others",
      "{apiVersion: v1alpha1, kind: RegistryMirrorConfig, name: docker.io, skipFallback: false}\n---\nmachine: {a: 1}",
      "{apiVersion: v1alpha1, kind: RegistryMirrorConfig, name: docker.io, skipFallback: true}\n---\n{apiVersion: v1alpha1, kind: RegistryMirrorConfig, name: ghcr.io}",
      "{apiVersion: v1alpha1, kind: RegistryMirrorConfig, name: docker.io, skipFallback: true}\n---\nmachine: {a: 1}\n---\n{apiVersion: v1alpha1, kind: RegistryMirrorConfig, name: ghcr.io}",
    ],
    ["deletes a map", "machine: {a: {x: 1}, b: 2}", "machine: {a: {$patch: delete}}", "machine: {b: 2}"],
    [
      "deletes one list item, found by its first other key",
      "machine: {network: {interfaces: [{interface: eth0, mtu: 1}, {interface: eth1}, {interface: eth0, mtu: 2}]}}",
      "machine: {network: {interfaces: [{interface: eth0, $patch: delete}]}}",
      "machine: {network: {interfaces: [{interface: eth1}, {interface: eth0, mtu: 2}]}}",
    ],
    [
      "can delete an item and set it again in one patch",
      "machine: {network: {interfaces: [{interface: eth0, mtu: 1}]}}",
      "machine: {network: {interfaces: [{interface: eth0, $patch: delete}, {interface: eth0, dhcp: true}]}}",
      "machine: {network: {interfaces: [{interface: eth0, dhcp: true}]}}",
    ],
    [
      "deletes a document",
      "machine: {}\n---\n{apiVersion: v1alpha1, kind: HostnameConfig, auto: stable}",
      "{apiVersion: v1alpha1, kind: HostnameConfig, $patch: delete}",
      "machine: {}",
    ],
  ])("%s", (_, base, patch, expected) => {
    expect(patched(base, patch)).toBe(printDocuments(parseDocuments(expected)));
  });

  it.each<[string, string, RegExp]>([
    ["machine: {a: [1]}", "machine: {a: {x: 1}}", /v1alpha1 machine\.a: a map cannot be merged into a list/],
    ["machine: {a: 1}", "machine: {a: [1]}", /a list cannot be merged into a number/],
    ["machine: {b: 2}", "machine: {a: {c: {$patch: delete}}}", /machine\.a\.c cannot be deleted/],
    ["machine: {a: 1}", "$patch: delete", /cannot be deleted/],
    ["machine: {a: 1}", "machine: {a: [{$patch: delete}]}", /needs a key/],
    ["machine: {a: 1}", "kind: X\napiVersion: v1alpha1\n$patch: replace", /can only be delete/],
    ["machine: {a: 1}", "machine: {a: {b: 2}}\n---\nmachine: {}", /two documents v1alpha1/],
  ])("refuses to merge into %j the patch %j", (base, patch, message) => {
    expect(() => patched(base, patch)).toThrow(message);
  });

  it("does not change its inputs", () => {
    const base = parseDocuments("machine: {a: [1], b: {c: 2}}");
    const patch = parseDocuments("machine: {a: [2], b: {$patch: delete}}");
    const before = structuredClone([base, patch]);
    patchDocuments(base, patch);
    expect([base, patch]).toEqual(before);
  });
});

describe("documents", () => {
  it.each([
    ["permissions: 0644", 420],
    ["permissions: 0o644", 420],
    ["permissions: 644", 644],
  ])("reads the number in %s as Go does", (text, number) => {
    const [document] = parseDocuments(text);
    expect(meaningOf(document?.permissions)).toBe(number);
    expect(parseDocuments(printDocuments([{ permissions: "0644" }]))[0]?.permissions).toBe("0644");
  });

  it.each([
    ["a: 1\na: 2", /DUPLICATE_KEY/],
    ["[1, 2]", /not a map/],
    ["just text", /not a map/],
    ["a: [1", /line 1/],
    ["a: 1\n---\nb: 2", /two documents v1alpha1/],
    ["__proto__: {x: 1}", /__proto__/],
    [`${"a: {".repeat(80)}${"}".repeat(80)}`, /nested too deeply/],
    ["a: &a [x,x,x,x,x,x,x,x,x]\nb: &b [*a,*a,*a,*a,*a,*a,*a]\nc: &c [*b,*b,*b,*b,*b,*b,*b]\nd: [*c,*c,*c,*c,*c,*c,*c]", /aliases/],
  ])("refuses %j", (text, message) => {
    expect(() => parseDocuments(text)).toThrow(message);
  });

  it.each([
    ["keys that are maps themselves", "? ".repeat(150), /NON_STRING_KEY/],
    ["10,000 keys in one map", Array.from({ length: 10_000 }, (_, key) => `k${key}: v`).join("\n"), /RESOURCE_EXHAUSTION/],
    ["more than 4 MiB", `a: ${"x".repeat(4_200_000)}`, /4200003 characters; the limit is 4194304/],
  ])("refuses %s, which would take too long", (_, text, message) => {
    expect(() => parseDocuments(text)).toThrow(message);
  });

  it("never show a value in an error", () => {
    expect(() => parseDocuments("token: s3cr3t\ntoken: s3cr3t\n", "base")).toThrow(
      expect.not.objectContaining({ message: expect.stringContaining("s3cr3t") }),
    );
  });

  it("are read from any text, or refused with a reason", () => {
    const piece = fc.constantFrom(
      "a:",
      " ",
      "\n",
      "- ",
      "---\n",
      "{",
      "}",
      "[",
      "]",
      "&x",
      "*x",
      "!!int ",
      "0644",
      "|",
      ">",
      "'",
      '"',
      "#",
      "? ",
      "\t",
      "%TAG",
      "<<: ",
    );
    fc.assert(
      fc.property(
        fc.oneof(
          fc.string(),
          fc.array(piece, { maxLength: 20 }).map((all) => all.join("")),
        ),
        (text) => {
          try {
            expect(parseDocuments(printDocuments(parseDocuments(text)))).toEqual(parseDocuments(text));
          } catch (error) {
            expect(error).toBeInstanceOf(LightsoutError);
          }
        },
      ),
      { numRuns: 1000 },
    );
  });

  const leaf = fc.oneof(fc.string(), fc.integer(), fc.boolean());
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof({ maxDepth: 4 }, leaf, fc.array(tie("tree"), { maxLength: 3 }), tie("map")),
    map: fc.dictionary(fc.constantFrom("machine", "network", "interfaces", "interface", "vlans", "a", "$patch", "name"), tie("tree"), {
      maxKeys: 4,
    }),
  }));
  const root = fc.dictionary(fc.constantFrom("machine", "cluster", "version"), tree);

  it("are unchanged after they are written and read again", () => {
    fc.assert(
      fc.property(root, (document) => {
        expect(parseDocuments(printDocuments([document]))).toEqual([document]);
      }),
    );
  });

  it("accept any patch, or refuse it with a reason", () => {
    fc.assert(
      fc.property(root, root, (base, patch) => {
        try {
          expect(patchDocuments([base], [patch])).toHaveLength(1);
          expect(patchDocuments([base], [{}])).toEqual([base]);
        } catch (error) {
          expect(error).toMatchObject({ code: "LO_CONFIG_PATCH" });
        }
      }),
    );
  });
});
