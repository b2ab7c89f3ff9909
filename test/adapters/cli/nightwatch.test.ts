import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { afterAll, expect, it } from "vitest";
import { stringify } from "yaml";
import { importNightwatch } from "#adapters/inventory/mod.ts";
import { loadConfig, parseConfig } from "#config/load.ts";
import { LightsoutError } from "#events";
import { createRig } from "./rig.ts";

const folder = mkdtempSync(join(tmpdir(), "lightsout-nightwatch-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** The first two nodes are written as in Nightwatch's own example. */
const nodes = `nodes:
  node-1:
    elastic_eligible: true
    role: gpu-worker-small
    talos_endpoint: "192.0.2.10"
    iscsi_initiator_addr: "192.0.2.10"
    kube_node_name: node-1
    bmc:
      type: amt
      host: "192.0.2.1"
    wake_policy:
      quiet_mode: eligible
    labels:
      example.com/gpu-model: example-gpu
    gpus:
      - example-gpu
  node-2:
    elastic_eligible: false
    role: gpu-worker-large
    talos_endpoint: "192.0.2.11"
    iscsi_initiator_addr: "192.0.2.11"
    ceph_client_addr: "203.0.113.11"
    kube_node_name: node-2
    bmc:
      type: redfish
      host: "https://192.0.2.2"
  Node_3:
    role: GPU Workers
    talos_endpoint: talos-3.lan
    kube_node_name: talos-3
    bmc: { type: idrac, host: "http://root:calvin@idrac-3.lan:8080/redfish", password: hunter2 }
    gpus: [a, b]
`;

async function imported(text: string, env: Record<string, string> = {}, ...more: string[]) {
  const file = join(folder, "nodes.yml");
  writeFileSync(file, text);
  const { run } = await createRig({ hooks: { env } });
  const { err, exit, out } = await run("import", "nightwatch", file, ...more);
  return { exit, out, err: err.replaceAll(folder, "FOLDER") };
}

it("prints a valid section for lightsout.yaml, and what a person must add", async () => {
  const { err, exit, out } = await imported(nodes, { NIGHTWATCH_BMC_NODE_3_PASSWORD: "of-its-own" });
  expect(exit).toBe(0);
  expect(out).toMatchInlineSnapshot(`
    "defaults:
      bmc:
        user: \${env:NIGHTWATCH_BMC_USERNAME}
        password: \${env:NIGHTWATCH_BMC_PASSWORD}
    machines:
      node-1:
        pool: gpu-worker-small
        address: 192.0.2.10
        gpus: 1
        bmc:
          kind: amt
          address: 192.0.2.1
          tls:
            plain: true
      node-2:
        pool: gpu-worker-large
        address: 192.0.2.11
        bmc:
          kind: redfish
          address: 192.0.2.2
      node-3:
        node: talos-3
        address: talos-3.lan
        gpus: 2
        bmc:
          kind: redfish
          address: idrac-3.lan
          port: 8080
          password: \${env:NIGHTWATCH_BMC_NODE_3_PASSWORD}
          tls:
            plain: true"
  `);
  expect(err).toMatchInlineSnapshot(`
    "# node-1: the connection to its BMC has no TLS, so others on the network can read its password
    # Node_3 is renamed to node-3: names have lower-case letters, digits, - and .
    # node-3: its role is not a valid pool name; set pool manually
    # node-3: the connection to its BMC has no TLS, so others on the network can read its password
    # elastic_eligible of node-1, node-2 is left out: idle machines sleep if their pool has scale:, unless they are pets (docs/how-to/scaling.md#scale-on-demand)
    # iscsi_initiator_addr of node-1, node-2 is left out: set it in storage.addresses, and the TrueNAS login in storage.truenas
    # wake_policy of node-1 is left out: set scale: in the pool, so that its machines sleep and wake (docs/how-to/scaling.md#scale-on-demand)
    # labels of node-1 is left out: Nightwatch uses them only as a description; set the Node's labels in talos.labels
    # ceph_client_addr of node-2 is left out: Lightsout does not ask Ceph for watchers of RBD images; it waits until volume attachments are gone
    # bmc.password of node-3 is left out: Lightsout does not know this key
    # Set these where you start Lightsout, as for Nightwatch: NIGHTWATCH_BMC_USERNAME, NIGHTWATCH_BMC_PASSWORD, NIGHTWATCH_BMC_NODE_3_PASSWORD
    # Nightwatch does not check certificates. Lightsout pins the first certificate that it sees: verify it, or set tls.pin or tls.ca
    # Nightwatch does not store uuid, serial or macs, which Lightsout uses to verify a machine's identity. Add this section to lightsout.yaml, then run: lightsout init --add
    # Set cluster.kubeconfig and talos.talosconfig to the files from Nightwatch's command line"
  `);
  const env = { NIGHTWATCH_BMC_USERNAME: "root", NIGHTWATCH_BMC_PASSWORD: "for all", NIGHTWATCH_BMC_NODE_3_PASSWORD: "of-its-own" };
  const file = join(folder, "lightsout.yaml");
  writeFileSync(file, out);
  const { machines } = loadConfig(file, { env }).config;
  const loginOf = (bmc: (typeof machines)[number]["bmc"]) => (bmc && "user" in bmc ? [bmc.user, bmc.password.reveal()] : undefined);
  expect(machines.map(({ bmc, gpus, name, node, pool }) => [name, node, pool, gpus, bmc?.kind, bmc?.port, loginOf(bmc)])).toEqual([
    ["node-1", "node-1", "gpu-worker-small", 1, "amt", undefined, ["root", "for all"]],
    ["node-2", "node-2", "gpu-worker-large", 0, "redfish", undefined, ["root", "for all"]],
    ["node-3", "talos-3", "default", 2, "redfish", 8080, ["root", "of-its-own"]],
  ]);
});

it("prints no secrets, neither as text nor as JSON", async () => {
  const env = { NIGHTWATCH_BMC_PASSWORD: "the-password", NIGHTWATCH_BMC_USERNAME: "the-user" };
  for (const more of [[], ["--json"]]) {
    const { err, out } = await imported(nodes, env, ...more);
    expect(out + err).not.toMatch(/hunter2|calvin|the-password|the-user/);
  }
});

it("keeps its notes in the document with --json", async () => {
  const { err, out } = await imported(nodes, {}, "--json");
  expect(err).toBe("");
  expect(JSON.parse(out)).toMatchObject({ section: { machines: { "node-1": { bmc: { kind: "amt" } } } }, notes: expect.any(Array) });
});

it("refers to no login if no machine has a BMC", async () => {
  const { err, out } = await imported(
    stringify({ nodes: { a: { talos_endpoint: "10.0.0.1", kube_node_name: "a", bmc: { type: "wol", host: "10.0.1.1" } } } }),
  );
  expect(out + err).not.toContain("NIGHTWATCH_BMC");
  expect(parseConfig(out, { file: "lightsout.yaml", folder, env: {} }).machines).toHaveLength(1);
});

it("refers to the variables of each node if all nodes have their own, as Nightwatch does", async () => {
  const given = { talos_endpoint: "10.0.0.1:50000", kube_node_name: "a", bmc: { type: "redfish", host: "[fd00::1]:8443" } };
  const own = { NIGHTWATCH_BMC_A_1_USERNAME: "u", NIGHTWATCH_BMC_A_1_PASSWORD: "p" };
  const { out } = await imported(stringify({ nodes: { "a.1": given } }), own);
  const [machine] = parseConfig(out, { file: "lightsout.yaml", folder, env: own }).machines;
  expect(machine).toMatchObject({ name: "a.1", address: "10.0.0.1", bmc: { address: "fd00::1", port: 8443, user: "u" } });
});

const node = "{ talos_endpoint: 10.0.0.1, kube_node_name: a, bmc: { type: redfish, host: 10.0.1.1 } }";
it.each([
  ["nodes: {}", "nodes.yml:1: nodes is missing or empty"],
  ["- a", "nodes.yml:1: nodes is missing or empty"],
  ["", "nodes.yml:1: nodes is missing or empty"],
  ["kind: ConfigMap\ndata: { nodes.yml: x }", "from a ConfigMap, use only the text under data"],
  ["nodes:\n  a: {\n", "nodes.yml:"],
  [`nodes:\n  a: ${node}\n  a: ${node}`, "nodes.yml:3: this is not YAML (DUPLICATE_KEY)"],
  ["nodes:\n  a:\n    - x", "nodes.yml:2: nodes.a is not a map"],
  ["nodes:\n  a:\n    talos_endpoint: 10.0.0.1", "nodes.yml:2: nodes.a.bmc is missing"],
  ["nodes:\n  a:\n    bmc:\n      type: wsman\n      host: x", "nodes.yml:4: nodes.a.bmc.type is not a known kind of BMC"],
  ["nodes:\n  a:\n    bmc:\n      type: redfsh\n      host: x", "Did you mean redfish?"],
  ["nodes:\n  a:\n    bmc: { type: amt, host: x }", "nodes.yml:2: nodes.a.talos_endpoint is missing"],
  ["nodes:\n  a:\n    talos_endpoint: 10.0.0\n    bmc: { type: amt, host: x }", "nodes.yml:3: nodes.a.talos_endpoint is not an address"],
  ["nodes:\n  a:\n    talos_endpoint: x\n    bmc: { type: amt, host: x:99999 }", "nodes.yml:4: nodes.a.bmc.host is not an address"],
  [
    "nodes:\n  a:\n    talos_endpoint: x\n    kube_node_name: A b\n    bmc: { type: amt, host: x }",
    "nodes.yml:4: nodes.a.kube_node_name cannot",
  ],
  ["nodes:\n  a:\n    talos_endpoint: x\n    bmc: { type: amt, host: 'a b' }", "nodes.yml:4: nodes.a.bmc.host is not an address"],
  [`nodes:\n  a:\n    gpus: 2\n    talos_endpoint: x\n    bmc: { type: amt, host: x }`, "nodes.yml:3: nodes.a.gpus is not a list"],
  [`nodes:\n  a_b: ${node}\n  A-b: ${node}`, "nodes.yml:3: this would be named a-b, like the one in line 2"],
  [`nodes:\n  "?": ${node}`, "nodes.yml:2: this cannot be a machine's name"],
])("for %j the error names the line and the fix", async (text, words) => {
  const { err, exit, out } = await imported(text);
  expect({ exit, out }).toEqual({ exit: 1, out: "" });
  expect(err).toContain(words);
});

it("reports a file that does not exist", async () => {
  const { run } = await createRig();
  expect(await run("import", "nightwatch", "/nonexistent/nodes.yml")).toMatchObject({
    exit: 1,
    err: expect.stringMatching(/cannot be read \(ENOENT\): it does not exist\n.*nodes\.yml that Nightwatch reads/),
  });
});

it("reads any text, or reports the file and the line of the error", () => {
  const pieces = fc.constantFrom(
    "nodes:",
    "\n  ",
    "a",
    ": ",
    "bmc",
    "{",
    "}",
    "- ",
    "&x ",
    "*x",
    "<<",
    "!!js",
    "type",
    "host",
    "\t",
    "|",
    "'",
    '"',
  );
  fc.assert(
    fc.property(
      fc.oneof(
        fc.string(),
        fc.array(pieces).map((all) => all.join("")),
      ),
      (text) => {
        try {
          importNightwatch(text, "nodes.yml");
        } catch (error) {
          expect(error).toBeInstanceOf(LightsoutError);
          expect((error as Error).message).toMatch(/^nodes\.yml:\d+: /);
        }
      },
    ),
  );
});
