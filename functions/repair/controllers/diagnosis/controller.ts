import type { Cluster, NodeView, Picture } from "#adapters/cluster/port.ts";
import {
  bucketCopy,
  type Controller,
  type ControllerContext,
  createSettling,
  defineTimers,
  type Input,
  mapInSlices,
  type Release,
  type Round,
  type RuntimeContext,
  storeChanges,
  watchAll,
} from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { waitsForPerson } from "../../../shared/fleet/fleet.ts";
import { nodeChanges, watchNodeChanges } from "../../../shared/fleet/node-changes.ts";
import { nodesSeen } from "../../../shared/fleet/nodes-seen.ts";
import { readFacts } from "../../../shared/fleet/read-facts.ts";
import { type MachineFacts, shouldServe, symptomsOf } from "../../../shared/fleet/status.ts";
import { healthRecord } from "../../../shared/records/diagnosis.ts";
import { isDown } from "../../../shared/rules/diagnosis/facts.ts";
import { whileAsleep, withBoot, withoutTrouble, withService, withSilence } from "../../../shared/rules/diagnosis/history.ts";
import { createExaminations, type ExaminationOptions } from "./examinations.ts";
import { createNotes, isAttended, twinFinder } from "./notes.ts";

/** The pause between two checks of the fleet: after a Node has changed, while a machine is not serving, and otherwise. */
const paceMs = { changed: 5000, troubled: 15_000, quiet: 120_000 };
/** If two checks of the fleet are further apart than this, outages may have been missed. */
const breakMs = 5 * 60_000;
/** How many records are written at the same time. */
const atOnce = 16;

interface Options extends Partial<Pick<ExaminationOptions, "withLowPriority">> {
  /** The source of Node changes. Default: the controller starts its own watch on the cluster. */
  readonly cluster?: Pick<Cluster, "watch">;
  readonly slowerBy?: number;
}

/** The period in which the machines were watched without a break, on the wall clock. */
const watchTimers = defineTimers(() => ({ since: 0, until: Number.NEGATIVE_INFINITY }));

/**
 * Records when machines stop serving, restart or lose GPUs, and queries Talos and the BMC of each machine that is not serving. Diagnoses
 * are derived from these health records. Only the leader runs this controller, and it finds its work in the fleet picture. In a simulation,
 * `slowerBy` multiplies the short pauses between checks.
 */
