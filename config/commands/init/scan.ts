import { BlockList, isIPv4 } from "node:net";
import { Failure } from "#adapters/cli/mod.ts";
import { shown } from "#adapters/values.ts";
import type { Clock } from "#events";

/** The pause between two addresses. Small devices and firewalls treat a fast scan as an attack. */
const pauseMs = 250;
/** An old BMC needs several seconds for a TLS handshake. */
const answerMs = 20_000;
/** The largest subnet has 1,024 addresses, and takes about four minutes. */
const shortestPrefix = 22;

// RFC 1918, shared address space (RFC 6598), link-local and loopback. None is smaller than the largest subnet.
const notPublic = new BlockList();
for (const range of ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16", "127.0.0.0/8"]) {
  const [network = "", prefix] = range.split("/");
  notPublic.addSubnet(network, Number(prefix));
}

export interface Subnet {
  /** For example `10.0.10.0/24`. */
  readonly name: string;
  /** Without the addresses of the network and of its broadcast. */
  readonly addresses: readonly string[];
  /** How long a scan takes at most. */
  readonly scanMs: number;
}

const dotted = (address: number) => [24, 16, 8, 0].map((shift) => (address >>> shift) & 255).join(".");

/** Reads a subnet such as `10.0.10.0/24`. Refuses one that is public or too large. */
export function readSubnet(given: string): Subnet {
  const [, address = "", bits] = /^([\d.]+)\/(\d\d?)$/.exec(given.trim()) ?? [];
  const prefix = Number(bits);
  if (!isIPv4(address) || prefix > 32) {
    throw new Failure("usage", `${shown(given)} is not an IPv4 subnet`, { hint: "Write it like 10.0.10.0/24" });
  }
  const size = 2 ** (32 - prefix);
  if (prefix < shortestPrefix) {
    throw new Failure("usage", `${given} has ${size.toLocaleString("en")} addresses, too many to scan`, {
      hint: `Specify the subnet of your BMCs, at most a /${shortestPrefix}, or their addresses`,
    });
  }
  if (!notPublic.check(address)) {
    throw new Failure("usage", `${given} is a public range, which Lightsout does not scan`, {
      hint: "Specify a private subnet. If your BMCs have public addresses, add each one: lightsout init <address>",
    });
  }
  const first = Math.floor(address.split(".").reduce((sum, part) => sum * 256 + Number(part), 0) / size) * size;
  const all = Array.from({ length: size }, (_, index) => dotted(first + index));
  const addresses = size > 2 ? all.slice(1, -1) : all;
  return { name: `${dotted(first)}/${prefix}`, addresses, scanMs: addresses.length * pauseMs + answerMs };
}

/** Starts `probe` for one target after the other, with a pause between the starts. Returns the results in the order of the targets. */
export async function scan<Target, Seen>(
  targets: readonly Target[],
  probe: (target: Target, signal: AbortSignal) => Promise<Seen>,
  clock: Clock,
): Promise<readonly Seen[]> {
  const probes: Promise<Seen>[] = [];
  for (const target of targets) {
    if (probes.length > 0) await clock.sleep(pauseMs);
    probes.push(probe(target, AbortSignal.timeout(answerMs)));
  }
  return Promise.all(probes);
}
