import { answerOrReason } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { withoutAddress } from "../../shared/rules/recovery/preconditions.ts";

/** Why a machine does not count as silent; `undefined` if it does. A machine that refuses connections has a running kernel and network. */
export async function whyNotSilent(machine: string, { os }: Pick<Ports, "os">, signal: AbortSignal): Promise<string | undefined> {
  const signs = await answerOrReason(() => os.signsOfLife(machine, signal));
  if (typeof signs === "string") return signs;
  if (signs.length === 0) return withoutAddress.why;
  const sign = signs.find(({ answered }) => answered) ?? signs.find(({ refused }) => refused);
  return sign && `its ${sign.service} port ${sign.answered ? "answers" : "refuses connections"}`;
}
