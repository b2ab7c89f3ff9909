// Who has decided on a run, and how that paces its restarts. Who may override a guard is another question, which `orderedBy` answers.
import { functionsIn } from "../bus/chain.ts";
import { isBuiltinThat } from "../catalogue/shadowing.ts";
import type { ActIntent, FunctionSpec } from "../runs/function.ts";
import { isAdded, siteEmitter } from "../runs/restarts.ts";
import { isRecovery } from "./incidents.ts";

type Run = Pick<ActIntent, "event" | "function">;

/** The senders that have a budget. */
export type Payer = "lightsout" | "function" | "program";
type Decider = "person" | Payer;

interface Pacing {
  readonly takesTurns: boolean;
  /** The fleet budget that the sender's restarts count against. */
  readonly budget: "none" | "recoveries" | "functions" | "programs";
  readonly maySpendLastRecovery: boolean;
  /** The runtime ends the run if the machine has restarted since its reason. Without this, each runbook checks for itself. */
  readonly isSkippedAfterRestart: boolean;
}

/** The rules for each sender. The manual's table is generated from them. */
export const senders = {
  person: { takesTurns: false, budget: "none", maySpendLastRecovery: true, isSkippedAfterRestart: false },
  lightsout: { takesTurns: false, budget: "recoveries", maySpendLastRecovery: true, isSkippedAfterRestart: false },
  function: { takesTurns: true, budget: "functions", maySpendLastRecovery: false, isSkippedAfterRestart: true },
  program: { takesTurns: true, budget: "programs", maySpendLastRecovery: false, isSkippedAfterRestart: true },
} as const satisfies Record<Decider, Pacing>;

/** Whether a program or a site's function sent the run's event, and no person has approved it as part of a plan. */
export const isUnattended = ({ event }: Pick<Run, "event">): boolean => event.lsauto === true && !event.lsapproved;

/** Who has decided on a run. An approved plan is a person's decision. A site's external event never is, even with a person's token. */
export function deciderOf(run: Run, specs: readonly FunctionSpec[]): Decider {
  const { lsactor, lsapproved, lsauto } = run.event;
  if (lsauto) return lsapproved ? "person" : payerOf(run, specs);
  const handler = isAdded(run.function) ? run.function : siteEmitter(run, specs);
  return lsactor === undefined || handler?.on.origin === "external" ? payerOf(run, specs) : "person";
}

/** Whose budget a run uses if it uses one. This is its decider, unless that is a person: a function with a limit is counted even then. */
export function payerOf(run: Run, specs: readonly FunctionSpec[]): Payer {
  if (isConfirmedLoss(run)) return "lightsout";
  const chain = functionsIn(run.event).map((id) => specs.find((spec) => spec.id === id));
  // A function that was removed since is the site's too.
  if ([run.function, ...chain].some((spec) => spec === undefined || isAdded(spec))) return "function";
  const isByReplacement = run.event.lsactor === undefined && chain.some((spec) => spec?.own === "replacement");
  return isUnattended(run) && !isByReplacement ? "program" : "lightsout";
}

/** Whether the run recovers a machine that Lightsout itself finds to be lost. Then it does not matter who has reported the loss. */
function isConfirmedLoss({ event, function: { on, own } }: Run): boolean {
  if (!isBuiltinThat(isRecovery, on)) return false;
  const { incident } = (event.data ?? {}) as { incident?: string };
  return own !== "added" || (incident !== undefined && event.lschain === undefined);
}
