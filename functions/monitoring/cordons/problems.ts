import {
  type Command,
  followEndings,
  groupByPlace,
  hourMs,
  type LedgerEntry,
  lightsout,
  listed,
  type Problem,
  type ProblemSource,
  program,
  type RuntimeContext,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";

/** The command that lists the admission webhooks and policies, which can reject a change to a Node. */
export const listAdmission: Command = program(
  "kubectl",
  "get",
  "validatingwebhookconfigurations,mutatingwebhookconfigurations,validatingadmissionpolicies",
);

/**
 * Reports runs whose cordon or label was rejected, until they are retried or for a day. Only a retry can show that the cause is fixed, so
 * after an hour the severity drops to `news`.
 */
export function rejectedChanges(runtime: Pick<RuntimeContext, "clock" | "store">): ProblemSource {
  const readRejected = followEndings(runtime, 24 * hourMs, ({ outcome }) => outcome?.code === "rejected");
  return async () => {
    const runs = await readRejected();
    const last = runs.at(-1);
    if (!last) return [];
    const machines = [...new Set(runs.map(({ key }) => key))].toSorted();
    const functions = [...new Set(runs.map((run) => run.function))];
    return [
      {
        kind: "rejected-change",
        severity: runtime.clock.now() - Date.parse(last.updatedAt) < hourMs ? "normal" : "news",
        machines,
        what: `The Kubernetes API rejected a change to ${listed(machines)}, so ${listed(functions)} could not continue`,
        why: last.outcome?.detail ?? last.reason,
        commands: [lightsout("show", last.run), listAdmission],
      },
    ];
  };
}

/** Reports quarantined machines that get pods again because someone else has uncordoned them, as tuppr does after an upgrade. */
export async function findUncordoned(
  { picture }: Pick<RuntimeContext, "picture">,
  { cluster, inventory }: Pick<Ports, "cluster" | "inventory">,
): Promise<Problem[] | undefined> {
  const entries = [...(await picture.records<LedgerEntry>("ledger")).values()];
  const reasons = new Map(
    entries.flatMap(({ value: { machine, quarantine } }) => (quarantine?.lostCordon ? [[machine, quarantine.reason]] : [])),
  );
  if (reasons.size === 0) return [];
  const seen = cluster.seen();
  if (!seen?.reachable) return undefined;
  const open = seen.nodes.flatMap(({ machine = "", name, unschedulable }) =>
    reasons.has(machine) && inventory.has(machine) && !unschedulable ? { machine, node: name } : [],
  );
  return groupByPlace("uncordoned", "rack", open, (name) => inventory.machine(name)).map(({ first, who, ...group }) => ({
    ...group,
    severity: "normal",
    what: `${who} quarantined, but uncordoned by someone else, and can get new pods`,
    why: `The reason for the quarantine of ${first.machine}: ${reasons.get(first.machine)}`,
    commands: [program("kubectl", "cordon", first.node), lightsout("release", first.machine)],
  }));
}
