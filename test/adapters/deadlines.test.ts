import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll } from "vitest";
import { z } from "zod";
import { createClient } from "#adapters/chat/request.ts";
import { openSocket } from "#adapters/chat/socket.ts";
import { createKubeClient } from "#adapters/cluster/kubernetes/client.ts";
import { createEtcdGateway } from "#adapters/etcd/gateway.ts";
import { discover } from "#adapters/http/sign-on/provider.ts";
import { dial } from "#adapters/nats/dial.ts";
import { createAssets } from "#adapters/netboot/assets.ts";
import { createHeartbeat } from "#adapters/notify/watchdog.ts";
import { probeAlive } from "#adapters/os/alive.ts";
import { createTalos } from "#adapters/os/talos/mod.ts";
import { createAmtPower } from "#adapters/power/amt/power.ts";
import { createIpmiPower } from "#adapters/power/ipmi/power.ts";
import { createIpmiTransport } from "#adapters/power/ipmi/transport.ts";
import { createOutlets } from "#adapters/power/mains/outlets.ts";
import { get as snmpGet } from "#adapters/power/mains/snmp.ts";
import { createAddresses } from "#adapters/power/proxmox/addresses.ts";
import { createNodes } from "#adapters/power/proxmox/nodes.ts";
import { createProxmoxPower } from "#adapters/power/proxmox/power.ts";
import { createRedfishPower } from "#adapters/power/redfish/power.ts";
import { createConnector } from "#adapters/power/tls.ts";
import { createS3Snapshots } from "#adapters/snapshots/s3.ts";
import { readHttpGate } from "#adapters/storage/http.ts";
import { readTrueNas } from "#adapters/storage/truenas.ts";
import { createSilences } from "#adapters/triggers/alertmanager.ts";
import { withBroker } from "#adapters/triggers/mqtt/broker.ts";
import { createNut } from "#adapters/ups/nut.ts";
import { Secret } from "#adapters/values.ts";
import { type Adapter, deadlineContract } from "#test/contracts/deadlines.ts";
import { createTalosAuthority } from "#test/lab/talos-cert.ts";

