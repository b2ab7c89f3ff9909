import type { Command } from "commander";
import type { Scorecard, ShadowRow, SleepShadow } from "#adapters/operator/port.ts";
import { humanDuration } from "#plain";
import { Failure } from "../failure.ts";
import { firstOf, type Line, table } from "../layout.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";
import { savingText } from "./capacity.ts";

/** `shadow`: shows what Lightsout would have done where its trust is `observe`. */
export function shadowCommand(program: Command, shell: Shell): void {
  program
    .command("shadow")
    .description("show what Lightsout would have done where trust is observe, and what happened afterwards")
    .option("--days <number>", "how far back, at most 90", "14")
    .action(
      shell.action(async ({ days }: { days: string }) => {
        if (!/^\d{1,2}$/.test(days) || Number(days) < 1)
          throw new Failure("usage", `"${days}" is not a number of days`, { hint: "Write 1 to 90" });
        const card = await shell.client.get<Scorecard>(`/v1/shadow?days=${days}`);
        shell.show(card, () => [summary(card), ...card.rows.map(line), ...(card.sleep ? sleepLines(card.sleep) : [])]);
        return "ok";
      }),
    );
}

function summary({ days, rows, sleep, totals }: Scorecard): string {
  const { decided, cameBackAlone, heldBack, switchedLater } = totals;
  if (decided === 0) return `${days} days: nothing ${sleep ? "except sleep " : ""}would have been done`;
  const what = rows.every((row) => row.function === "node-lost") ? "fenced" : "acted on";
  const others = rows.filter((row) => row.notRecovery && row.then === "open").length;
  const open = totals.open - others;
  const parts = [
    `${decided} would have been ${what}`,
    `${cameBackAlone} came back without help`,
    `${switchedLater} had a power action later`,
    ...(open > 0 ? [`${open} still open`] : []),
    ...(others > 0 ? [`${others} not about an unresponsive machine`] : []),
    ...(heldBack > 0 ? [`${heldBack} stopped by a guard at any trust level`] : []),
  ];
  return paint("bold", `${days} days: ${parts.join(", ")}`);
}

const ends = { "came-back-alone": "came back without help", "switched-later": "had a power action", open: "no change since" } as const;

function line({ at, machine, function: name, heldBackBy, notRecovery, would, then, afterMs }: ShadowRow): string {
  const after = afterMs === undefined ? "" : ` after ${humanDuration(afterMs)}`;
  const held = heldBackBy.length === 0 ? "" : `; stopped by ${heldBackBy.join(", ")} at any trust level`;
  const end = notRecovery && then === "open" ? "" : `; ${ends[then]}${after}`;
  return `${at}  ${machine}  ${name}: ${would}${held}${end}`;
}

const lowEstimate =
  "This is a low estimate: it counts only machines that were empty although the scheduler could use them, and leaves out " +
  "scale.consolidate and scale.drain. With scaling, machines usually sleep longer, and more pods may wait for a boot.";
const aboutWaits =
  "These pods had no room on another awake machine. Until a drill has measured a boot, the waits assume the machine's bootTime.";

function sleepLines({ machines, saved, waits }: SleepShadow): Line[] {
  const slept = machines
    .toSorted((a, b) => b.asleepMs - a.asleepMs)
    .map((one) => [one.machine, `${one.sleeps}`, humanDuration(one.asleepMs), one.saved && savingText(one.saved)]);
  const waited = waits.toReversed().map(({ at, machine, pod, waitMs }) => [pod, humanDuration(waitMs), machine, at]);
  const unknown = "Savings from sleep are unknown: they require watts: in lightsout.yaml, and BMCs that measure power draw";
  return [
    "",
    paint("bold", saved ? `Sleep would have saved ${savingText(saved)}` : unknown),
    lowEstimate,
    ...firstOf(slept, 19, "--json", (some) => table(["MACHINE", "SLEEPS", "ASLEEP", "SAVED"], some)),
    "",
    ...(waits.length === 0
      ? ["No pod would have waited"]
      : [...firstOf(waited, 19, "--json", (some) => table(["POD", "WOULD HAVE WAITED", "FOR", "AT"], some)), aboutWaits]),
  ];
}
