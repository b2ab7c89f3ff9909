import { hasEvictionCordon, isShuttingDown, type NodeView } from "#adapters/cluster/port.ts";
import {
  type BaseContext,
  cached,
  createStorms,
  ignoreDeviceFailure,
  isBuiltinThat,
  isRecovery,
  minuteMs,
  personText,
  timeoutOn,
} from "#events";
import { answerToLastRepair } from "../../../gpus/probes/last-repair.ts";
import type { Ports } from "../../../shared/define/define.ts";
import { lostPodsMs, noteDisplaced, readLostPods } from "../../../shared/fleet/displaced.ts";
import { lastRenewal, leaseTimers } from "../../../shared/fleet/leases.ts";
import { leftAlone, trustNow } from "../../../shared/fleet/restrictions.ts";
import { isOnTrial } from "../../../shared/fleet/trials.ts";
import type { Evictions } from "../../../shared/ports/evictions.ts";
import { isDownInBlackout } from "../../../shared/records/blackout.ts";
import { heldByNode, holdText } from "../../../shared/rules/holds.ts";
import { maintenanceMarks } from "../../../shared/rules/maintenance.ts";
import { fleet, nextStorms, type StormLimits } from "../../../shared/rules/storms.ts";
import { hasReachedLimit, maxPerDay } from "../../rules/eviction/limits.ts";
import { reasonsOf } from "../../rules/fates.ts";
import { findCrowded } from "../crowded.ts";
import { type FateSources, readAround, readFates } from "./fates.ts";
import { evictionRecord } from "./records.ts";

interface EvictionSources {
  readonly runtime: BaseContext;
  readonly ports: Pick<Ports, "cluster" | "history" | "inventory" | "restrictions"> & FateSources["ports"];
  readonly stopFile: () => string | undefined;
  readonly storm: StormLimits;
}

type Rule = (machine: string, node: NodeView) => Promise<string | undefined> | string | undefined;

const permissionsEveryMs = 5 * minuteMs;

