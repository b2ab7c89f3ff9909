import type { Cluster, NodeView, Picture } from "#adapters/cluster/port.ts";
import {
  bucketCopy,
  type ControllerContext,
  ignoreDeviceFailure,
  noteDisproved,
  type PowerSeen,
  powerRecord,
  type Round,
  type RuntimeContext,
  resyncMs,
  type SiteController,
  watchAll,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { type Fence, fenceRecord } from "../../shared/fleet/fences.ts";
import type { FailoverEvidence } from "../../shared/fleet/loss-evidence.ts";
import { createOldBootTest } from "../../shared/rules/recovery/evidence.ts";
import { createFalseOffs } from "./false-offs.ts";
import { findFalseProofs } from "./false-proofs.ts";

const everyMs = 5000;

const readsOff = (seen: PowerSeen | undefined): boolean => seen?.state === "off" && !seen.unproven && !seen.silent;

/**
 * Checks that machines which count as off really are off, whether or not a run is open. It distrusts a BMC that reads Off while the machine
 * renews its lease, and quarantines a fenced machine that returns with its old boot id. It queries a BMC only when the Node of such a
 * machine has changed.
 */
export function proofsController(options: {
  cluster: Pick<Cluster, "watch">;
  runtime: RuntimeContext;
  ports: Ports;
  evidence: FailoverEvidence;
}): SiteController {
  const { evidence, ports, runtime } = options;
  const { claims, clock, ledger, picture, store } = runtime;
  const falseOffs = createFalseOffs(runtime, ports);
  const nodes = new Map<string, NodeView>();
  /** The machines that read Off, are fenced, or have a disproved BMC. */
  const watched = new Set<string>();
  const due = new Set<string>();
  /** The machines in `watched` that have renewed their lease. A machine that is really off renews none, so its BMC is not queried. */
  const renewed = new Set<string>();
  /** The test for whether the old boot still runs, by machine. Each test belongs to the fence of one run. */
  const oldBoots = new Map<string, { readonly run: string; readonly runs: (node: NodeView) => boolean }>();
  let isScanned = false;

  /**
   * Quarantines a machine that kept running after it was fenced, which keeps the problem listed until an operator releases the machine.
   * Returns false while a run has claimed the machine, because a quarantine must not stop a run halfway.
   */
  const quarantine = async (machine: string, { run }: Fence): Promise<boolean> => {
    if (await claims.holder(machine)) return false;
    const since = new Date(clock.now()).toISOString();
    const quarantine = { reason: "it kept running although it was fenced", run, since, after: "guard" } as const;
    await ledger.change(machine, (now) => (now.quarantine ? now : { ...now, quarantine }));
    await evidence.disprove(machine);
    return true;
  };

  /** Returns whether the fence needs another round. */
  const checkFence = async (machine: string, fence: Fence, node: NodeView | undefined): Promise<boolean> => {
    if (fence.isOutlived) return !(await quarantine(machine, fence));
    if (!node) return false;
    const settle = (next: Fence | null) => fenceRecord.change(store, machine, (now) => (now?.run === fence.run ? next : undefined));
    if (node.bootID !== fence.bootId) {
      // The watch may lag behind the run that has set the fence, so confirm the boot id with the API.
      if ((await ports.cluster.node(machine))?.bootID === fence.bootId) return true;
      await settle(null);
      return false;
    }
    if (oldBoots.get(machine)?.run !== fence.run) oldBoots.set(machine, { run: fence.run, runs: createOldBootTest() });
    if (!oldBoots.get(machine)?.runs(node)) return false;
    await noteDisproved(store, machine, true);
    await settle({ ...fence, isOutlived: true });
    return true;
  };

  /** Returns whether the BMC needs another round. */
  const checkBmc = async (machine: string, seen: PowerSeen | undefined, node: NodeView | undefined, signal: AbortSignal) => {
    if (!seen || !node || !ports.inventory.machine(machine).bmc) return false;
    const isSuspect = readsOff(seen) && renewed.has(machine) && (!seen.disproved || seen.disproved.readsOn);
    if (isSuspect && (await falseOffs.compare(machine, signal))) return true;
    renewed.delete(machine);
    falseOffs.forget(machine);
    if (seen.disproved && seen.state === "on" && node.ready === "true") await falseOffs.restore(seen, seen.disproved, node, signal);
    return false;
  };

  const watch = ({ wake }: ControllerContext) => {
    const note = (machine: string): void => {
      // While machines are due, rounds follow each other anyway.
      if (due.size === 0) wake();
      due.add(machine);
    };
    const onNodes = ({ changed }: Picture): void => {
      for (const node of changed) {
        if (node.machine === undefined) continue;
        const before = nodes.get(node.machine);
        nodes.set(node.machine, node);
        if (!watched.has(node.machine)) continue;
        if (before?.leaseRenewed !== node.leaseRenewed) renewed.add(node.machine);
        if (renewed.has(node.machine) || before?.ready !== node.ready || before.bootID !== node.bootID) note(node.machine);
      }
    };
    const onRecord = (bucket: string, key: string): void => {
      const record = bucket === "seen" ? [powerRecord, fenceRecord].find(({ isKey }) => isKey(key)) : undefined;
      if (record) note(record.machineOf(key));
    };
    return watchAll([() => options.cluster.watch(onNodes), () => picture.onChange(onRecord)], wake);
  };

  return {
    name: "proofs",
    task: "check that machines which read Off are off",
    runsOn: "leader",
    isDerived: true,
    everyMs,
    gatherMs: 1000,
    problems: findFalseProofs(runtime, ports.inventory),
    watch,
    lead() {
      isScanned = false;
      return () => undefined;
    },
    async reconcile({ each, signal }: Round): Promise<number> {
      const records = await bucketCopy(picture, "seen");
      if (!isScanned) for (const { name } of ports.inventory.machines()) due.add(name);
      isScanned = true;
      const machines = [...due].filter((machine) => {
        const seen = powerRecord.in(records, machine);
        if (ports.inventory.has(machine) && (readsOff(seen) || seen?.disproved || fenceRecord.in(records, machine)))
          return watched.add(machine);
        for (const known of [due, watched, renewed, oldBoots]) known.delete(machine);
        falseOffs.forget(machine);
        return false;
      });
      await each(machines, 8, async (machine) => {
        const fence = fenceRecord.in(records, machine);
        const node = nodes.get(machine);
        const isFenceOpen = fence !== undefined && ((await checkFence(machine, fence, node).catch(ignoreDeviceFailure)) ?? true);
        const isBmcOpen = await checkBmc(machine, powerRecord.in(records, machine), node, signal).catch(ignoreDeviceFailure);
        if (!isFenceOpen && !isBmcOpen && nodes.get(machine) === node) due.delete(machine);
      });
      return due.size > 0 ? everyMs : resyncMs;
    },
  };
}
