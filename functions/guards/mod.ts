import { hypervisorsIn } from "#adapters/inventory/port.ts";
import { type Clock, cached, createStorms, DeviceError, type GuardSources, powerRecord, silentHostOf } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { readBoots } from "../shared/fleet/boots.ts";
import { drillLapsed } from "../shared/fleet/drills.ts";
import { createRestartedWithin } from "../shared/probes/restarted.ts";
import { sizesOfSuspects } from "../shared/probes/workload-sizes.ts";
import { apiOutageRecord, lastNodeRecord } from "../shared/records/control-plane.ts";
import { repairsGpus } from "../shared/rules/gpus/gpu-repair.ts";
import { withLateAsUnknown } from "../shared/rules/recovery/evidence.ts";
import { attemptsFor, repairsSick } from "../shared/rules/repair.ts";
import type { StormLimits } from "../shared/rules/storms.ts";
import type { BuiltinGuard } from "../shared/rules/verdict.ts";
import { cannotBeCut, isVm } from "../shared/rules/ways.ts";
import { batteryGuard, obeyingBattery } from "./battery.ts";
import { unlessBlackoutExplains, waitsForColdStart } from "./blackout.ts";
import { budgetGuard } from "./budget.ts";
import { burstGuard } from "./burst.ts";
import { capacityGuard } from "./capacity.ts";
import { duringQuorumLoss } from "./during-quorum-loss.ts";
import { fenceGuard } from "./fence.ts";
import { fencedGuestsGuard } from "./fenced-guests.ts";
import { firmwareGuard } from "./firmware.ts";
import { gpuStormGuard } from "./gpu-storm.ts";
import { freezeGuard, holdGuard, ledgerGuard } from "./holds.ts";
import { hypervisorGuard } from "./hypervisor.ts";
import { hypervisorTurnsGuard } from "./hypervisor-turns.ts";
import { identityGuard } from "./identity.ts";
import { lostGuard } from "./lost.ts";
import { mainsGuard } from "./mains.ts";
import { maintenanceGuard } from "./maintenance.ts";
import { duringManualFence } from "./manual-fence.ts";
import { oldEtcdGuard } from "./old-etcd.ts";
import { againGuard } from "./one-cycle-per-loss.ts";
import { outOfReachGuard } from "./out-of-reach.ts";
import { quietGuard } from "./quiet.ts";
import { quorumGuard } from "./quorum.ts";
import { quorumLossGuard } from "./quorum-loss.ts";
import { sharingIdentity } from "./shared-identity.ts";
import { sickStormGuard } from "./sick-storm.ts";
import { storageGuard } from "./storage.ts";
import { stormGuard } from "./storm.ts";
import { followLosses, repeatGuard } from "./suspect-workload.ts";
import { trustGuard } from "./trust.ts";
import { turnsGuard } from "./turns.ts";
import { wattsGuard } from "./watts.ts";
import { includedQuestions, withHypervisors } from "./with-hypervisors.ts";
import { petGuard, selfProtectionGuard } from "./workloads.ts";

/** After one guard's request to the cluster has timed out, the other guards get the same error for this long, without a request. */
const silenceMs = 5000;

/**
 * Several guards query the cluster, one after the other. When the cluster is down, only the first guard waits for the timeout, so that an
 * operator who forces a hung machine off does not have to wait for each guard.
 */
function waitedForOnce<Answer>(ask: (machine: string) => Promise<Answer>, clock: Clock): (machine: string) => Promise<Answer> {
  let silent: { readonly at: number; readonly error: unknown } | undefined;
  return async (machine) => {
    if (silent && clock.mono() - silent.at < silenceMs) throw silent.error;
    const begun = clock.mono();
    try {
      return await ask(machine);
    } catch (error) {
      // A quick error costs no time, so the next guard may ask again.
      silent = clock.mono() - begun < 1000 ? undefined : { at: clock.mono(), error };
      throw error;
    }
  };
}

