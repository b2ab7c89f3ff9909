// Detects a BMC that reports Off while the machine's kubelet still renews its lease.
import type { NodeView } from "#adapters/cluster/port.ts";
import { type Disproof, milliseconds, noteDisproved, type PowerSeen, powerRecord, type RuntimeContext } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { askBmc } from "../../shared/probes/mains.ts";

/** A fresh Off reading that waits for a renewal of the lease. */
interface Comparison {
  /** On the monotonic clock. */
  readonly offAt: number;
  /** The Node as it was read from the API once `offFor` had passed, by when the power must have been gone. */
  before?: NodeView | undefined;
}

/** How long a comparison waits for a renewal, unless the lease lasts longer. */
const renewalMs = 60_000;

export interface FalseOffs {
  /** Runs one round of the comparison for a machine whose last stored reading is Off. Returns whether another round is needed. */
  compare(machine: string, signal: AbortSignal): Promise<boolean>;
  /** Ends the comparison. */
  forget(machine: string): void;
  /**
   * For a Ready machine whose BMC has reported a false Off: records that the BMC reads On again, and trusts the BMC once it has followed a
   * later power cycle.
   */
  restore(seen: PowerSeen, disproof: Disproof, node: NodeView, signal: AbortSignal): Promise<void>;
}

export function createFalseOffs(runtime: RuntimeContext, ports: Pick<Ports, "cluster" | "inventory" | "power">): FalseOffs {
  const { claims, clock, ledger, log, store } = runtime;
  const comparisons = new Map<string, Comparison>();

  const reads = async (machine: string, state: "on" | "off", signal: AbortSignal): Promise<boolean> => {
    const status = await askBmc(machine, ports, signal);
    return typeof status !== "string" && status.state === state;
  };

  /** Both leases are read from the API between two Off readings, and only compared with each other. So no cache and no clock matters. */
  const compare = async (machine: string, signal: AbortSignal): Promise<boolean> => {
    const comparison = comparisons.get(machine);
    // Some BMCs report Off seconds before the power is gone.
    const leftMs = comparison ? comparison.offAt + milliseconds(ports.inventory.machine(machine).offFor) - clock.mono() : 1;
    const node = leftMs > 0 ? undefined : await ports.cluster.node(machine, signal);
    if (!(await reads(machine, "off", signal))) return false;
    if (!comparison) comparisons.set(machine, { offAt: clock.mono() });
    if (!comparison || leftMs > 0) return true;
    comparison.before ??= node;
    const { before } = comparison;
    if (node?.leaseRenewed === undefined || node.bootID !== before?.bootID) return false;
    if (node.leaseRenewed === before.leaseRenewed) return -leftMs < Math.max(renewalMs, 1000 * (node.leaseSeconds ?? 0));
    await noteDisproved(store, machine);
    log.note("warn", `the BMC of ${machine} reports Off while its Node renews its lease, so its Off no longer releases volumes`);
    return false;
  };

  return {
    compare,
    forget: (machine) => void comparisons.delete(machine),
    async restore({ machine, since = "" }, { readsOn }, { bootID: bootId }, signal) {
      // A run records its power actions only when it ends, so skip a machine that a run has claimed.
      if (readsOn?.bootId === bootId || (await claims.holder(machine)) || !(await reads(machine, "on", signal))) return;
      const { switched } = await ledger.of(machine);
      const hasFollowed = readsOn !== undefined && (since > readsOn.at || (switched?.at ?? "") > readsOn.at);
      const at = new Date(clock.now()).toISOString();
      await powerRecord.change(store, machine, (now) => {
        if (!now?.disproved) return undefined;
        const { disproved, ...trusted } = now;
        return hasFollowed ? trusted : { ...now, disproved: { ...disproved, readsOn: { at, bootId } } };
      });
    },
  };
}
