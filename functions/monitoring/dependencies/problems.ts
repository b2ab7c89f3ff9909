import { lightsout, listed, type Problem } from "#events";
import type { Dependency, Role } from "./rules/find.ts";

interface Wording {
  readonly name: string;
  /** What fails while the server is down. */
  readonly fails: string;
  readonly fix: string;
  /** Without the server or an alternative, Lightsout cannot recover, notify or restore. */
  readonly isEssential?: true;
}

const wordings: Readonly<Record<Role, Wording>> = {
  api: {
    name: "kubeconfig's server",
    fails: "Lightsout loses the Kubernetes API",
    fix: "Set the server in the kubeconfig to a virtual IP or a load balancer of all control planes",
  },
  outlet: {
    name: "outlet service",
    fails: "its outlets cannot be switched",
    fix: "Run it outside the cluster, or control the plugs directly",
  },
  bmc: { name: "BMC proxy", fails: "its BMCs cannot be reached", fix: "Set bmc.address to the address of the BMC itself" },
  chat: {
    name: "chat service",
    fails: "its messages are not delivered",
    fix: "Give a recipient of urgent messages an address on a service outside the cluster",
    isEssential: true,
  },
  heartbeat: { name: "heartbeat monitor", fails: "nobody notices if Lightsout stops too", fix: "Use a monitor outside the cluster" },
  resolver: {
    name: "DNS server",
    fails: "Lightsout uses the last known addresses, and cannot reach a server that is new or has moved",
    fix: "Give Lightsout's host a DNS server outside the cluster",
  },
  store: { name: "NATS store", fails: "Lightsout cannot recover any machine", fix: "Run NATS outside the cluster", isEssential: true },
  snapshots: {
    name: "snapshot bucket",
    fails: "etcd cannot be restored from its snapshots",
    fix: "Set snapshots.to to storage outside the cluster",
    isEssential: true,
  },
  ups: { name: "NUT server", fails: "no machine is shut down on battery, or powered on afterwards", fix: "Run NUT outside the cluster" },
  "boot-images": { name: "boot image source", fails: "missing boot images cannot be downloaded", fix: "Use a source outside the cluster" },
  "sign-on": { name: "sign-on provider", fails: "only tokens can log in", fix: "Keep an admin token for emergencies" },
};

/**
 * Describes what would fail together with the cluster. The problem is a fault only if a recovery, an urgent message or a restore would
 * fail; anything else is news.
 *
 * @param unprotected the machines that Lightsout should recover, and cannot because of this dependency
 */
export function describeDependency(dependency: Dependency, unprotected: readonly string[]): Omit<Problem, "kind" | "subject"> {
  const { endpoints, hasAlternative, location, role } = dependency;
  const { fails, fix, isEssential, name } = wordings[role];
  const isLastChat = role === "chat" && !hasAlternative && endpoints.some(({ isUrgent }) => isUrgent);
  const isFault = unprotected.length > 0 || (role === "chat" ? isLastChat : isEssential && !hasAlternative);
  const hosts = listed([...new Set(endpoints.map(({ host }) => host))]);
  const consequence = (): string => {
    if (role === "api") return `if it hangs, ${fails} and cannot recover it`;
    if (unprotected.length > 0) return `${listed(unprotected)} cannot be power-cycled while running it`;
    if (isLastChat) return "if the cluster fails, nobody gets the urgent message";
    return hasAlternative && role !== "chat" ? "if the cluster fails, only the other servers remain" : `if the cluster fails, ${fails}`;
  };
  return {
    severity: isFault ? "normal" : "news",
    machines: unprotected,
    what: `The ${name} at ${hosts} ${role === "api" ? `is ${location.text}` : "runs in the cluster"}: ${consequence()}`,
    why: `Its address belongs to ${location.text}`,
    hands: fix,
    commands: [lightsout("doctor")],
  };
}
