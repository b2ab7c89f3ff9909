import type { Clue, NextStep } from "#adapters/operator/port.ts";
import { type Attempt, attemptsText, decideRepair, levelText, type RepairFacts } from "../repair.ts";

/** The repair attempts, as evidence. */
export const cluesOfRepair = (attempts: readonly Attempt[]): Clue[] =>
  attempts.map((one) => ({ source: "history", at: new Date(one.at).toISOString(), text: `run ${one.run} tried ${levelText(one)}` }));

/**
 * The next step if a command that restarts the machine would be refused, or would fail as the last one did; `undefined` otherwise.
 *
 * @param hands the manual work that fixes the cause
 */
export function insteadOfRepair(given: Omit<RepairFacts, "order">, hands: string): NextStep | undefined {
  const { attempts, diagnosis, machine } = given;
  const tried = attemptsText(attempts);
  const inVain = { hands: tried ? `${tried.replace("a", "A")} did not help. ${hands}` : hands };
  if (!diagnosis.remedy) return attempts.some(({ byOther, level }) => level === "power-cycle" && !byOther) ? inVain : undefined;
  if (diagnosis.remedy.level === "hands") return inVain;
  const { is } = decideRepair({ ...given, order: {} });
  if (is === "holds")
    return { hands: `No action is needed: it has been healthy since ${tried}, and this problem clears if it stays healthy` };
  return is === "try" && !machine.carriesLightsout ? undefined : inVain;
}
