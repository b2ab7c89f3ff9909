// Connects a site's own functions to the server, so that nothing else depends on their child process.
import { explain, type RuntimeContext, type Stop } from "#events";
import { handshakeProblems } from "../isolation/handshake.ts";
import type { SiteCode } from "../isolation/site-code.ts";

/** Reports a failed handshake or a restart that is due, and reloads the functions as soon as their child can start. */
export function watchSiteCode(
  code: SiteCode,
  { clock, localProblems, log, specs }: Pick<RuntimeContext, "clock" | "localProblems" | "log" | "specs">,
  reload: ((why: string) => Promise<unknown>) | undefined,
): Stop {
  localProblems.report("handshake", handshakeProblems(code.startFailure, { clock, specs }));
  if (code.unloaded) log.note("error", explain(code.unloaded.error));
  let isStopped = false;
  // A reload reports its own failure.
  code.unloaded?.startable.then(() => isStopped || reload?.("the process for functions has started")).catch(() => undefined);
  return async () => {
    isStopped = true;
  };
}
