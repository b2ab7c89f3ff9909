// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the syntax of lightsout.yaml
import { expect, test } from "vitest";
import { createResolver } from "#adapters/dns/resolver.ts";
import { virtualAddressesOf } from "#adapters/machineconfig/own-values.ts";
import { parseConfig } from "#config/load.ts";
import { endpointsOf } from "#config/wire/endpoints.ts";
import { describeDependency } from "#functions/monitoring/dependencies/problems.ts";
import { subjectOf } from "#functions/monitoring/dependencies/records.ts";
import { findDependencies } from "#functions/monitoring/dependencies/rules/find.ts";
import { createLabDns } from "#test/lab/dns.ts";
import { deviceError, startSite } from "../../operator/readiness/site.ts";

const ingress = { name: "ingress", namespace: "network", addresses: ["192.0.2.200", "2001:db8::200"] };
const cluster = {
  machines: [{ name: "a", addresses: ["192.0.2.1", "127.0.0.1"] }],
  nodes: [{ name: "b", addresses: ["192.0.2.2"] }],
  services: [ingress],
  virtual: ["192.0.2.100"],
};
const outletAt = (address, port) => ({ kind: "homeassistant", address, port, token: "${env:P}", entity: "switch.a" });
const bmcAt = (address) => ({ kind: "redfish", address, user: "u", password: "${env:P}" });
const withA = (keys) => ({ machines: [{ name: "a", ...keys }] });
const [inside, outside] = [{ ntfy: "${env:INSIDE}" }, { ntfy: "${env:OUTSIDE}" }];
const nats = (...hosts) => ({ store: { nats: { servers: hosts.map((host) => `nats://${host}:4222`) } } });
const s3 = { endpoint: "http://192.0.2.100:3900", bucket: "etcd", region: "here", accessKey: "key", secretKey: "${env:P}" };
const env = { P: "a-password", INSIDE: "https://inside.test/secret-topic", OUTSIDE: "https://outside.test/secret-topic" };

test.for([
  ["an outlet service on its own machine", withA({ mains: outletAt("192.0.2.1") }), ["outlet-a normal"]],
  ["an outlet service on another Node", withA({ mains: outletAt("192.0.2.2") }), ["outlet-b news"]],
  ["an outlet service behind a NodePort", withA({ mains: outletAt("192.0.2.2", 30_123) }), ["outlet-port-30123 normal"]],
  ["an outlet service behind an ingress", withA({ mains: outletAt("2001:db8:0::200") }), ["outlet-ingress.network normal"]],
  ["an outlet service on Lightsout's host", withA({ mains: outletAt("127.0.0.1") }), []],
  [
    "a fence agent's server on another Node",
    withA({ mains: { kind: "command", program: "/bin/sh", address: "192.0.2.2" } }),
    ["outlet-b news"],
  ],
  ["a script without an address", withA({ mains: { kind: "command", program: "/bin/sh" } }), []],
  ["a BMC behind an ingress", withA({ bmc: bmcAt("inside.test") }), ["bmc-ingress.network normal"]],
  ["a BMC that shares its machine's address", withA({ bmc: bmcAt("192.0.2.1") }), []],
  ["the only chat", { people: { kim: inside } }, ["chat-ingress.network normal"]],
  ["one of two chats", { people: { kim: inside, sam: outside } }, ["chat-ingress.network news"]],
  ["the only urgent chat", { people: { kim: inside, sam: outside }, notify: { urgent: ["kim"] } }, ["chat-ingress.network normal"]],
  ["an Alertmanager", { people: { kim: { alertmanager: "http://192.0.2.2:9093" } } }, ["chat-b normal"]],
  ["the heartbeat", { notify: { heartbeat: "${env:INSIDE}" } }, ["heartbeat-ingress.network news"]],
  ["the only NATS server", nats("192.0.2.2"), ["store-b normal"]],
  ["one of three NATS servers", nats("192.0.2.2", "198.51.100.1", "198.51.100.2"), ["store-b news"]],
  ["a bucket at the virtual IP", { snapshots: { to: { s3 } } }, ["snapshots-control-plane normal"]],
])("judges %s", ([, keys, expected]) => {
  const config = parseConfig(JSON.stringify({ site: "test", ...withA({}), ...keys }), { file: "lightsout.yaml", folder: "/nowhere", env });
  const found = findDependencies(endpointsOf(config), cluster, (host) => [host === "inside.test" ? "192.0.2.200" : host]);
  const problems = found.map((one) => ({ subject: subjectOf(one), ...describeDependency(one, one.selfHosted) }));
  expect(problems.map(({ severity, subject }) => `${subject} ${severity}`)).toEqual(expected);
  expect(JSON.stringify([found, problems])).not.toContain("secret-topic");
});

