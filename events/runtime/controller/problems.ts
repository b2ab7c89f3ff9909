import { hostname } from "node:os";
import { lightsout } from "../../problems/command.ts";
import type { LocalProblem } from "../../problems/local-problems.ts";
import type { Problem } from "../../problems/problem.ts";
import type { RuntimeContext } from "../context.ts";
import { type ControllerHealth, controllerHealth, isBroken } from "./health.ts";

/** The problem of a controller that keeps failing, or hangs. */
export function controllerProblem({ failure, isCritical, listedAs, name, state, task }: ControllerHealth): Problem {
  return {
    ...(listedAs ?? { kind: "controller", subject: name }),
    severity: isCritical ? "urgent" : "normal",
    what: `Lightsout cannot ${task}: its ${name} controller on ${hostname()} ${state === "hung" ? "hangs" : "keeps failing"}`,
    ...(failure && { why: failure.why, since: new Date(failure.since).toISOString() }),
    machines: [],
    commands: [lightsout("doctor")],
  };
}

/** Every other problem reaches people through these controllers. */
const messengers = ["attention", "notifier"];

/** The problems of the controllers that cannot report their own failure through the stored list. */
export const blockingControllerProblems = (runtime: Pick<RuntimeContext, "worker">): LocalProblem[] =>
  controllerHealth(runtime)
    .filter((health) => messengers.includes(health.name) && isBroken(health))
    .map((health) => ({ ...controllerProblem(health), severity: "urgent", blocking: true }));

/** A lease that was not renewed for this long shows that the store accepts no writes. */
const staleLeaseMs = 60_000;
/** Longer than the time between two calls, in which the store may still have been down. */
const afterOutageMs = 3 * 60_000;

/**
 * Returns a function that finds the broken controllers of this instance, for the stored list. An outage of the whole store breaks all of
 * them and is reported separately. So that its end brings no flood of alerts, a controller is listed only if it fails again afterwards.
 */
export function createControllerProblems(
  runtime: Pick<RuntimeContext, "clock" | "localProblems" | "store" | "worker">,
): () => Promise<Problem[]> {
  const { clock, store, worker } = runtime;
  let lease: { readonly revision: number; readonly since: number } | undefined;
  let outageAt = Number.NEGATIVE_INFINITY;
  let listed = new Set<string>();

  const checkStore = async (): Promise<void> => {
    // On a full disk, leases are still renewed.
    if (runtime.localProblems.all().some(({ kind }) => kind === "store")) outageAt = clock.mono();
    try {
      const found = await store.kv.get("leases", worker());
      if (!lease || found?.revision !== lease.revision) lease = found && { revision: found.revision, since: clock.mono() };
      else if (clock.mono() - lease.since >= staleLeaseMs) outageAt = clock.mono();
    } catch (error) {
      outageAt = clock.mono();
      throw error;
    }
  };
  const isOwnFailure = ({ failure, name }: ControllerHealth): boolean =>
    listed.has(name) || clock.mono() - (failure?.agoMs ?? 0) > outageAt + afterOutageMs;

  return async () => {
    if (controllerHealth(runtime).some(({ failure }) => failure)) await checkStore();
    const broken = controllerHealth(runtime).filter(isBroken).filter(isOwnFailure);
    listed = new Set(broken.map(({ name }) => name));
    return broken.map(controllerProblem);
  };
}
