import { type Act, GateClosedError, type Observation, RefusedError, type Step } from "#events";
import { prefixed } from "../../fragments/steps.ts";
import { type Loss, verifyLoss } from "./silence.ts";
import { unseenLife } from "./unseen-life.ts";

const revoked = (why: string): Observation => ({
  is: "done",
  code: "evidence-gone",
  seen: `nothing was sent, because ${why}`,
  isNeedless: true,
});

/** A machine that has had this many more grace periods keeps failing, and another one would not help. */
const maxWaits = 3;

/**
 * The same steps, but the machine gets a whole patience again before a cut if it may have begun to boot: because it may have run while a
 * guard or a person delayed the cut, or because a new reading of its BMC no longer justifies a cut before the end of its patience.
 */
export function whileEvidenceHolds(
  machine: string,
  { early, incident, patientUntil, silence }: Loss & { readonly incident: string | undefined },
  step: Step,
  ports: Parameters<typeof verifyLoss>[3],
  waits = 0,
): Step {
  if (waits >= maxWaits) return step;
  const { history } = ports;
  const mayCut = async (signal: AbortSignal): Promise<boolean> => {
    // It was off, so somebody has just switched it on.
    if (early === "off") return false;
    const suspect = history.evidence.suspects.get(machine);
    const verdict = await suspect?.recheck(signal);
    return verdict === "hung" || verdict === "restarting" || (history.now() >= patientUntil && !suspect?.hasRestarted());
  };
  let hasCut = false;
  return {
    ...step,
    async act(name, cut, options) {
      if (hasCut || (cut.verb !== "force-off" && cut.verb !== "mains-off")) return await step.act(name, cut, options);
      const isEarly = early !== undefined && cut.verb === "force-off";
      let isRevoked = false;
      const checked: Act = {
        ...cut,
        async before(signal) {
          const now = await (cut.before ?? cut.observe)(signal);
          if (now.is !== "not-done") return now;
          if (isRevoked) return revoked("the evidence for an early power-off no longer holds");
          const why = await unseenLife(machine, silence, step.self, ports, signal);
          return why === undefined ? now : revoked(why);
        },
        async perform(permit) {
          isRevoked = isEarly;
          if (isEarly && !(await mayCut(permit.signal))) throw new GateClosedError(machine, cut.verb, "it may have started booting");
          isRevoked = false;
          return await cut.perform(permit);
        },
      };
      let outcome = await step.act(name, checked, options);
      if (outcome.code === "evidence-gone") {
        const again = prefixed(step, isEarly ? `instead of an early ${name}: ` : `wait again before ${name}: `);
        const loss = await verifyLoss(machine, incident, again, ports, true);
        if (loss === "returned") throw new RefusedError(`${machine} is Ready: there is nothing to recover`);
        outcome = await whileEvidenceHolds(machine, { ...loss, incident }, again, ports, waits + 1).act(name, cut, options);
      }
      // The other outlets belong to the same cut.
      hasCut = outcome.result === "done";
      return outcome;
    },
  };
}
