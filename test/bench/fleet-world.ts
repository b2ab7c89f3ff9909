import { subscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { createInterface } from "node:readline";
import { systemClock } from "#events";
import { createHost } from "#test/lab/host.ts";
import { createIpmiBmc } from "#test/lab/ipmi-bmc.ts";
import { createKubeApi } from "#test/lab/kube-api.ts";
import { lease, newNode, reported, unknown } from "#test/lab/kube-node.ts";
import type { SimNode } from "#test/lab/kube-objects.ts";
import { createTalosApi, type TalosApi } from "#test/lab/talos-api.ts";
import { createTalosAuthority } from "#test/lab/talos-cert.ts";
import { addTypicalPods } from "./fleet-pods.ts";

/**
 * The machines of `bench -- fleet`, in a process of their own: a BMC for each, and a cluster in which every kubelet renews its lease. Writes
 * one line with what a configuration needs, and ends with its input. A line `lose <count>` on its input stops that many kubelets.
 * With the argument `talos`, each machine also serves the Talos API, on a loopback address of its own. A line `requests` is answered with
 * what the machines have been asked so far, and a line `pods <machine>` gives that machine pods.
 */
const count = Number(process.argv[2]);
const renewMs = 10_000;
/** The node controller's node-monitor-grace-period. */
const unknownAfterMs = 40_000;

const talosPort = 50_000;

const clock = systemClock;
const hosts = Array.from({ length: count }, (_, index) => createHost({ name: `m${index + 1}`, clock }));
const bmcs = await Promise.all(hosts.map((host) => createIpmiBmc({ host, clock, user: "admin", password: "secret" })));
const addressOf = (index: number): string => `127.${1 + (index >> 16)}.${(index >> 8) & 255}.${index & 255}`;
const authority = process.argv[3] === "talos" ? createTalosAuthority() : undefined;
const systems: TalosApi[] = [];
for (const [index, host] of hosts.entries()) {
  const address = addressOf(index);
  if (authority) systems.push(await createTalosApi({ host, clock, authority, address, listen: { address, port: talosPort } }));
}
const cluster = await createKubeApi({ hosts: [], clock });

for (const [index, host] of hosts.entries()) {
  const kubelet = {
    ...{ runs: true, node: host.name, controlPlane: false, labels: {}, taints: [], gpus: 0, asks: false, certified: () => undefined },
    ...{ osImage: "Talos (v1.13.9)", version: "v1.36.3" },
  };
  const address = addressOf(index);
  cluster.put("nodes", reported(newNode(kubelet), { host, kubelet, address, gpus: 0, networked: true, clock }));
  cluster.put("leases", lease(host.name, clock));
}

let lost = 0;
let next = 0;
/** Renews a tenth of a second's share of the leases. */
const renew = () => {
  for (let left = Math.ceil((count * 100) / renewMs); left > 0; left -= 1) {
    const host = hosts[next];
    if (host && next >= lost) cluster.put("leases", lease(host.name, clock));
    next = (next + 1) % count;
  }
};
setInterval(renew, Math.max(100, renewMs / count));

const lose = (share: number) => {
  lost = share;
  // A machine whose Talos still answers is unhealthy, not lost.
  for (const system of systems.slice(0, lost)) void system.close();
  setTimeout(() => {
    for (const { name } of hosts.slice(0, lost)) {
      const node = cluster.node(name) as SimNode;
      cluster.put("nodes", { ...node, status: { ...node.status, conditions: unknown(node, clock) } } as SimNode);
    }
  }, unknownAfterMs);
};

/** Each connection to Talos begins with a handshake. */
let handshakes = 0;
subscribe("net.server.socket", (message) => {
  if ((message as { socket: Socket }).socket.localPort === talosPort) handshakes += 1;
});
const requests = () => ({
  handshakes,
  calls: systems.reduce((sum, { calls }) => sum + calls.length, 0),
  logins: bmcs.reduce((sum, bmc) => sum + bmc.logins(), 0),
});

const machines = hosts.map(({ identity: { uuid }, name }, index) => ({ name, uuid, port: bmcs[index]?.port }));
process.stdout.write(
  `${JSON.stringify({ machines, kubeconfig: cluster.kubeconfig, talosconfig: authority?.talosconfig(["os:admin"]) })}\n`,
);
createInterface(process.stdin)
  .on("line", (line) => {
    const [command, value = ""] = line.split(" ");
    if (command === "requests") process.stdout.write(`${JSON.stringify(requests())}\n`);
    else if (command === "pods") addTypicalPods(cluster, value);
    else lose(Number(value));
  })
  .on("close", () => process.exit(0));
