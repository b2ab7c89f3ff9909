import { type Act, GateClosedError, needlessCode, type Observation, RefusedError, type Step } from "#events";
import { noteMark } from "../../shared/probes/life.ts";
import { prefixed } from "../../shared/steps/steps.ts";
import { type Loss, verifyLoss } from "./silence.ts";

const revoked: Observation = {
  is: "done",
  code: "evidence-gone",
  seen: "nothing was sent, because the evidence for an early power-off no longer holds",
  isNeedless: true,
};

/**
 * Wraps `step` so that a forced power-off before the end of the grace period needs a new reading of the BMC that still justifies it.
 * Otherwise the machine gets its whole grace period.
 */
export function whileEvidenceHolds(
  machine: string,
  { early, incident, patientUntil }: Loss & { readonly incident: string | undefined },
  step: Step,
  ports: Parameters<typeof verifyLoss>[3],
): Step {
  if (early === undefined) return step;
  const { history } = ports;
  const mayCut = async (signal: AbortSignal): Promise<boolean> => {
    const suspect = history.evidence.suspects.get(machine);
    // A machine that was off needs a forced power-off only if somebody has powered it on since.
    const verdict = early === "off" ? undefined : await suspect?.recheck(signal);
    if (verdict === "hung" || verdict === "restarting") return true;
    if (history.now() < patientUntil) return false;
    // Once a boot is recorded, the guard `lost` decides immediately before the request whether the grace period for that boot is over.
    return (early !== "off" && !suspect?.hasRestarted()) || (await noteMark(machine, {}, ports))?.started !== undefined;
  };
  let isDecided = false;
  return {
    ...step,
    async act(name, cut, options) {
      if (isDecided || cut.verb !== "force-off") return await step.act(name, cut, options);
      let isRevoked = false;
      const checked: Act = {
        ...cut,
        async before(signal) {
          const now = await (cut.before ?? cut.observe)(signal);
          return now.is === "not-done" && isRevoked ? revoked : now;
        },
        async perform(permit) {
          // Set this first, so that the power-off stays revoked if reading the BMC fails.
          isRevoked = true;
          if (!(await mayCut(permit.signal))) throw new GateClosedError(machine, cut.verb, "it may have started booting");
          isRevoked = false;
          return await cut.perform(permit);
        },
      };
      const outcome = await step.act(name, checked, options);
      if (outcome.code !== "evidence-gone") return outcome;
      isDecided = true;
      const fallbackStep = prefixed(step, `instead of an early ${name}: `);
      if ((await verifyLoss(machine, incident, fallbackStep, ports, true)) === "returned")
        throw new RefusedError(`${machine} is Ready: there is nothing to recover`, { code: needlessCode });
      return await fallbackStep.act(name, cut, options);
    },
  };
}
