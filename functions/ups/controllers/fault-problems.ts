import { acceptableProblems, lightsout, type Problem, type RuntimeContext } from "#events";
import { type Supply, upsKey } from "../../shared/fleet/supplies.ts";
import type { UpsSeen } from "../../shared/rules/ups/battery.ts";

/** The lasting faults that each UPS reports about itself. */
export async function findUpsFaults(runtime: Pick<RuntimeContext, "picture" | "store">, supplies: readonly Supply[]): Promise<Problem[]> {
  const capacity = supplies.length > 0 ? await runtime.picture.records<UpsSeen>("capacity") : undefined;
  const faults = supplies.flatMap(({ name }) =>
    (capacity?.get(upsKey(name))?.value.faults ?? []).flatMap((fault) => (fault.isLasting ? { ...fault, subject: name } : [])),
  );
  return acceptableProblems(runtime, "ups-fault", faults, (own) => ({
    severity: "normal",
    machines: [],
    what: `UPS ${own[0].subject} may not last through a power failure: ${own.map(({ why }) => why).join("; ")}`,
    hands: own[0].remedy,
    commands: [lightsout("doctor")],
    since: new Date(Math.min(...own.map(({ since }) => since))).toISOString(),
  }));
}
