// Why a child cannot be used at all, whatever the site's files contain, and the problem that tells operators.
import { hostname } from "node:os";
import { LightsoutError, type LocalProblem, lightsout, type RuntimeContext } from "#events";
import { installedBuild, runningBuild } from "../version.ts";

/** The code of the error for a child of another build. */
export const restartDue = "LO_RESTART_DUE";

const restart = "Restart Lightsout, for example with sudo systemctl restart lightsout";
const checkHost = "Check the log, the host's limits for memory and processes, and functionLimits.memory";
const rereadMs = 10_000;

export const otherBuildError = (): LightsoutError =>
  new LightsoutError(restartDue, "your functions cannot be loaded, because another build of Lightsout was installed since its start", {
    hint: restart,
  });

export const notStartedError = (reason: string): LightsoutError =>
  new LightsoutError("LO_FUNCTION", `the runtime for your functions did not start: ${reason}`, { hint: checkHost });

/** Returns the source of at most one problem: a restart is due, even on a site without functions, or else a child does not start. */
export function handshakeProblems(
  startFailure: () => LightsoutError | undefined,
  { clock, specs }: Pick<RuntimeContext, "clock" | "specs">,
): () => LocalProblem[] {
  const host = hostname();
  const replacements = specs.filter(({ own }) => own !== undefined && own !== "added");
  let installed = { build: runningBuild, readAt: Number.NEGATIVE_INFINITY };
  return () => {
    // Predictions ask for the problems once for each machine.
    if (clock.mono() - installed.readAt >= rereadMs) installed = { build: installedBuild(), readAt: clock.mono() };
    const failure = startFailure();
    const isReplaced = installed.build !== runningBuild || failure?.code === restartDue;
    if (!failure && !isReplaced) return [];
    const replacement = replacements.find((spec) => spec.whyUnavailable?.() !== undefined);
    const shared = { severity: replacement ? "urgent" : "normal", machines: [] } as const;
    const waiting = replacement ? `your replacement of ${replacement.id} cannot run` : "the runs of your functions wait";
    if (failure && !isReplaced) {
      const what = `The process for functions does not start on ${host}, so ${waiting}`;
      return [{ ...shared, kind: "function-process", what, why: failure.message, hands: checkHost, commands: [lightsout("reload")] }];
    }
    const what = `A restart of Lightsout on ${host} is due${failure ? `, and until then ${waiting}` : ""}`;
    const why = `Lightsout ${runningBuild} is running, but another build is installed`;
    return [{ ...shared, kind: "restart-due", what, why, hands: restart, commands: [] }];
  };
}