export function createEvictions({ ports, runtime, stopFile, storm }: EvictionSources): Evictions {
  const { claims, clock, ledger, settings, site, store } = runtime;
  const { cluster, history, inventory, restrictions } = ports;
  const recoveries = runtime.specs.filter(({ on }) => isBuiltinThat(isRecovery, on)).map(({ id }) => id);
  const pastOf = async (machine: string) => (await evictionRecord.get(store, machine))?.evictions ?? [];
  const crowded = cached(clock, () =>
    findCrowded(cluster.seen()?.nodes ?? [], history.evidence.late, { runtime, inventory, limits: storm }),
  );

  const byHolds: Rule = async (machine, node) => {
    const stop = stopFile();
    if (stop !== undefined) return `the STOP file ${stop} exists`;
    const [freeze, hold] = await Promise.all([settings.freeze(), settings.holdOn(inventory.machine(machine), clock.now())]);
    if (freeze) return `frozen by ${personText(freeze.by)}: ${freeze.reason}`;
    return hold ? holdText(hold) : heldByNode(node, clock.now());
  };

  /**
   * An operator's instructions to leave the Node as it is: the STOP file, a freeze, a hold or a maintenance mark. They block both an
   * eviction and the removal of its cordon.
   */
  const byPeople: Rule = async (machine, node) => (await byHolds(machine, node)) ?? maintenanceMarks(node, site)[0]?.text;

  /**
   * Uses the configured trust, whether or not the machine has passed a drill. A drill proves that the power can be controlled, which an
   * eviction does not need.
   */
  const whyUntrusted = async (machine: string, isApproved: boolean): Promise<string | undefined> => {
    const { set } = await trustNow(machine, settings, inventory);
    if (set === "observe" || (set === "ask" && !isApproved)) return `its trust is ${set}`;
    return inventory.machine(machine).pet ? "it is declared a pet" : undefined;
  };
  const byTrust: Rule = (machine) => whyUntrusted(machine, false);

  const asExpected: Rule = async (machine, node) => {
    // Prefer the Node that was saved with the lease, because Kubernetes overwrites the shutdown announcement when it marks the Node
    // Unknown.
    if (isShuttingDown(leaseTimers(runtime).leases.get(machine)?.node ?? node)) return "it has announced a shutdown";
    const [entry, holder, trial] = await Promise.all([ledger.of(machine), claims.holder(machine), restrictions.trials.of(machine)]);
    if (holder && !recoveries.includes(holder.function)) return `${holder.function} is working on it`;
    return isOnTrial(trial, clock.now()) ? "a configuration is on trial" : leftAlone({ entry, hold: undefined, annotated: undefined });
  };

  /** Enforces the daily limit. The eviction that is in progress does not count towards the limit. */
  const byLimit: Rule = async (machine, { leaseRenewed }) => {
    const earlier = (await pastOf(machine)).filter(({ lease }) => lease !== leaseRenewed);
    return hasReachedLimit(earlier, clock.now()) ? `its pods were already evicted ${maxPerDay} times in 24 hours` : undefined;
  };

  const inMassFailure: Rule = async (machine) => {
    if (await isDownInBlackout(store, machine, clock.now())) return "the site has had a power failure";
    const groups = [fleet, ...inventory.machine(machine).domains];
    const storms = nextStorms(await createStorms(store).all(), [], clock.now(), storm.cooldownMs);
    const isAmongMany = storms.some(({ group }) => groups.includes(group)) || (await crowded())(machine);
    return isAmongMany ? "too many machines stopped responding at once" : undefined;
  };

  let missing: readonly string[] = [];
  return {
    async obstacle(machine, node) {
      if (inventory.machine(machine).evictAfter === undefined) return "it has no evictAfter";
      if (!node) return "it has no Node";
      for (const rule of [byTrust, byPeople, asExpected, byLimit, inMassFailure]) {
        const why = await rule(machine, node);
        if (why !== undefined) return why;
      }
      return undefined;
    },
    async obstacleForCrashed(machine, node) {
      const answer = await answerToLastRepair(store, machine);
      if (answer === "stopped") return "its repair was cancelled or declined";
      return (await byHolds(machine, node)) ?? (await whyUntrusted(machine, answer === "approved"));
    },
    async whyPodsStay(machine, pods) {
      const sources = { ports, runtime, stopFile, storm };
      const around = await readAround(machine, sources);
      return reasonsOf(await readFates(machine, { pods, around, evictsEarly: true, canFence: true }, sources));
    },
    async note(machine, lease, workloads = []) {
      const at = clock.now();
      const failedAt = lastRenewal(runtime, machine)?.at ?? at;
      await evictionRecord.change(store, machine, ({ evictions } = { machine, evictions: [] }) =>
        evictions.some((one) => one.lease === lease)
          ? undefined
          : { machine, evictions: [...evictions, { at, lease, failedAt, workloads }].slice(-maxPerDay) },
      );
      const facts = inventory.machine(machine);
      const { replicas } = await readLostPods(machine, cluster, timeoutOn(clock, lostPodsMs));
      await noteDisplaced(store, { machine, node: { name: facts.node, leaseRenewed: lease }, replicas, since: failedAt }, at);
    },
    async whyCordonStays(machine, node) {
      if (!node || !hasEvictionCordon(node, site)) return "it has no cordon of an early eviction";
      // A Node stays Ready for a while after its machine has failed.
      const isBack = node.ready === "true" && node.leaseRenewed !== (await pastOf(machine)).at(-1)?.lease;
      return isBack ? await byPeople(machine, node) : "it has not returned";
    },
    missingPermissions: cached(
      clock,
      async () => {
        missing = (await cluster.missingForOwners().catch(ignoreDeviceFailure)) ?? missing;
        return missing;
      },
      permissionsEveryMs,
    ),
  };
}