const host = "127.0.0.1";
const authority = createTalosAuthority();
const { ca } = authority;
const { cert, key } = authority.server("m1");
const folder = mkdtempSync(join(tmpdir(), "lightsout-deadlines-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const http = { over: "tcp", half: 'HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: 99\r\n\r\n{"a":' } as const;
const https = { ...http, tls: { cert, key } };
const halfUpgrade = "HTTP/1.1 101 Switching Protocols\r\nupgra";
const secret = new Secret("test");
const connect = () => createConnector({ machine: "m1", tls: { ca }, connectMs: 10_000 });

function saved(name: string, text: string) {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

function kubernetes(server: string, clock, more = {}) {
  const text = JSON.stringify({
    "current-context": "c",
    clusters: [{ name: "c", cluster: { server, "certificate-authority-data": btoa(ca), ...more } }],
    users: [{ name: "u", user: { token: "test" } }],
    contexts: [{ name: "c", context: { cluster: "c", user: "u" } }],
  });
  const client = createKubeClient({ kubeconfig: { text }, clock });
  const node = { path: "/api/v1/nodes/m1", target: "m1", operation: "ask" };
  return {
    call: (signal) => client.call({ ...node, method: "GET", signal }),
    watch: async (signal) => Array.fromAsync(await client.stream("/api/v1/nodes?watch=1", signal)),
    act: { verb: "cordon", run: ({ gate, signal }) => client.call({ ...node, method: "PATCH", gate, signal }) },
    close: client.close,
  };
}

const login = { machine: "m1", user: "admin", password: "test", expect: { macs: [] } };
const device = (port: number, clock) => ({ ...login, address: `${host}:${port}`, tls: { ca }, clock, spacingMs: 0 });
const ofPower = (power) => ({ call: power.state, act: { verb: "power-off", run: power.off }, close: power.close });

const adapters: Adapter[] = [
  { name: "Kubernetes", wire: https, open: (port, clock) => kubernetes(`https://${host}:${port}`, clock) },
  {
    name: "Kubernetes, by its own timeout",
    wire: https,
    hasOwnDeadline: true,
    open(port, clock) {
      const { call, close } = kubernetes(`https://${host}:${port}`, clock);
      return { call: () => call(undefined), close };
    },
  },
  {
    name: "Kubernetes watch",
    wire: https,
    open(port, clock) {
      const { close, watch } = kubernetes(`https://${host}:${port}`, clock);
      return { call: watch, close };
    },
  },
  {
    name: "Kubernetes through a proxy",
    wire: { over: "tcp", half: "HTTP/1.1 200 Conn" },
    open: (port, clock) => kubernetes(`https://${host}:${port}`, clock, { "proxy-url": `http://${host}:${port}` }),
  },
  { name: "Redfish", wire: https, open: (port, clock) => ofPower(createRedfishPower(device(port, clock))) },
  { name: "AMT", wire: https, open: (port, clock) => ofPower(createAmtPower(device(port, clock))) },
  {
    name: "Proxmox",
    wire: https,
    open(port, clock) {
      const addresses = createAddresses(device(port, clock), "127.0.0.1", { machines: new Map(), devices: new Map() });
      return ofPower(createProxmoxPower({ ...device(port, clock), vmid: 100, addresses, nodes: createNodes(clock) }));
    },
  },
  {
    name: "IPMI",
    wire: { over: "udp", half: Buffer.from([6, 0, 0xff, 7, 0]) },
    open(port, clock) {
      const transport = createIpmiTransport({ clock });
      const power = createIpmiPower({ ...login, host, port, clock, transport });
      return { ...ofPower(power), close: () => power.close().then(transport.close) };
    },
  },
  {
    name: "a plug",
    wire: http,
    open(port, clock) {
      const outlet = createOutlets({ clock })("m1", { kind: "tasmota", address: host, port });
      return { call: outlet.state, act: { verb: "mains-off", run: outlet.off } };
    },
  },
  {
    name: "SNMP",
    wire: { over: "udp", half: Buffer.from([0x30, 0x29, 2, 1]) },
    open: (port) => ({
      call: (signal) =>
        snmpGet({ address: host, port, login: { community: "test" } }, { target: "pdu" }, "read", "1.3.6.1.2.1.1.5.0", signal),
    }),
  },
  {
    name: "Talos",
    // Empty HTTP/2 settings, and then half of a frame's header.
    wire: { over: "tcp", tls: { cert, key, ALPNProtocols: ["h2"] }, half: Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 9, 1]) },
    open(port, clock) {
      const talos = createTalos({ talosconfig: { text: authority.talosconfig(["os:admin"]) }, addressOf: () => ({ host, port }), clock });
      return { call: talos.of("m1").version, close: talos.close };
    },
  },
  {
    name: "etcd",
    wire: https,
    open(port) {
      const files = { ca: saved(`${port}.ca`, ca), cert: saved(`${port}.crt`, cert), key: saved(`${port}.key`, key) };
      return { call: createEtcdGateway({ ...files, port }, () => host).of("m1").status };
    },
  },
  { name: "a sign of life", wire: https, open: (port) => ({ call: (signal) => probeAlive(`https://${host}:${port}/`, signal) }) },
  {
    name: "an HTTP storage gate",
    wire: https,
    hasOwnDeadline: true,
    open: (port, clock) => ({ call: () => readHttpGate({ name: "nas", connect: connect(), clock }, { url: `https://${host}:${port}/` }) }),
  },
  {
    name: "TrueNAS",
    wire: { ...https, half: halfUpgrade },
    hasOwnDeadline: true,
    open: (port, clock) => ({
      call: () => readTrueNas({ name: "nas", connect: connect(), clock }, { address: host, port, user: "admin", key: secret }),
    }),
  },
  {
    name: "chat",
    wire: https,
    open(port, clock) {
      const client = createClient({ name: "chat", key: "chat", clock, secrets: [], ca: new Secret(ca) });
      return { call: (signal) => client.call({ url: `https://${host}:${port}/`, body: {} }, signal) };
    },
  },
  {
    name: "a chat's WebSocket",
    wire: { over: "tcp", half: halfUpgrade },
    open: (port, clock) => ({ call: (signal) => Array.fromAsync(openSocket(`ws://${host}:${port}/`, z.unknown(), clock, signal).frames) }),
  },
  {
    name: "the heartbeat",
    wire: { over: "tcp", half: "HTTP/1.1 200 OK\r\nconte" },
    open: (port) => ({ call: createHeartbeat(new Secret(`http://${host}:${port}/`)) }),
  },
  {
    name: "Alertmanager",
    wire: https,
    open(port, clock) {
      const { close, list } = createSilences({ url: `https://${host}:${port}`, connect: connect() }, "test", clock);
      return { call: list, close };
    },
  },
  {
    name: "boot assets",
    wire: http,
    open(port) {
      const assets = createAssets({ folder, source: { url: `http://${host}:${port}` } });
      let count = 0;
      return { call: (signal) => assets.ensure(`${port}/kernel-${count++}`, signal) };
    },
  },
  {
    name: "S3",
    wire: http,
    open(port, clock) {
      const bucket = { endpoint: `http://${host}:${port}`, bucket: "b", region: "r", accessKey: "a", secretKey: "s" };
      return { call: createS3Snapshots({ ...bucket, keep: { last: 1 }, clock }).list };
    },
  },
  {
    name: "sign-on",
    wire: https,
    open: (port) => ({
      call: (signal) => discover({ issuer: `https://${host}:${port}`, clientId: "c", clientSecret: secret, ca: new Secret(ca) }, signal),
    }),
  },
  {
    name: "NUT",
    wire: { over: "tcp", half: "BEGIN LIST VAR ups\nVAR ups" },
    open: (port) => ({ call: createNut({ name: "ups", server: host, port }).read }),
  },
  {
    name: "MQTT",
    wire: { over: "tcp", half: Buffer.from([0x20, 3, 0]) },
    open: (port) => ({ call: (signal) => withBroker({ url: `mqtt://${host}:${port}` }, { signal }, async () => undefined) }),
  },
  {
    name: "NATS",
    wire: { over: "tcp", half: 'INFO {"server_id":' },
    hasOwnDeadline: true,
    keepsConnecting: true,
    open: (port) => ({ call: () => dial({ servers: `${host}:${port}`, timeoutMs: 100, failsFast: true }, "test", "nats") }),
  },
];

deadlineContract(adapters);
