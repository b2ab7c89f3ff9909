import { type Command, followEndings, lightsout, listed, type ProblemSource, program, type RuntimeContext } from "#events";

const hourMs = 3_600_000;

/** Lists what can reject a change of a Node. */
export const listAdmission: Command = program(
  "kubectl",
  "get",
  "validatingwebhookconfigurations,mutatingwebhookconfigurations,validatingadmissionpolicies",
);

/** Reports runs whose cordon or label was rejected, until a retry or for a day. Only a retry shows a fix, so after an hour it is news. */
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
