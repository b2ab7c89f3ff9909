import type { NodeView } from "#adapters/cluster/port.ts";
import { freezeRequested, onDeviceFailure, type Step, TerminalError } from "#events";
import type { PublicPorts } from "../define/define.ts";

type Watching = Pick<PublicPorts, "inventory" | "cluster" | "restrictions">;
type Renewals = Readonly<Record<string, string>>;

/**
 * A Node renews its lease every ten seconds. If it has not done so after this many checks, two seconds apart, it counts as unresponsive.
 */
const looksToRenew = 10;

/**
 * Checks that no other Node stopped renewing its lease when the machine was forced off. If one did, the wrong machine may have lost power,
 * so no taint is set and the site is frozen. Nodes that are meant to be down do not count. Returns false if the cluster does not respond,
 * because the check is then impossible.
 *
 * @param undo is called before the freeze, because the freeze would block its actions
 */
export async function onlyItWentSilent(
  machine: string,
  renewals: Renewals,
  step: Step,
  ports: Watching,
  undo?: () => Promise<void>,
): Promise<boolean> {
  const renewed = (name: string) => {
    let looks = 0;
    const look = async (signal: AbortSignal) => {
      const silent = await silentNodes(renewals, ports, signal);
      looks += 1;
      return silent.length === 0 || (looks >= looksToRenew && (await areMeantToBeGone(silent, ports))) || undefined;
    };
    return step.until(name, look, { every: "2s", within: "60s", countsOutages: true });
  };
  if (await renewed("every other node still renews its lease")) return true;
  // Nodes renew their leases through the API, so stale leases prove nothing while the API is down. Once the API responds, the Nodes get
  // time to renew them.
  const answers = async (signal: AbortSignal) => (await leasesOf([], ports, signal)) !== undefined;
  // One of the five minutes that the machine may stay off has passed already.
  if (!(await step.until("see that the cluster's API answers", answers, { every: "5s", within: "4m", countsOutages: true }))) return false;
  if (await renewed("every other node renews its lease again")) return true;
  if (!(await step.read("see whether it answers still", (signal) => answers(signal).catch(onDeviceFailure(false))))) return false;
  const reason = `${machine} reports Off, but another node stopped renewing its lease at the same time: the wrong machine may have lost power`;
  await undo?.();
  await step.emit("freeze everything", freezeRequested, { reason });
  throw new TerminalError(reason, {
    hint: "Everything is frozen. Compare the BMC addresses, serials and outlets with the rack, then `lightsout unfreeze`",
  });
}

/** When each of these nodes last renewed its lease. */
export async function leasesOf(names: readonly string[], ports: Watching, signal: AbortSignal): Promise<Renewals> {
  const nodes = await ports.cluster.nodes(signal);
  const wanted = new Set(names);
  return Object.fromEntries(nodes.filter((node) => wanted.has(node.name)).map((node) => [node.name, node.leaseRenewed ?? ""]));
}

/** The nodes that have not renewed their lease since. A Node that was deleted in the meantime says nothing about power. */
async function silentNodes(before: Renewals, ports: Watching, signal: AbortSignal): Promise<NodeView[]> {
  const nodes = await ports.cluster.nodes(signal);
  return nodes.filter(({ leaseRenewed, name }) => before[name] !== undefined && before[name] === (leaseRenewed ?? ""));
}

async function areMeantToBeGone(nodes: readonly NodeView[], { restrictions }: Watching): Promise<boolean> {
  const meant = await Promise.all(nodes.map(async ({ machine }) => machine !== undefined && (await restrictions.isMeantToBeGone(machine))));
  return !meant.includes(false);
}
