import type { Diagnosis } from "#adapters/operator/port.ts";
import { healthKey, isHealthKey, type RuntimeContext } from "#events";
import type { Ports } from "../define.ts";
import { readFacts } from "../fleet/read-facts.ts";
import { statusOf } from "../fleet/status.ts";
import { nodesSeen } from "../operator/fleet-view.ts";
import type { HealthRecord } from "../rules/diagnosis-facts.ts";
import type { Diagnoses } from "./port.ts";

export interface DiagnosisSources {
  readonly runtime: Pick<RuntimeContext, "clock" | "picture" | "site" | "specs">;
  readonly ports: Omit<Ports, "capacity" | "diagnoses">;
}

/** Gives runs and watchers the diagnoses that the status of each machine shows. */
export function createDiagnoses(sources: DiagnosisSources): Diagnoses {
  const { ports, runtime } = sources;
  const diagnosesOf = async (records: readonly (HealthRecord | undefined)[]) => {
    const found = new Map<string, Diagnosis>();
    const troubled = records.flatMap((record) => (record?.trouble && ports.inventory.has(record.machine) ? record.machine : []));
    if (troubled.length === 0) return found;
    const factsOf = await readFacts(sources, { nodes: nodesSeen(ports.cluster) });
    for (const machine of troubled) {
      const { diagnosis } = statusOf(factsOf(ports.inventory.machine(machine)));
      if (diagnosis) found.set(machine, diagnosis);
    }
    return found;
  };
  const seen = () => runtime.picture.records<HealthRecord>("seen");
  return {
    of: async (machine) => (await diagnosesOf([(await seen()).get(healthKey(machine))?.value])).get(machine),
    all: async () => diagnosesOf([...(await seen()).values()].filter(({ key }) => isHealthKey(key)).map(({ value }) => value)),
  };
}
