import type { NodeView } from "#adapters/cluster/port.ts";
import { causeText, type Diagnosis, nextText } from "#adapters/operator/port.ts";
import { bucketCopy, createPause, type RuntimeContext } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { nodesSeen } from "../../../shared/fleet/nodes-seen.ts";
import { readFacts } from "../../../shared/fleet/read-facts.ts";
import { type MachineFacts, statusOf, symptomsOf } from "../../../shared/fleet/status.ts";
import type { Diagnoses } from "../../../shared/ports/diagnoses.ts";
import { healthRecord } from "../../../shared/records/diagnosis.ts";
import { diagnose } from "../../../shared/rules/diagnosis/diagnosis.ts";
import { lackOfGpus } from "../../../shared/rules/diagnosis/facts.ts";
import { withService } from "../../../shared/rules/diagnosis/history.ts";
import { examineOs } from "./examine.ts";

export interface DiagnosisSources {
  readonly runtime: Pick<RuntimeContext, "clock" | "picture" | "site" | "specs">;
  readonly ports: Omit<Ports, "capacity" | "diagnoses" | "evictions" | "manualFences">;
}

/** A machine that has a diagnosis. */
export interface Diagnosed {
  readonly facts: MachineFacts;
  readonly diagnosis: Diagnosis;
}

/**
 * Returns the machines that have a diagnosis, by name, from the fleet picture. With `only`, just that machine is diagnosed, and `node`, if
 * given, replaces its last observed Node.
 */
export async function readDiagnosed(sources: DiagnosisSources, only?: string, node?: NodeView): Promise<ReadonlyMap<string, Diagnosed>> {
  const { cluster, inventory } = sources.ports;
  const seen = await bucketCopy(sources.runtime.picture, "seen");
  const records = only === undefined ? healthRecord.allIn(seen) : [healthRecord.in(seen, only)];
  const troubled = records.flatMap((record) => (record?.trouble && inventory.has(record.machine) ? record.machine : []));
  const diagnosed = new Map<string, Diagnosed>();
  if (troubled.length === 0) return diagnosed;
  const factsOf = await readFacts(sources, { nodes: node && only !== undefined ? new Map([[only, node]]) : nodesSeen(cluster) });
  const pause = createPause(sources.runtime.clock);
  for (const machine of troubled) {
    await pause();
    const facts = factsOf(inventory.machine(machine));
    const { diagnosis } = statusOf(facts);
    if (diagnosis) diagnosed.set(machine, { facts, diagnosis });
  }
  return diagnosed;
}

/** Gives runs and watchers the diagnoses that the status of each machine shows. */
export function createDiagnoses(sources: DiagnosisSources): Diagnoses {
  const { ports } = sources;
  return {
    of: async (machine, node) => (await readDiagnosed(sources, machine, node)).get(machine)?.diagnosis,
    all: async () => new Map([...(await readDiagnosed(sources))].map(([machine, { diagnosis }]) => [machine, diagnosis])),
    async examine(name, signal) {
      if (ports.cluster.absent) return undefined;
      const machine = ports.inventory.machine(name);
      const node = await ports.cluster.node(name, signal);
      const facts = (await readFacts(sources, { nodes: new Map(node && [[name, node]]) }))(machine);
      // A machine that is meant to be off has no diagnosis. Sleeping machines are the exception, because a machine stays marked as asleep
      // until its wake has been verified.
      if (facts.entry.want === "off" && !facts.entry.asleep) return undefined;
      const symptoms = { ...symptomsOf(facts), barred: undefined };
      const { os } = await examineOs(machine, ports, facts.now, signal);
      const draGpus = lackOfGpus(symptoms) ? await ports.cluster.draGpus(name, signal) : 0;
      const known = { ...facts.health, machine: name, os, draGpus };
      const record = withService(symptoms, known, { isUnasked: false, twin: facts.health?.trouble?.twin });
      return diagnose({ ...symptoms, record: { ...record, os } });
    },
  };
}

/**
 * Returns the machine's diagnosis as text for the failure reason of a run. The text suggests no Lightsout command as the next step, because
 * that would be out of date once the run has ended.
 */
export async function explainOutage(diagnoses: Diagnoses, machine: string, signal: AbortSignal): Promise<string | undefined> {
  const diagnosis = await diagnoses.examine(machine, signal);
  // "Not responding" is not a cause, and the failure reason is still shown after the machine is back.
  if (!diagnosis || diagnosis.code === "silent") return undefined;
  const { next, remedy } = diagnosis;
  return `Diagnosis: ${causeText(diagnosis)}${remedy?.level === "hands" ? `. ${nextText(next)}` : ""}`;
}
