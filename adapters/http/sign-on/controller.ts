import { lightsout, minuteMs, type Problem, type SiteController } from "#events";
import { ProblemError } from "../problem.ts";
import { redirectUriOf, type SignOnSettings } from "./settings.ts";

/** A check of the secret leaves a failed token request in the provider's log, so it runs only once an hour while all is well. */
const roundsPerSecretCheck = 12;

/** Checks that the provider responds and accepts the client secret, so that you learn of a failure before somebody needs to log in. */
export function signOnController(settings: SignOnSettings, publicUrl?: string): SiteController {
  let problems: readonly Problem[] | undefined;
  let goodRounds = 0;
  return {
    name: "sign-on",
    task: "check the single sign-on provider",
    runsOn: "leader",
    source: "sign-on",
    firstAfterMs: minuteMs,
    everyMs: 5 * minuteMs,
    async reconcile({ signal }): Promise<void> {
      const { discover } = await import("./provider.ts");
      try {
        const provider = await discover(settings, signal);
        if (publicUrl !== undefined && goodRounds % roundsPerSecretCheck === 0) await provider.checkClient(redirectUriOf(publicUrl));
        goodRounds += 1;
        problems = [];
      } catch (error) {
        goodRounds = 0;
        // An outage of the provider must not make Lightsout itself unhealthy.
        if (!(error instanceof ProblemError)) throw error;
        if (!signal.aborted) problems = [unavailable(error)];
      }
    },
    problems: async () => problems,
  };
}

const unavailable = ({ hint, message }: ProblemError): Problem => ({
  kind: "sign-on",
  severity: "normal",
  machines: [],
  what: "Single sign-on is unavailable; tokens, login links and open sessions still work",
  why: message,
  ...(hint !== undefined && { hands: hint }),
  commands: [lightsout("doctor")],
  afterMs: 15 * minuteMs,
});
