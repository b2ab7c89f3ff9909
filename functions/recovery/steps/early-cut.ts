import { type Act, GateClosedError, type Observation, RefusedError, type Step } from "#events";
import { prefixed } from "../../fragments/steps.ts";
import { type Loss, verifyLoss } from "./silence.ts";

const revoked: Observation = {
  is: "done",
  code: "evidence-gone",
  seen: "nothing was sent, because the evidence for an early power-off no longer holds",
  isNeedless: true,
};

/**
 * The same steps, but a cut before the end of the machine's patience is sent only if a new reading of its BMC still justifies it. Otherwise
 * the machine gets its whole patience first, because it may have begun to boot.
 */
export function whileEvidenceHolds(
  machine: string,
  { early, incident, patientUntil }: Loss & { readonly incident: string | undefined },
  step: Step,
  ports: Parameters<typeof verifyLoss>[3],
): Step {
  if (!early) return step;
  const { history } = ports;
  const mayCut = async (signal: AbortSignal): Promise<boolean> => {
    // It was off, so somebody has just switched it on.
    if (early === "off") return false;
    const suspect = history.evidence?.suspects.get(machine);
    const verdict = await suspect?.recheck(signal);
    return verdict === "hung" || verdict === "restarting" || (history.now() >= patientUntil && !suspect?.hasRestarted());
  };
  return {
    ...step,
    async act(name, cut, options) {
      if (cut.verb !== "force-off") return await step.act(name, cut, options);
      let isRevoked = false;
      const checked: Act = {
        ...cut,
        async before(signal) {
          const now = await (cut.before ?? cut.observe)(signal);
          return now.is === "not-done" && isRevoked ? revoked : now;
        },
        async perform(permit) {
          isRevoked = true;
          if (!(await mayCut(permit.signal))) throw new GateClosedError(machine, cut.verb, "it may have started booting");
          isRevoked = false;
          return await cut.perform(permit);
        },
      };
      const outcome = await step.act(name, checked, options);
      if (outcome.code !== "evidence-gone") return outcome;
      const again = prefixed(step, `instead of an early ${name}: `);
      if ((await verifyLoss(machine, incident, again, ports, true)) === "returned")
        throw new RefusedError(`${machine} is Ready: there is nothing to recover`);
      return await again.act(name, cut, options);
    },
  };
}
