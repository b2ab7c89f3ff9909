import type { Cluster, NodeView } from "#adapters/cluster/port.ts";
import { causeText, type Diagnosis } from "#adapters/operator/port.ts";
import {
  bucketCopy,
  type Claim,
  type Controller,
  type EventDefinition,
  encodeToken,
  gpusRecord,
  type LedgerEntry,
  type MachineGpus,
  minuteMs,
  type Round,
  type RunSummary,
  type RuntimeContext,
  repairDue,
  repairRequested,
  resyncMs,
  storeChanges,
  withRest,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { nodeChanges } from "../../shared/fleet/node-changes.ts";
import { isOnTrial, trialRecord } from "../../shared/fleet/trials.ts";
import { rebootRequestRecord } from "../../shared/ports/gpu-repairs.ts";
import { repairRecord } from "../../shared/records/repair.ts";
import { repairsGpus } from "../../shared/rules/gpus/gpu-repair.ts";
import { seriousFaults } from "../../shared/rules/gpus/gpu-storms.ts";
import { isClusterOnly } from "../../shared/rules/precedence.ts";
import { attemptsFor, decideRepair, type RepairRecord, repairsSick } from "../../shared/rules/repair.ts";
import { gpuNeedOf, trackRequest } from "./gpu-needs.ts";
import { type DueRepair, publishIfDue } from "./need.ts";
import { keepSickStorms } from "./storms.ts";

type Watching = Pick<Ports, "inventory" | "cluster" | "talos" | "diagnoses" | "gpus" | "gpuRepairs" | "policy">;

/** The functions from which the repair of an unhealthy machine takes over, unless they have begun to restart the machine. */
const yielding = ["node-lost", "gpu-repair", "reboot-request"];

/**
 * Starts the repairs that machines need, one at a time for each machine: for a lasting diagnosis, for a serious GPU fault, for a label that
 * is missing or left over, and for a reboot request from NVSentinel. The controller decides from the fleet picture and not from events, so
 * a repair that another run has interrupted begins again. Nothing is started unless `repair`, `gpuFaults` or `nvsentinel` is configured.
 */
export function repairController(
  runtime: RuntimeContext,
  ports: Watching,
  observed: Pick<Cluster, "watch">,
  everyMs = 5000,
): Controller | undefined {
  if (!repairsGpus(ports) && !repairsSick(ports)) return undefined;
  return withRest(
    { clock: runtime.clock, inputs: [...storeChanges(runtime), nodeChanges(observed)], settles: true },
    { name: "repair", task: "start repairs", runsOn: "leader", isCritical: true, everyMs, reconcile: createRound(runtime, ports) },
  );
}

function createRound(runtime: RuntimeContext, ports: Watching) {
  const { clock, picture } = runtime;
  const clusterOnly = runtime.specs.filter(isClusterOnly).map(({ id }) => id);
  const watchesGpus = repairsGpus(ports);
  const watchesSick = repairsSick(ports);
  /** An unchanged need is checked only once a minute, because the check reads the store and the cluster. */
  const judged = new Map<string, { readonly about: string; readonly at: number }>();
  let mayHoldStorms = watchesSick;
  return async ({ each, signal }: Round): Promise<number | undefined> => {
    const { nodes = [], reachable } = ports.cluster.seen() ?? {};
    if (!reachable) return undefined;
    const [seen, ledger, claims, runs, diagnoses] = await Promise.all([
      bucketCopy(picture, "seen"),
      picture.records<LedgerEntry>("ledger"),
      picture.records<Claim>("claims"),
      picture.records<RunSummary>("runs"),
      watchesSick ? ports.diagnoses.all() : new Map<string, Diagnosis>(),
    ]);
    if (mayHoldStorms || diagnoses.size > 1) mayHoldStorms = (await keepSickStorms(diagnoses, runtime, ports)).length > 0;
    /** A repair that queued behind another run would start from stale facts. */
    const isBusy = (holder: Claim | undefined) =>
      holder && !clusterOnly.includes(holder.function) && runs.get(holder.run)?.value.guard !== "quiet";

    const look = async ([machine, node]: readonly [string, NodeView | undefined]) => {
      const key = encodeToken(machine);
      const entry = ledger.get(key)?.value;
      const record = gpusRecord.in(seen, machine);
      const stored = rebootRequestRecord.in(seen, machine);
      // A reboot request is recorded even if the machine is unresponsive, so that the machine's recovery fulfils the request.
      const known = { entry, record, request: node && (await trackRequest(machine, node, stored, clock.now(), ports)) };
      const diagnosis = diagnoses.get(machine);
      const tried = diagnosis && repairRecord.in(seen, machine);
      const holder = claims.get(key)?.value;
      const trial = trialRecord.in(seen, machine);
      const mayRepair = diagnosis && !isOnTrial(trial, clock.now()) && (!isBusy(holder) || yielding.includes(holder?.function ?? ""));
      const ofSickness = mayRepair ? sickNeedOf(machine, diagnosis, { tried, gpus: record }, ports) : undefined;
      const ofGpus = node && node.ready !== "unknown" && !isBusy(holder) ? gpuNeedOf(machine, node, known, ports) : undefined;
      if (!(ofSickness ?? ofGpus) || entry?.want === "off" || entry?.quarantine) return void judged.delete(machine);
      const about = [ofSickness?.since, ofGpus?.event.type, ofGpus?.since].join();
      const before = judged.get(machine);
      if (before?.about === about && clock.mono() - before.at < minuteMs) return;
      // The repair of an unhealthy machine comes first, because its GPUs cannot be verified until it is in service.
      if (!(ofSickness && (await publishIfDue(ofSickness, runtime, ports))) && ofGpus) {
        // The fleet picture may still show the labels from before the last run, so read the Node again.
        const live = await ports.cluster.node(machine, signal);
        const confirmed = live && gpuNeedOf(machine, live, known, ports);
        if (confirmed && !(await publishIfDue(confirmed, runtime, ports)) && confirmed.otherwise)
          await publishIfDue(confirmed.otherwise, runtime, ports);
      }
      judged.set(machine, { about, at: clock.mono() });
    };

    const machines = new Map<string, NodeView | undefined>([...diagnoses.keys()].map((machine) => [machine, undefined]));
    for (const node of watchesGpus ? nodes : []) if (node.machine !== undefined && node.bootID !== "") machines.set(node.machine, node);
    await each([...machines], 16, look);
    return judged.size > 0 || diagnoses.size > 0 || mayHoldStorms ? undefined : resyncMs;
  };
}

function sickNeedOf(
  name: string,
  diagnosis: Diagnosis,
  { gpus, tried }: { readonly tried: RepairRecord | undefined; readonly gpus: MachineGpus | undefined },
  { inventory, talos }: Watching,
): DueRepair | undefined {
  const machine = inventory.machine(name);
  // GPUs that are missing because of a fault are left to the GPU repair, which `gpuFaults` configures.
  const isOfGpus = diagnosis.code === "gpus-missing" && machine.gpuFaults !== undefined && seriousFaults(gpus).length > 0;
  if (!diagnosis.lasting || isOfGpus || machine.carriesLightsout) return undefined;
  if (decideRepair({ machine, hasTalos: !talos.absent, diagnosis, attempts: attemptsFor(tried, diagnosis.cause) }).is !== "try")
    return undefined;
  return {
    event: repairDue as EventDefinition,
    order: repairRequested as EventDefinition,
    data: { machine: name, reason: causeText(diagnosis) },
    source: "repair",
    since: Date.parse(diagnosis.causeSince),
  };
}