test.for([
  ["a name of one machine", ["192.0.2.1"], ["a"]],
  ["a name of two machines", ["192.0.2.1", "192.0.2.2"], []],
  ["a name of a machine and a host outside", ["192.0.2.1", "198.51.100.1"], []],
  ["the virtual IP", ["192.0.2.100"], []],
  ["a Service", ["192.0.2.200"], []],
  ["a load balancer outside", ["198.51.100.1"], []],
])("judges %s as the kubeconfig's server", ([, addresses, exposed]) => {
  const found = findDependencies([{ role: "api", host: "api.test", port: 6443 }], cluster, () => addresses);
  expect(found.map(({ selfHosted }) => selfHosted.join())).toEqual(exposed);
});

test("reads virtual IPs in both of Talos's forms", () => {
  const older = { machine: { network: { interfaces: [{ interface: "eth0", addresses: ["192.0.2.1/24"], vip: { ip: "192.0.2.100" } }] } } };
  const newer = { apiVersion: "v1alpha1", kind: "Layer2VIPConfig", name: "192.0.2.101", link: "eth0" };
  expect(virtualAddressesOf([older, newer])).toEqual(["192.0.2.100", "192.0.2.101"]);
});

/** The BMC of w-1 is reached by a name with this address. */
async function startNamed(address: string, { services = [ingress], save = () => true, worker = {} } = {}) {
  const dns = createLabDns({ "bmc.test": [address] }, ["192.0.2.200"]);
  const resolver = (clock) => createResolver({ clock, ...dns.system, saved: { read: () => undefined, write: save } });
  const site = await startSite({
    worker: { bmc: bmcAt("bmc.test"), ...worker },
    notifies: ["kim"],
    resolver,
    services: services ?? undefined,
  });
  const texts = () => site.phones.all.map(({ message }) => message.text);
  return { ...site, dns, texts };
}

test("a machine that may run its own BMC's proxy is unprotected, which is a fault until it is accepted", async () => {
  const site = await startNamed("192.0.2.200");
  const unprotected = { state: "blocked", code: "dependency", machines: ["w-1"] };
  expect(await site.status()).toMatchObject({ ok: false, unprotected: [{ ...unprotected, class: "fault" }] });
  expect((await site.cli("status")).out).toContain("w-1 cannot be power-cycled while running it");

  await site.cli("accept dependency/bmc-ingress.network");
  await site.pass(1);
  expect(await site.status()).toMatchObject({ ok: true, unprotected: [{ ...unprotected, class: "chosen" }] });

  // Neither an outage of the API nor a reload during it ends the acceptance.
  site.faults.services = deviceError("LO_CLUSTER_UNREACHABLE", "no answer");
  await site.pass(6);
  expect((await site.status()).unprotected).toMatchObject([unprotected]);
  await site.reload();
  await site.pass(3);
  site.fix();
  await site.pass(3);
  expect(await site.status()).toMatchObject({ ok: true, unprotected: [{ class: "chosen" }] });

  site.dns.records["bmc.test"] = ["192.0.2.113"];
  await site.pass(9);
  expect(await site.status()).toMatchObject({ ok: true, unprotected: [] });
});

test("a dependency fails no check if the machine is only observed, or if Services cannot be listed", async () => {
  expect(await (await startNamed("192.0.2.200", { worker: { trust: "observe" } })).status()).toMatchObject({ ok: true });
  expect(await (await startNamed("192.0.2.200", { services: null })).status()).toMatchObject({ ok: true, problems: [] });
});

test.for(["refuses", "drops"])("DNS in the cluster is news, and people are notified once when it %s lookups", async (mode) => {
  const site = await startNamed("192.0.2.113");
  expect(await site.status()).toMatchObject({ ok: true, unprotected: [] });
  expect((await site.cli("status")).out).toContain("The DNS server at 192.0.2.200 runs in the cluster");
  const notices = () => site.texts().filter((text) => text.includes("DNS lookups fail"));

  site.dns.mode = mode;
  await site.pass(1.5);
  site.dns.restore();
  await site.pass(5);
  expect(notices()).toEqual([]);

  site.dns.mode = mode;
  await site.pass(10);
  expect(notices()).toEqual([expect.stringContaining("uses the last known addresses")]);
  expect(await site.status()).toMatchObject({ ok: false, unprotected: [] });
  site.dns.restore();
  await site.pass(5);
  expect(await site.status()).toMatchObject({ ok: true });
});

test("addresses that cannot be saved are a problem", async () => {
  const site = await startNamed("192.0.2.113", { save: () => false });
  await site.pass(6);
  expect((await site.status()).problems).toContainEqual(expect.objectContaining({ id: "controller/dns" }));
});
