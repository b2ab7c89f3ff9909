// Finds the machines that the cluster reaches and Lightsout does not, as behind a firewall or NAT.
import type { NodeView } from "#adapters/cluster/port.ts";
import { bucketCopy, defineTimers, minuteMs, type RuntimeContext } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { leaseTimers } from "../../shared/fleet/leases.ts";
import { runsOtherOs } from "../../shared/probes/talos-health.ts";
import { reachRecord } from "../../shared/records/reach.ts";

/** Talos may die shortly before its machine hangs, and that machine must still be recovered without approval. */
const talosSilenceMs = 5 * minuteMs;
/** The watch may deliver a renewal late, so only one that arrives this long after a check shows that the machine outlived the check. */
const watchLagMs = minuteMs;

/** Consecutive unanswered checks of a machine with a Ready Node. Times are on the monotonic clock. */
interface Silence {
  readonly period: string;
  readonly talosSince: number;
  kubeletSince?: number | undefined;
}

const silences = defineTimers(() => new Map<string, Silence>());

/** Changes when the machine restarts or its Node was not Ready, so that two failures do not add up to one silence. */
const readyPeriodOf = ({ bootID, readySince }: NodeView): string => `${bootID} ${readySince}`;

/**
 * Returns the function to which one round of the Talos watcher reports whether each machine has answered. A silence is measured up to the
 * last renewal of the machine's lease, so a hang, an API outage or a stalled watch adds nothing to it.
 *
 * @param watched the machines of this round. Another instance may hear the others, so their silences are forgotten
 */
export async function trackReach(
  watched: readonly string[],
  runtime: Pick<RuntimeContext, "clock" | "picture" | "store">,
  { os }: Pick<Ports, "os">,
): Promise<(machine: string, hasAnswered: boolean, signal: AbortSignal) => Promise<void>> {
  const { clock, picture, store } = runtime;
  const seen = await bucketCopy(picture, "seen");
  const open = silences(runtime);
  if (open.size > 0) for (const machine of new Set(open.keys()).difference(new Set(watched))) open.delete(machine);

  const checkKubelet = async (machine: string, silence: Silence, renewedAt: number, signal: AbortSignal): Promise<void> => {
    const signs = await os.signsOfLife(machine, signal);
    const kubelet = signs.find(({ service }) => service === "kubelet");
    // Lightsout's own network may have just returned, and with it the renewals.
    if (!kubelet || signs.some(({ answered, service }) => answered && service === "talos")) return;
    silence.kubeletSince = kubelet.answered ? undefined : (silence.kubeletSince ?? clock.mono());
    const stored = reachRecord.in(seen, machine);
    if (!stored && renewedAt - silence.talosSince < talosSilenceMs) return;
    const { kubeletSince } = silence;
    const isKubeletSilent = kubeletSince !== undefined && (stored?.isKubeletSilent === true || renewedAt - kubeletSince >= watchLagMs);
    if (stored?.isKubeletSilent === isKubeletSilent) return;
    const since = stored?.since ?? Math.round(clock.now() - (clock.mono() - silence.talosSince));
    await reachRecord.change(store, machine, () => ({ since, isKubeletSilent }));
  };

  return async (machine, hasAnswered, signal) => {
    const lease = leaseTimers(runtime).leases.get(machine);
    if (hasAnswered || runsOtherOs(lease?.node)) {
      open.delete(machine);
      if (reachRecord.in(seen, machine)) await reachRecord.change(store, machine, (stored) => stored && null);
      return;
    }
    if (!lease?.wasSeenRenewed || lease.isLate || lease.node.ready !== "true") return;
    const silence = open.get(machine);
    const period = readyPeriodOf(lease.node);
    if (silence?.period !== period) open.set(machine, { period, talosSince: clock.mono() });
    else if (lease.renewedAt - silence.talosSince >= watchLagMs) await checkKubelet(machine, silence, lease.renewedAt, signal);
  };
}
