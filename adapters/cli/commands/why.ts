import type { Command } from "commander";
import { wayText } from "#adapters/operator/machines.ts";
import type { DrillRow, Why, WhyPod, WhyRun } from "#adapters/operator/port.ts";
import { humanDuration, listed } from "#events";
import { segment } from "../client.ts";
import { Failure } from "../failure.ts";
import { summaryLine, timeText, trustLine, verdictText } from "../journal.ts";
import type { Shell } from "../shell.ts";
import { firstOf, paint, wrapped } from "../text.ts";
import { attentionLines } from "./attention.ts";

/** `why`: explains why Lightsout did, or did not, act on a machine. */
export function whyCommand(program: Command, shell: Shell): void {
  program
    .command("why")
    .description("explain why Lightsout did, or did not, act on a machine; `why pod <namespace>/<name>`: what a pending pod waits for")
    .argument("<machine>", "or the word pod")
    .argument("[pod]", "after the word pod: <namespace>/<name>, or only the name")
    .option("-n, --namespace <name>", "the namespace of a pod that is given without one", "default")
    .action(
      shell.action(async (machine: string, pod: string | undefined, { namespace }: { readonly namespace: string }) => {
        if (pod !== undefined) return explainPod(shell, machine, pod, namespace);
        if (machine.startsWith("pod/")) return explainPod(shell, "pod", machine.slice("pod/".length), namespace);
        const why = await shell.client.get<Why>(`/v1/machines/${segment(machine)}/why`);
        shell.show(why, () => lines(why, { now: Date.parse(why.now), columns: shell.columns }));
        return "ok";
      }),
    );
}

async function explainPod(shell: Shell, word: string, name: string, namespace: string): Promise<"ok"> {
  const pod = name.includes("/") ? name : `${namespace}/${name}`;
  if (word !== "pod" || !/^\w[^/]*\/\w[^/]*$/.test(pod)) {
    throw new Failure("usage", `"${word} ${name}" is neither one machine nor a pod`, {
      hint: "Write lightsout why <machine>, or lightsout why pod <namespace>/<name>",
    });
  }
  const found = await shell.client.get<WhyPod>(`/v1/pods/${pod.split("/").map(segment).join("/")}/why`);
  const { answer, machine, others, why } = found;
  const reasons = [
    ...(why === undefined ? [] : [`  ✔ ${machine}: ${why}`]),
    ...others.map((one) => `  ✘ ${listed(one.machines)}: ${one.why}`),
  ];
  const folded = reasons.flatMap((line) => wrapped(line, { columns: shell.columns, indent: 4 }));
  shell.show(found, () => [paint("bold", answer), ...firstOf(folded, 30, "--json")]);
  return "ok";
}

function lines(why: Why, { columns, now }: { readonly columns: number; readonly now: number }): string[] {
  const { answer, attention, attested, drill, ledger, incident, holds, frozen, left, refusedBoots, runs, silent, ways, ...trusted } = why;
  const wanted =
    ledger.want === undefined
      ? "not set"
      : `${ledger.asleep ? "asleep" : ledger.want} (${ledger.why ?? "no reason"}, by ${ledger.by ?? "unknown"})`;
  const refusals = refusedBoots.map(({ address, at, why }) => `  boot refused ${timeText(Date.parse(at), now)} to ${address}: ${why}`);
  return [
    // `answer` repeats the first attention entry, so it is printed only if there are no entries.
    ...(attention.length === 0 ? [paint("bold", answer)] : attention.flatMap((entry) => attentionLines(entry, { now, columns }))),
    ...silent.map((whom) => `  no answer    ${whom}; this report may be incomplete`),
    `  meant to be  ${wanted}`,
    ...ways.map((way) => `  ${way.key.padEnd(13)}${way.name}: ${wayText(way)}`),
    `  trust        ${trustLine(trusted)}`,
    `  drill        ${drillLine(drill)}`,
    ...(frozen === undefined ? [] : [`  frozen       ${frozen}`]),
    ...(ledger.quarantine ? [`  quarantine   ${ledger.quarantine.reason} (release it with: lightsout release ${ledger.machine})`] : []),
    ...(attested === undefined ? [] : [`  attested     ${attested}`]),
    ...holds.map((hold) => `  hold         ${hold}`),
    ...(incident ? [`  incident     ${incident.state}, round ${incident.round}: ${incident.reason}`] : []),
    ...left.map((mark) => `  left on it   ${mark}`),
    ...refusals,
    ...runs.flatMap((run) => [
      `  run          ${summaryLine(run.summary)}${run.ended === undefined || run.ended === run.summary.reason ? "" : `; ended: ${run.ended}`}`,
      ...(run.verdicts.length === 0 ? [] : [`               ${guardsHead(run, now)}`]),
      ...run.verdicts.map((verdict) => `                 ${verdictText(verdict)}`),
    ]),
  ];
}

function drillLine(drill: DrillRow | undefined): string {
  if (!drill) return "never passed";
  const { at, bootMs, gpus, lapsed, offMs } = drill;
  const passed = `passed at ${at}: off in ${humanDuration(offMs)}, back in ${humanDuration(bootMs)}, ${gpus} GPUs`;
  return lapsed === undefined ? passed : `${passed}. It no longer counts: ${lapsed}`;
}

/** The heading of the verdicts: it names the run's last act, which the guards judged. */
function guardsHead({ act }: WhyRun, now: number): string {
  if (!act) return "guards before its last act:";
  return `guards before ${act.verb ?? `"${act.step}"`} at ${timeText(Date.parse(act.at), now)}:`;
}
