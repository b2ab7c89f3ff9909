import type { Diagnosis } from "#adapters/operator/port.ts";
import { createStorms, type RuntimeContext, type Storm, type Storms } from "#events";
import { fromPicture, readOutage } from "../../recovery/controllers/outage.ts";
import type { Ports } from "../../shared/define/define.ts";
import { nextStorms, stormsIn } from "../../shared/rules/storms.ts";

/** The parts of the runtime that are needed to detect mass failures. */
export type StormRuntime = Pick<RuntimeContext, "clock" | "picture" | "specs" | "store">;
type Sources = Pick<Ports, "inventory" | "cluster" | "policy">;

/** The groups in which too many machines are unhealthy for the same cause, or were until recently. */
export const sickStorms = ({ store }: StormRuntime): Storms => createStorms(store, "storms.sick");

/**
 * The groups in which too many machines have become unhealthy together for the same cause. Machines on hold do not count, nor do machines
 * that no repair level can fix.
 */
export async function stormyGroups(diagnoses: ReadonlyMap<string, Diagnosis>, runtime: StormRuntime, ports: Sources): Promise<string[]> {
  if (diagnoses.size < 2) return [];
  const { meant } = await readOutage(ports.cluster.seen()?.nodes ?? [], await fromPicture(runtime, ports.inventory));
  const sick = meant.filter(({ name }) => (diagnoses.get(name)?.remedy?.level ?? "hands") !== "hands");
  const byCause = Map.groupBy(sick, ({ name }) => `${diagnoses.get(name)?.code}/${diagnoses.get(name)?.subject}`);
  const failedAt = new Map([...diagnoses].map(([machine, { since }]) => [machine, Date.parse(since)]));
  return [...new Set([...byCause.values()].flatMap((lost) => stormsIn({ meant, lost, failedAt }, ports.policy.storm)))];
}

/** Stores the mass failures among these diagnoses, so that every Lightsout instance knows them until their cooldown is over. */
export async function keepSickStorms(
  diagnoses: ReadonlyMap<string, Diagnosis>,
  runtime: StormRuntime,
  ports: Sources,
): Promise<readonly Storm[]> {
  const groups = await stormyGroups(diagnoses, runtime, ports);
  return await sickStorms(runtime).change((before) => nextStorms(before, groups, runtime.clock.now(), ports.policy.storm.cooldownMs));
}
