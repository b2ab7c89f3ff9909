import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { run, start } from "#test/rack/programs.ts";

/** The addresses of the guide. The third host is the story's own namespace, which also has the switch, DHCP and the lab. */
export const addresses = { "host-a": "10.0.20.2", "host-b": "10.0.20.3", "host-c": "10.0.20.4" } as const;
export type HostName = keyof typeof addresses;
export const virtualIp = "10.0.20.10";

export const ip = (line: string): Promise<string> => run("ip", line.split(" "));

/** Forwards TCP connections, because the lab listens only on loopback. */
export function forward(host: string, port: number, toHost: string, toPort = port): void {
  createServer((client) => pipeline(client, connect(toPort, toHost), client, () => undefined)).listen(port, host);
}

export function startDnsmasq(options: readonly string[]): void {
  start("dnsmasq", "dnsmasq", ["-k", "--user=root", "--leasefile-ro", "--pid-file=", "--log-facility=-", ...options]);
}

export function startNats(): void {
  start("nats", process.env.NATS_SERVER_NEW ?? "", ["-c", "nats-server.conf"]);
}

/** Creates the switch, with a port for QEMU, and starts the site's own DHCP server. */
export async function startNetwork(): Promise<void> {
  await ip("link set lo up");
  // Without an address of its own, a bridge changes its MAC as ports come and go.
  await ip("link add br0 address 02:00:00:00:20:04 up type bridge forward_delay 0 mcast_snooping 0");
  await ip(`addr add ${addresses["host-c"]}/24 dev br0`);
  await ip("tuntap add tap0 mode tap");
  await ip("link set tap0 master br0 up");
  startDnsmasq(["--conf-file=/dev/null", "--port=0", "--interface=br0", "--no-ping", "--dhcp-range=10.0.20.50,10.0.20.50,1h"]);
}