/**
 * Throws at once if the machine is a control plane that is recorded as unresponsive during an API outage. A request to the API would fail
 * in the same way, but only after its timeout.
 */
async function failIfApiIsDown(machine: string, { inventory }: Ports, { store }: GuardSources["runtime"]): Promise<void> {
  const outage = inventory.machine(machine).role === "control-plane" ? await apiOutageRecord.get(store) : undefined;
  if (outage?.members[machine]?.is !== "silent") return;
  const about = { target: machine, operation: "read its Node", effect: "none" } as const;
  throw new DeviceError("LO_CLUSTER_UNREACHABLE", about, "the Kubernetes API is not responding, nor is this control plane");
}

/**
 * All guards, in the order in which people see them: if several give the same answer, the run shows the reason of the first. Every guard is
 * asked before every act; the guards that reserve something are asked last.
 */
export function createGuards(
  options: GuardSources & {
    ports: Ports;
    stopFile: () => string | undefined;
    storm: StormLimits;
    /** Whether trust `auto` requires a passed drill. Default false: in the lab everything acts from the start. */
    drills?: boolean;
  },
): BuiltinGuard[] {
  const { runtime, runs, ports } = options;
  const { settings, incidents, reservations, clock } = runtime;
  const now = () => clock.now();
  const askCluster = waitedForOnce((machine: string) => ports.cluster.node(machine), clock);
  const isHypervisor = (machine: string): boolean => ports.inventory.machine(machine).hypervisor !== undefined;
  const hasHypervisors = hypervisorsIn(ports.inventory).length > 0;
  // If the cluster does not respond, each guard uses the last observed state, or makes the run wait.
  const node = async (machine: string) =>
    isHypervisor(machine) ? undefined : await failIfApiIsDown(machine, ports, runtime).then(() => askCluster(machine));
  const incident = (machine: string) => incidents.of(machine);
  const identity = sharingIdentity(ports.power, clock);
  const undrilled = (machine: string) => drillLapsed(machine, settings, ports, identity);
  const sources = { ...runtime, inventory: ports.inventory };
  const { hasQuiet, watts } = ports.policy;
  const guards: BuiltinGuard[] = [
    freezeGuard({ stopFile: options.stopFile, settings }),
    holdGuard({ settings, inventory: ports.inventory, now, node }),
    ledgerGuard((machine) => runtime.ledger.of(machine)),
    // Before `trust`, so that an approval request begins with the warning that the machine may be running.
    outOfReachGuard(ports, node),
    trustGuard({
      settings,
      inventory: ports.inventory,
      lapsed: options.drills ? undrilled : undefined,
    }),
    ...(hasHypervisors || ports.inventory.machines().some(isVm)
      ? [hypervisorGuard(ports, clock, (intent) => includedQuestions(guards, intent))]
      : []),
    selfProtectionGuard(ports.inventory),
    identityGuard({
      inventory: ports.inventory,
      power: ports.power,
      node,
      identity,
      undrilled,
      lastReported: async (machine) => (await powerRecord.get(runtime.store, machine))?.bmc?.identity,
      attested: async (machine) => (await settings.attestation(machine, now())) !== undefined,
    }),
    ...(ports.inventory.machines().some(({ mains }) => mains) ? [mainsGuard(ports)] : []),
    lostGuard(ports, incident, runtime.store, clock),
    // This guard comes after `lost`, because it reuses that guard's reading of the BMC.
    firmwareGuard(ports, runtime),
    fenceGuard(ports, runtime, node),
    ...(hasHypervisors ? [fencedGuestsGuard(ports, runtime)] : []),
    maintenanceGuard(ports, options, node),
    againGuard({
      ledger: runtime.ledger,
      functions: runtime.specs,
      incident,
      async repairs(machine) {
        const record = await ports.repairs.of(machine);
        const diagnosis = record && (await ports.diagnoses.of(machine));
        return diagnosis ? attemptsFor(record, diagnosis.cause) : [];
      },
      runs,
      store: runtime.store,
      inventory: ports.inventory,
      now,
      restartedWithin: createRestartedWithin(ports, async (machine) => (await readBoots(runtime.store, machine)).at(-1)?.at),
    }),
    stormGuard({
      // Use the Nodes that the watch has seen, because listing thousands of them would take seconds.
      nodes: async () => {
        const seen = ports.cluster.seen();
        return seen?.reachable ? withLateAsUnknown(seen.nodes, ports.history.evidence.late) : ports.cluster.nodes();
      },
      storms: () => createStorms(runtime.store).all(),
      sources,
      clock,
      limits: options.storm,
      waitsForColdStart: (intent) => waitsForColdStart(intent, guards, sources),
    }),
    ...(repairsGpus(ports) ? [gpuStormGuard(ports, clock)] : []),
    ...(repairsSick(ports) ? [sickStormGuard(ports, runtime)] : []),
    petGuard({
      inventory: ports.inventory,
      pods: async (machine) => (isHypervisor(machine) ? [] : await ports.cluster.pods(machine)),
      lastPets: async (machine) => (await lastNodeRecord.get(runtime.store, machine))?.pets,
    }),
    repeatGuard({
      incidents: cached(
        clock,
        followLosses(runtime.store, now, (machine) => ports.inventory.has(machine) && isVm(ports.inventory.machine(machine))),
      ),
      sizes: (workloads) => sizesOfSuspects(workloads, ports.cluster),
      replicas: (workloads) => ports.cluster.replicas(workloads),
      now,
    }),
    ...(hasQuiet ? [quietGuard(ports.policy, now)] : []),
    oldEtcdGuard({ inventory: ports.inventory, power: ports.power, ledger: runtime.ledger, reservations, runs, now }),
    // This guard comes before `budget`. It probes unresponsive machines for many seconds, and a run that only waits here must not hold a
    // share of the budget.
    quorumLossGuard(ports, options),
    budgetGuard({ reservations, now, runs, specs: runtime.specs }),
    burstGuard({
      hasSilentHost: async (machine) =>
        isVm(ports.inventory.machine(machine)) && silentHostOf(await powerRecord.get(runtime.store, machine)) !== undefined,
      cannotBeCut: (machine) => cannotBeCut(ports.inventory.machine(machine)),
      incident,
      reservations,
      runs,
      store: runtime.store,
      clock,
      windowMs: options.storm.windowMs,
    }),
    // After `budget`, so that requests over budget are refused at once and do not queue.
    turnsGuard(ports, runtime),
    ...(hasHypervisors ? [hypervisorTurnsGuard(ports, options)] : []),
    capacityGuard({ runtime, ports }),
    storageGuard({
      storage: ports.storage,
      hasOwnLimit: (machine) =>
        (ports.policy.upgrade.pools?.get(ports.inventory.machine(machine).pool)?.maxUnavailable ?? ports.policy.upgrade.maxUnavailable) !==
        undefined,
      node,
      nodes: () => ports.cluster.nodes(),
      reservations,
      runs,
      clock,
    }),
    // Reserves last: a run that waits for a budget must not occupy the only control-plane slot.
    quorumGuard({ ...ports, clock, ledger: runtime.ledger, node, reservations, runs, now }),
    // This guard can follow `quorum`, because it holds back only `power-on`, for which no run takes the control-plane slot.
    ...((watts.limit ?? watts.perRack) === undefined ? [] : [wattsGuard(watts, runtime, ports)]),
  ].map((guard) => duringManualFence(duringQuorumLoss(unlessBlackoutExplains(guard, sources), ports), ports, runtime));
  const adapted = hasHypervisors ? guards.map((guard) => withHypervisors(guard, ports, options)) : guards;
  if (ports.supplies.length === 0) return adapted;
  return [...adapted.map(obeyingBattery), batteryGuard(ports.supplies, ports.inventory, runtime)];
}