export function diagnosisController(
  runtime: RuntimeContext,
  ports: Ports,
  { cluster = ports.cluster, slowerBy = 1, withLowPriority = (work) => work() }: Options = {},
): Controller {
  const { clock, picture } = runtime;
  const notes = createNotes(runtime);
  let examinations: ReturnType<typeof createExaminations> | undefined;
  /** The machines that were serving or Ready at the last check. A new outage is counted only for these machines. */
  const served = new Set<string>();
  const looks = new Map<string, NodeView>();
  const settling = createSettling(clock);

  const note = async (facts: MachineFacts, twin: string | undefined) => {
    const { machine, node, now, run } = facts;
    const hasServed = served.delete(machine.name);
    if (facts.entry.asleep) return await notes.change(facts, (record) => whileAsleep(record, facts.repairs));
    if (!shouldServe(facts)) return await notes.change(facts, withoutTrouble);
    const symptoms = symptomsOf(facts);
    const bootId = node?.bootID;
    const isNewBoot = bootId && !notes.of(facts).boots?.ids.includes(bootId);
    const isUnaskedBoot = isNewBoot ? await notes.isUnasked(facts, bootId) : false;
    const isRunning = run !== undefined && run.guard === undefined && !waitsForPerson(run);
    // Every unresponsive machine gets a recovery run, which at first only waits. So a run explains the outage only once it has acted.
    const isAtWork = isRunning && hasServed && isDown(symptoms) && (await notes.hasActed(run));
    const isUnasked = hasServed && facts.cluster === "answers" && !isAttended(facts) && !isAtWork;
    const watched = watchTimers(runtime);
    await notes.change(facts, (before) => {
      const record = isNewBoot ? withBoot(before, bootId, now, isUnaskedBoot) : before;
      return withSilence(withService(symptoms, record, { isUnasked, twin, watchedMs: watched.until - watched.since }), symptoms);
    });
    if (symptoms.seen.node === "ready" || !isDown(symptoms)) served.add(machine.name);
  };

  /** Updates the health records of all machines. Returns whether any machine is not serving. */
  const look = async ({ each, fail }: Round): Promise<boolean> => {
    const nodes = nodesSeen(ports.cluster);
    if (!nodes && !ports.cluster.absent) {
      served.clear();
      return false;
    }
    const watched = watchTimers(runtime);
    if (clock.now() - watched.until > breakMs) watched.since = clock.now();
    watched.until = clock.now();
    if (settling.currentForMs() > 0) {
      examinations?.repeat();
      return false;
    }
    const factsOf = await readFacts({ runtime, ports }, { nodes });
    const twinOf = twinFinder(ports.cluster.seen()?.nodes ?? []);
    const machines = ports.inventory.machines();
    await each(machines, atOnce, async (machine) => {
      const facts = factsOf(machine);
      await note(facts, twinOf(facts)).catch((error: unknown) => {
        settling.noteChange();
        fail(error);
      });
    });
    const records = healthRecord.allIn(await bucketCopy(picture, "seen"));
    for (const { machine } of records) if (!ports.inventory.has(machine)) await notes.remove(machine);
    // Derive the facts again, so that the examinations see the records that were just written.
    if (nodes) await examinations?.begin((await mapInSlices(clock, machines, factsOf)).filter(shouldServe));
    // A `Trouble` keeps changing for hours just because time passes, so the controller must not rest while there is one.
    if (records.some(({ trouble }) => trouble)) settling.noteChange();
    settling.noteResult();
    return records.some(({ trouble }) => trouble?.downSince !== undefined);
  };

  let count: number | undefined;
  const saw = ({ changed, nodes, reachable }: Picture, lookSoon: () => void) => {
    const now = reachable ? nodes.length : undefined;
    if (now !== count) {
      looks.clear();
      lookSoon();
    }
    count = now;
    for (const node of changed) {
      if (!isAlike(node, looks.get(node.name))) lookSoon();
      looks.set(node.name, node);
    }
  };
  return {
    name: "diagnosis",
    task: "record the health of machines",
    runsOn: "leader",
    isCritical: true,
    everyMs: paceMs.quiet,
    retryMs: slowerBy * paceMs.troubled,
    minPauseMs: () => slowerBy * paceMs.changed,
    watch({ signal, track, wake }: ControllerContext): Promise<Release> {
      const onAnswers = (): void => {
        settling.noteChange();
        wake();
      };
      examinations = createExaminations({ runtime, ports, notes, withLowPriority, onAnswers, track, signal });
      const urgent: Input = () => watchNodeChanges(cluster, (seen) => saw(seen, wake));
      return watchAll([urgent, nodeChanges(cluster), ...storeChanges(runtime)], settling.noteChange);
    },
    lead() {
      settling.noteChange();
      return () => served.clear();
    },
    reconcile: async (round) => ((await look(round)) ? Math.min(paceMs.quiet, slowerBy * paceMs.troubled) : paceMs.quiet),
  };
}

/** Whether the fields that need an immediate check are unchanged. Other changes of a Node can wait for the next regular check. */
const isAlike = (node: NodeView, before: NodeView | undefined): boolean =>
  node.ready === before?.ready &&
  node.bootID === before.bootID &&
  node.gpus.allocatable === before.gpus.allocatable &&
  node.taints.length === before.taints.length &&
  node.conditions?.length === before.conditions?.length &&
  node.addresses[0] === before.addresses[0];
