import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parse } from "yaml";
import { systemClock } from "#events";
import { section } from "#test/docs/pages.ts";
import { createRack, type Rack, type RackMachine } from "#test/lab/rack.ts";
import { createTalosAuthority, type TalosAuthority } from "#test/lab/talos-cert.ts";
import { fromFile } from "#test/peers/deployed-nats.ts";
import { imagePort, talosVersion } from "./firmware.ts";
import { createHost, type Host } from "./host.ts";
import { addresses, forward, type HostName, ip, startNats, startNetwork, virtualIp } from "./network.ts";

const machines: RackMachine[] = [1, 2, 3].map((number) => ({ name: `worker-${number}`, bmc: "dell", model: "R740", bootMs: 15_000 }));
const nodeAddress = (machine: string): string => `10.0.0.${11 + machines.findIndex(({ name }) => name === machine)}`;
const guide = section("docs/how-to/two-hosts.md", "Two hosts");
const blockOfGuide = (language: string): string => guide.split(`\`\`\`${language}\n`)[1]?.split("```")[0] ?? "";

/** Starts the lab and the third NATS server, and configures two hosts with the blocks of the guide. The hosts are still off. */
export async function createSite(): Promise<{ rack: Rack; hosts: readonly [Host, Host] }> {
  await startNetwork();
  const issuer = createTalosAuthority();
  const authority: TalosAuthority = { ...issuer, server: (name) => issuer.server(name, nodeAddress(name)) };
  const rack = await createRack({ machines, authority, scale: 1, clock: systemClock });
  Object.assign(process.env, rack.env);
  await connectMachines(rack);

  const users = fromFile();
  const natsConfig = (name: HostName): string => users.config(resolve(name, "nats")) + blockOfGuide("text").replace("host-a", name);
  writeFileSync("nats-server.conf", natsConfig("host-c"));
  startNats();

  const files = {
    "lightsout.yaml": configOf(rack),
    "workers.seed": users.worker.nkeySeed,
    "worker.yaml": rack.base("worker"),
    kubeconfig: rack.kube.kubeconfig,
    talosconfig: rack.talosconfig,
  };
  const apiPort = Number(new URL(parse(files.kubeconfig).clusters[0].cluster.server).port);
  const ports = [apiPort, imagePort, ...rack.bmcs.values().map(({ port }) => port)];
  for (const port of ports) forward(addresses["host-c"], port, "127.0.0.1");
  const install = (name: HostName): Host => {
    mkdirSync(name);
    for (const [file, text] of Object.entries({ ...files, "nats-server.conf": natsConfig(name) }))
      writeFileSync(join(name, file), text, { mode: 0o600 });
    return createHost(name, ports);
  };
  return { rack, hosts: [install("host-a"), install("host-b")] };
}

/** Makes the kubelets and the Talos APIs answer at the addresses of their Nodes. */
async function connectMachines(rack: Rack): Promise<void> {
  for (const { name } of machines) {
    const address = nodeAddress(name);
    await ip(`addr add ${address}/32 dev lo`);
    forward(address, 10_250, "127.0.0.1", rack.osAddress(name)?.kubeletPort);
    forward(address, 50_000, "127.0.0.1", rack.osAddress(name)?.talosPort);
  }
  // Lightsout finds a netbooted Talos at the address from which it asked for its configuration.
  await ip(`route add ${virtualIp} dev br0 src ${nodeAddress("worker-1")}`);
}

function configOf(rack: Rack): string {
  const { netboot, store } = parse(blockOfGuide("yaml"));
  mkdirSync("tftp");
  return rack.yaml({
    store: JSON.stringify(store),
    listen: "127.0.0.1:7480",
    more: {
      trust: "ask",
      cluster: { kubeconfig: "./kubeconfig" },
      serving: "approve",
      talos: { talosconfig: "./talosconfig", base: { worker: "./worker.yaml" }, version: talosVersion },
      netboot: { ...netboot, source: `http://127.0.0.1:${imagePort}/image`, dnsmasq: { ...netboot.dnsmasq, tftpRoot: resolve("tftp") } },
    },
    moreOf: ({ name }) => ({ talos: rack.declared(name) }),
  });
}
