// Lightsout's host (this namespace) ── NAT router ── the workers' LAN, with a gateway host.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";

/** Runs a script. Its output goes to a file, because the daemon that wg-quick may start would keep a pipe open. */
function sh(script: string): void {
  try {
    execFileSync("sh", ["-ec", `exec >/run/output 2>&1\n${script}`], { stdio: "ignore" });
  } catch (cause) {
    throw new Error(readFileSync("/run/output", "utf8"), { cause });
  }
}

/** The router lets the LAN out, and drops every connection from outside. */
export function createNetwork(workers: readonly string[]): void {
  sh(`
    ip link set lo up
    for space in router gateway workers; do ip netns add $space; done
    ip link add wan type veth peer name wan netns router
    ip address add 203.0.113.1/24 dev wan
    ip link set wan up
    ip route add default via 203.0.113.2
    ip -n router address add 203.0.113.2/24 dev wan
    ip -n router link set wan up
    ip -n router link add lan up type bridge
    ip -n router address add 10.0.0.1/24 dev lan
    for space in gateway workers; do
      ip -n router link add name to-$space master lan up type veth peer name eth0 netns $space
      ip -n $space link set eth0 up
    done
    ip -n gateway address add 10.0.0.2/24 dev eth0
    for address in ${workers.join(" ")}; do ip -n workers address add $address/24 dev eth0; done
    for space in gateway workers; do ip -n $space route add default via 10.0.0.1; done
    ip netns exec router sysctl -w net.ipv4.ip_forward=1
    ip netns exec router nft 'table ip router {
      chain out { type nat hook postrouting priority 100; oifname "wan" masquerade; }
      chain through { type filter hook forward priority 0; iifname "wan" ct state new drop; }
    }'
    ip netns exec workers nft 'table ip talos {
      chain ingress { type filter hook input priority 0; tcp dport { 10250, 50000 } ip saddr != 10.0.0.0/24 drop; }
    }'`);
}

/** Starts the tunnel from the two files in the installation guide. */
export function startTunnel(): void {
  let guide = readFileSync(new URL("../../docs/getting-started/install.md", import.meta.url), "utf8");
  for (const host of ["Lightsout", "the gateway"]) {
    const secret = execFileSync("wg", ["genkey"], { encoding: "utf8" }).trim();
    const shared = execFileSync("wg", ["pubkey"], { encoding: "utf8", input: secret }).trim();
    guide = guide.replace(`<private key of ${host}>`, secret).replace(`<public key of ${host}>`, shared);
  }
  for (const [, name, text = ""] of guide.matchAll(/`\/etc\/wireguard\/(\w+\.conf)`.*\n\n```ini\n([^`]+)```/g))
    writeFileSync(`/run/${name}`, text, { mode: 0o600 });
  sh("wg-quick up /run/workers.conf; ip netns exec gateway wg-quick up /run/lightsout.conf");
}

const relay = `
  const [host, port, path] = process.argv.slice(1);
  net.createServer((socket) => stream.pipeline(socket, net.connect(path), socket, () => {})).listen(Number(port), host, () => console.log());`;

/** Serves a loopback port of the lab at an address in the workers' namespace. A Unix socket crosses between the namespaces. */
export async function expose(labPort: number, address: string, port: number): Promise<void> {
  const path = `/run/${address}-${port}.sock`;
  createServer((socket) => pipeline(socket, connect(labPort, "127.0.0.1"), socket, () => undefined)).listen(path);
  const command = ["netns", "exec", "workers", process.execPath, "--eval", relay, address, String(port), path];
  await once(spawn("ip", command, { stdio: ["ignore", "pipe", "inherit"] }).stdout, "data", { signal: AbortSignal.timeout(120_000) });
}
