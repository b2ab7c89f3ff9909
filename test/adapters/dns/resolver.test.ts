import { generateKeyPairSync } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:https";
import { Agent, request } from "undici";
import { expect, onTestFinished, test } from "vitest";
import { installResolver, lookupHost } from "#adapters/dns/install.ts";
import { createResolver } from "#adapters/dns/resolver.ts";
import { readServers } from "#adapters/dns/servers.ts";
import { systemClock } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { commonName, keyPem, makeCertificate } from "#test/lab/certificate.ts";
import { createLabDns } from "#test/lab/dns.ts";

function setUp(records = { "bmc.test": ["192.0.2.1"] }) {
  const clock = createFakeTime({ turns: 0 }).clock();
  onTestFinished(clock.kill);
  const dns = createLabDns(records);
  const writes = [];
  const saved = { read: () => writes.at(-1), write: (value) => writes.push(value) > 0 };
  const start = () => createResolver({ clock, saved, ...dns.system });
  return { clock, dns, writes, start, resolver: start() };
}

test("a changed address is used at once", async () => {
  const { dns, resolver } = setUp();
  expect(await resolver.resolve("BMC.test")).toEqual(["192.0.2.1"]);
  dns.records["bmc.test"] = ["192.0.2.2"];
  expect(await resolver.resolve("bmc.test")).toEqual(["192.0.2.2"]);
});

test.for([
  ["refuses", { mode: "refuses" }, "EAI_AGAIN"],
  ["drops packets", { mode: "drops" }, "ETIMEOUT"],
  ["no longer knows the name", { records: {} }, "ENOTFOUND"],
])("the last address is used if DNS %s, also after a restart", async ([, fault, code]) => {
  const { clock, dns, resolver, start } = setUp();
  await resolver.refresh(["bmc.test"]);
  resolver.close();
  Object.assign(dns, fault);
  const next = start();
  const began = clock.mono();
  expect(await next.resolve("bmc.test")).toEqual(["192.0.2.1"]);
  expect(clock.mono() - began).toBeLessThanOrEqual(500);
  await clock.sleep(5000);
  expect(next.failureOf("bmc.test")).toBe(code);
});

test("a name that never had an address fails with the system's error, until it has one", async () => {
  const { dns, resolver } = setUp();
  await expect(resolver.resolve("new.test")).rejects.toMatchObject({ code: "ENOTFOUND" });
  dns.records["new.test"] = ["192.0.2.9"];
  expect(await resolver.resolve("new.test")).toEqual(["192.0.2.9"]);
});

test("10,000 names cost one write, and neither threads nor time while DNS drops packets", async () => {
  const names = Array.from({ length: 10_000 }, (_, index) => `bmc-${index}.test`);
  const { clock, dns, resolver, writes } = setUp(Object.fromEntries(names.map((name) => [name, ["192.0.2.1", "192.0.2.2"]])));
  for (const _ of [1, 2]) {
    await resolver.refresh(names);
    resolver.save();
    dns.records["bmc-0.test"] = ["192.0.2.2", "192.0.2.1"];
  }
  expect(writes).toHaveLength(1);

  dns.mode = "drops";
  await resolver.refresh(names);
  const began = clock.mono();
  for (const name of names) await resolver.resolve(name);
  expect(clock.mono()).toBe(began);
  const unknown = ["a.test", "b.test", "c.test"].map((name) => resolver.resolve(name).catch(({ code }) => code));
  expect(dns.waiting).toHaveLength(2);

  dns.restore();
  await resolver.refresh(names);
  expect(await Promise.all(unknown)).toEqual(["ENOTFOUND", "ENOTFOUND", "ENOTFOUND"]);
  expect(names.filter(resolver.failureOf)).toEqual([]);
});

test("a name that is no longer needed is forgotten after 30 days", async () => {
  const { clock, resolver, writes } = setUp({ "old.test": ["192.0.2.1"], "kept.test": ["192.0.2.2"] });
  await resolver.refresh(["old.test", "kept.test"]);
  await clock.sleep(32 * 86_400_000);
  await resolver.refresh(["kept.test"]);
  resolver.save();
  expect(Object.keys(writes.at(-1))).toEqual(["kept.test"]);
});

test("TCP and UDP clients use the last address, and TLS still verifies the name", async () => {
  const dns = createLabDns({ "chat.test": ["127.0.0.1"], "other.test": ["127.0.0.1"] });
  const resolver = createResolver({ clock: systemClock, ...dns.system });
  onTestFinished(installResolver(resolver));
  await resolver.refresh(Object.keys(dns.records));
  dns.mode = "drops";

  const { privateKey, publicKey } = generateKeyPairSync("ed25519");
  const [subject, names] = [[commonName("chat")], { dnsNames: ["chat.test"], addresses: ["127.0.0.1"] }];
  const keys = { subjectKey: publicKey, issuerKey: privateKey };
  const cert = makeCertificate({ subject, issuer: subject, ...keys, days: [-1, 1], usage: "server", names });
  const server = createServer({ cert, key: keyPem(privateKey) }, (_, response) => response.end("rings"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const dispatcher = new Agent({ connect: { ca: cert } });
  const socket = createSocket("udp4");
  onTestFinished(async () => {
    socket.close();
    await dispatcher.destroy();
    server.close();
  });
  const { port } = server.address();
  const get = async (name) => (await request(`https://${name}:${port}`, { dispatcher })).body.text();
  expect(await get("chat.test")).toBe("rings");
  await expect(get("other.test")).rejects.toMatchObject({ code: "ERR_TLS_CERT_ALTNAME_INVALID" });

  socket.connect(port, "chat.test");
  await once(socket, "connect");
  expect(socket.remoteAddress().address).toBe("127.0.0.1");
  expect(await lookupHost("chat.test")).toEqual({ address: "127.0.0.1", family: 4 });
});

test.for([
  ["nameserver 192.0.2.1 # not 192.0.2.9\n#nameserver 192.0.2.8\nnameserver 2001:db8::1", ["192.0.2.1", "2001:db8::1"]],
  ["nameserver 127.0.0.53\noptions edns0", ["192.0.2.53"]],
  ["nameserver 127.0.0.11\n# ExtServers: [host(192.0.2.1) 192.0.2.2]", ["192.0.2.1", "192.0.2.2"]],
  ["", []],
])("finds the DNS servers in %j", async ([text, servers]) => {
  expect(await readServers(async (file) => (file === "/etc/resolv.conf" ? text : "nameserver 192.0.2.53"))).toEqual(servers);
});
