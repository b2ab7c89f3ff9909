import type { Cluster, NodeView } from "#adapters/cluster/port.ts";
import type { StorageDevice, StorageKind } from "#adapters/storage/port.ts";
import { bucketCopy, type Clock, isSameJson, type Round, type RuntimeContext, type SiteController, type Stop, shareOf } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { watchNodeChanges } from "../../../shared/fleet/node-changes.ts";
import { nodesSeen } from "../../../shared/fleet/nodes-seen.ts";
import { baselineRecord, createBaselineRecords } from "../../../shared/records/baseline.ts";
import type { Baseline } from "../../../shared/rules/baseline/baseline.ts";
import { compare } from "../../rules/baseline/compare.ts";
import { findBaselineProblems } from "./problems.ts";
import { type ReadStorage, readProvided } from "./read.ts";

/** How often every machine is compared. */
const periodMs = 5 * 60_000;
/** A large fleet is compared in batches, so that a machine that has just returned does not wait for all others. */
const batch = { size: 200, atOnce: 16, pauseMs: 2000 };
/** Shorter than the time needed to confirm a loss, so that a single stale list of storage devices cannot confirm a loss. */
const storageMaxAgeMs = 2 * 60_000;

/** Learns baselines and compares machines with them: after every boot and uncordon, whatever caused it, and every five minutes. */
export function baselineController(runtime: RuntimeContext, ports: Ports, cluster: Pick<Cluster, "watch">): SiteController {
  const { clock, picture, store } = runtime;
  const records = createBaselineRecords(store);
  const readStorage = sharedStorage(ports, clock);
  const lastSeen = new Map<string, NodeView>();
  /** The machines to compare: first those whose Node has changed, then the rest of the periodic pass. */
  const changed = new Set<string>();
  const remaining = new Set<string>();
  /** The machines whose records may show a problem. */
  const suspects = new Set<string>();
  let nextPassAt: number | undefined;

  const check = async (machine: string, node: NodeView, signal: AbortSignal): Promise<void> => {
    const known = await baselineRecord.inPicture(picture, machine);
    const reading = await readProvided(known ?? (await records.of(machine)), node, ports, signal, readStorage);
    const now = clock.now();
    const update = (baseline: Baseline): Baseline => {
      // A reading may be older than an acceptance, and would bring the removed items back.
      const isJustAccepted = Math.abs(now - (baseline.acceptedAt ?? 0)) < periodMs;
      return compare(baseline, reading, { now, learns: !node.unschedulable && !isJustAccepted });
    };
    if (!known || !isSameJson(known, update(known))) await records.change(machine, update);
  };

  const beginPass = async ({ each }: Round, mayRemove: boolean): Promise<void> => {
    const removed: string[] = [];
    for (const { machine } of baselineRecord.allIn(await bucketCopy(picture, "seen"))) {
      suspects.add(machine);
      if (mayRemove && !ports.inventory.has(machine)) removed.push(machine);
    }
    for (const { name } of ports.inventory.machines()) if (!changed.has(name)) remaining.add(name);
    nextPassAt = clock.mono() + periodMs;
    await each(removed, batch.atOnce, records.remove);
  };

  const untilNextPassMs = (): number => Math.max(0, (nextPassAt ?? clock.mono()) - clock.mono());

  return {
    name: "baseline",
    task: "compare machines with their baselines",
    runsOn: "share",
    source: "baseline",
    everyMs: periodMs,
    gatherMs: batch.pauseMs,
    async watch({ wake }): Promise<Stop> {
      const stopNodes = await watchNodeChanges(cluster, (seen) => {
        for (const node of seen.changed) {
          if (node.machine === undefined || isAlike(node, lastSeen.get(node.machine))) continue;
          lastSeen.set(node.machine, node);
          if (node.ready !== "true") continue;
          changed.add(node.machine);
          wake();
        }
      });
      const stopRecords = picture.onChange(
        (bucket, key) => bucket === "seen" && baselineRecord.isKey(key) && suspects.add(baselineRecord.machineOf(key)),
      );
      return async () => {
        stopRecords();
        await stopNodes();
      };
    },
    async reconcile(round): Promise<number> {
      const nodes = ports.cluster.index?.()?.byMachine ?? nodesSeen(ports.cluster);
      if (!nodes) return periodMs / 5;
      const share = await shareOf(runtime.worker(), store);
      if (untilNextPassMs() === 0) await beginPass(round, share.isAgreed);
      const due = new Set([...take(changed), ...take(remaining)]);
      await round.each([...due], batch.atOnce, async (machine) => {
        const node = nodes.get(machine);
        if (node?.ready !== "true" || !ports.inventory.has(machine) || !share.isMine(machine)) return;
        // If the check throws, the machine stays in the queue, so the controller keeps failing until its failure is reported.
        remaining.add(machine);
        await check(machine, node, round.signal);
        remaining.delete(machine);
      });
      return changed.size + remaining.size > 0 ? batch.pauseMs : untilNextPassMs();
    },
    problems: async () => (nextPassAt === undefined ? undefined : await findBaselineProblems(suspects, runtime, ports)),
  };
}

function take(queue: Set<string>): string[] {
  const taken = [...queue.values().take(batch.size)];
  for (const machine of taken) queue.delete(machine);
  return taken;
}

/** Whether the relevant fields of a Node are unchanged. Its other fields say nothing about what the machine provides. */
const isAlike = (node: NodeView, before: NodeView | undefined): boolean =>
  node.bootID === before?.bootID &&
  node.ready === before.ready &&
  node.unschedulable === before.unschedulable &&
  node.gpus.allocatable === before.gpus.allocatable &&
  (node.resources === before.resources || isSameJson(node.resources, before.resources));

/** Lists each kind of storage once for all machines. */
function sharedStorage({ storage }: Ports, clock: Clock): ReadStorage {
  type ByNode = ReadonlyMap<string, StorageDevice[]> | undefined;
  const lists = new Map<StorageKind, { readonly at: number; readonly byNode: Promise<ByNode> }>();
  const list = async (kind: StorageKind, signal: AbortSignal): Promise<ByNode> => {
    const devices = await storage.devices(kind, undefined, signal);
    return devices && Map.groupBy(devices, ({ node }) => node);
  };
  return async (kind, node, signal) => {
    const last = lists.get(kind);
    if (!last || clock.mono() - last.at >= storageMaxAgeMs) lists.set(kind, { at: clock.mono(), byNode: list(kind, signal) });
    const byNode = await lists.get(kind)?.byNode;
    return byNode && (byNode.get(node) ?? []);
  };
}
