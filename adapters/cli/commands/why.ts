import type { Command } from "commander";
import { nextText } from "#adapters/operator/diagnosis.ts";
import { wayText } from "#adapters/operator/machines.ts";
import type { DrillRow, Readiness, Why, WhyPod, WhyRun } from "#adapters/operator/port.ts";
import { guardText, humanDuration, listed, perRequest, personText } from "#plain";
import { segment } from "../client.ts";
import { Failure } from "../failure.ts";
import { blocking, guardLines, saysOf, trustLine, verdictVerbs } from "../journal.ts";
import { firstOf, type Line } from "../layout.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";
import { versionText } from "../versions.ts";
import { attentionLines } from "./attention.ts";
import { crashLine } from "./crash-text.ts";

/** `why`: explains why Lightsout did, or did not, act on a machine. */
export function whyCommand(program: Command, shell: Shell): void {
  program
    .command("why")
    .description("explain why Lightsout did, or did not, act on a machine; `why pod <namespace>/<name>`: what a pending pod waits for")
    .argument("<machine>", "or the word pod")
    .argument("[pod]", "after the word pod: <namespace>/<name>, or only the name")
    .option("-n, --namespace <name>", "the namespace of a pod that is given without one", "default")
    .option("--all", "include the verdict of every guard, and the forecast for every workload")
    .action(
      shell.action(async (machine: string, pod: string | undefined, { all = false, namespace }: { all?: boolean; namespace: string }) => {
        if (pod !== undefined) return explainPod(shell, machine, pod, namespace);
        if (machine.startsWith("pod/")) return explainPod(shell, "pod", machine.slice("pod/".length), namespace);
        const why = await shell.client.get<Why>(`/v1/machines/${segment(machine)}/why`);
        shell.show(why, () => lines(why, all));
        return "ok";
      }),
    );
}

async function explainPod(shell: Shell, word: string, name: string, namespace: string): Promise<"ok"> {
  const pod = name.includes("/") ? name : `${namespace}/${name}`;
  if (word !== "pod" || !/^\w[^/]*\/\w[^/]*$/.test(pod)) {
    throw new Failure("usage", `"${word} ${name}" is neither one machine nor a pod`, {
      hint: "Use lightsout why <machine>, or lightsout why pod <namespace>/<name>",
    });
  }
  const found = await shell.client.get<WhyPod>(`/v1/pods/${pod.split("/").map(segment).join("/")}/why`);
  const { answer, machine, others, why } = found;
  const reasons = [
    ...(why === undefined ? [] : [`  ✔ ${machine}: ${why}`]),
    ...others.map((one) => `  ✘ ${listed(one.machines)}: ${one.why}`),
  ];
  shell.show(found, () => [paint("bold", answer), ...firstOf(reasons, 30, "--json", (some) => some)]);
  return "ok";
}

/** The manual step and the first command that changes something. The server of an earlier release sends only the diagnosis. */
function nextSteps({ advice = [], status }: Why): string[] {
  if (!status?.diagnosis) return [];
  const manual = advice.find(({ is }) => is === "manual");
  // The answers of a parked run are a choice, which its entry shows in full.
  const command = advice.find((one) => one.is === "command" && !one.readOnly && one.action?.verb !== "resume");
  const steps = [manual, command].flatMap((one) => one?.text ?? []);
  return steps.length === 0 && status.diagnosis.lasting ? [nextText(status.diagnosis.next)] : steps;
}

function lines(why: Why, all: boolean): Line[] {
  const { answer, attention, attested, drill, ledger, incident, holds, frozen, left, now, refusedBoots, runs, silent, versions, ways } =
    why;
  const { readiness } = why;
  const diagnosis = why.status?.diagnosis;
  const field = (label: string, texts: readonly (string | false | undefined)[]) =>
    texts.flatMap((text) => (text ? `  ${label.padEnd(11)}  ${text}` : []));
  // In all other cases, `answer` repeats the first attention entry.
  const lead = attention.length === 0 || why.outage !== undefined ? [answer] : [];
  const headline = [...lead, ...attention.map((entry) => `${entry.what} ${entry.why}`)].join("\n");
  const above = [headline, ...runs.map(({ cause }) => cause?.text)].join("\n");
  const unlessAbove = (cause: string): string => (above.includes(cause) ? "" : `: ${cause}`);
  return [
    ...lead.map((text) => paint("bold", text)),
    ...attention.flatMap((entry) => attentionLines(entry, now)),
    ...runs.flatMap((run) => runLines(run, { all, headline })),
    "",
    ...field(
      "unreachable",
      silent.map((whom) => `${whom}; this report may be incomplete`),
    ),
    ...field("diagnosis", [diagnosis && `${diagnosis.code}, since ${diagnosis.since}${unlessAbove(diagnosis.summary)}`]),
    ...field("evidence", diagnosis?.evidence.map(({ at, source, text }) => `${at} ${source}: ${text}`) ?? []),
    ...field("next", nextSteps(why)),
    ...field("frozen", [frozen]),
    ...field("quarantine", [ledger.quarantine && `${ledger.quarantine.reason} (release it with: lightsout release ${ledger.machine})`]),
    ...field("hold", holds),
    ...field("confirmed", [attested]),
    ...field("timed wake", why.timedWakes ?? []),
    ...field("incident", [incident && `${incident.state}, recovery attempt ${incident.round}${unlessAbove(incident.reason)}`]),
    ...field("downtime", why.downtimes?.map(({ text }) => text) ?? []),
    ...field("last outage", [why.lastCrash && crashLine(why.lastCrash)]),
    ...field("crash logs", [why.lastCrash && `lightsout log ${why.machine} --crashes`]),
    ...field("to clean up", left),
    ...field(
      "boot refused",
      refusedBoots.map(({ address, at, why }) => `${at} to ${address}: ${why}`),
    ),
    ...field("desired", [wantText(ledger)]),
    ...field("host", [why.host]),
    ...field("guests", [why.guests?.join(", ")]),
    ...field("Talos", [versionText(versions, "talos")]),
    ...field("Kubernetes", [versionText(versions, "kubernetes")]),
    ...ways.flatMap((way) => field(way.key === "bmc" ? "BMC" : "outlets", [`${way.name}: ${wayText(way)}`])),
    ...field("if it hangs", [readiness && readinessText(readiness)]),
    ...field("eviction", [why.eviction?.text]),
    ...field("failover", [
      why.failover && `${why.failover.text}${readiness && readiness.state !== "recover" ? ", if the recovery may start at once" : ""}`,
    ]),
    ...field("to speed up", why.failover?.shorten ?? []),
    ...field("forecast", forecastLines(why, all)),
    ...field("trust", [trustLine(why)]),
    ...field("drill", [drillLine(drill), ...(drill?.untested ?? []).map((part) => `not tested: ${untestedWords[part]}`)]),
  ];
}

const maxForecasts = 10;

function forecastLines({ forecast }: Why, all: boolean): string[] {
  const { notes = [], workloads = [] } = forecast ?? {};
  const rows = workloads.map(({ pods, text, workload }) => `${workload}${pods > 1 ? ` (${pods} pods)` : ""} ${text}`);
  if (all || rows.length <= maxForecasts) return [...rows, ...notes];
  return [...rows.slice(0, maxForecasts), `and ${rows.length - maxForecasts} more (use --all)`, ...notes];
}

const readinessText = ({ code, reason, state }: Readiness): string => (code === undefined ? state : `${state} (${code}): ${reason}`);

/** A machine stays on after the reason to switch it on has gone, so only its run tells that reason, with the time. */
function wantText({ asleep, by, since, want, why }: Why["ledger"]): string | undefined {
  const order = `${by === undefined ? "" : `, by ${personText(by)}`}${since === undefined ? "" : `, since ${since}`}`;
  return want && `${asleep ? "asleep" : want}${order}${want === "off" && why ? `: ${why}` : ""}`;
}

/** When and why a run started, and its result. Neither is repeated if the headline has it. Guards that allowed are listed only with `all`. */
function runLines(run: WhyRun, { all, headline }: { readonly all: boolean; readonly headline: string }): string[] {
  const { act, cause, summary, verdicts } = run;
  const says = saysOf(run);
  const isNew = (text: string): boolean => all || !headline.includes(text);
  const others = blocking(verdicts).filter(({ reason }) => isNew(reason) && !says.includes(reason));
  const guards = all
    ? guardLines(verdicts, true)
    : others.map(({ guard, reason, says }) => `the guard "${guard}" ${verdictVerbs[says]}: ${reason}`);
  const before = all && act && guards.length > 0 ? [`guards before "${act.title ?? act.verb ?? act.step}" at ${act.at}:`] : [];
  const heldBy = summary.guard === undefined ? undefined : guardText(summary.guard, summary.reason);
  const detail = summary.outcome?.detail ?? heldBy ?? summary.reason;
  const ending = heldBy === undefined ? `: ${detail}` : ` for ${detail}`;
  const result = isNew(detail) || !says.endsWith(ending) ? says : says.slice(0, -ending.length);
  const isCauseNew = cause && isNew(cause.is === "lightsout" ? (cause.reason ?? cause.text) : cause.text);
  const [first = summary.function, ...rest] = [...(isCauseNew ? [cause.text] : []), ...(isNew(says) ? [result] : [])];
  const details = [...rest, ...before, ...guards, `lightsout show ${summary.run.slice(0, 12)}`];
  return ["", `  ${summary.startedAt}  ${first}`, ...details.map((line) => `      ${line}`)];
}

const untestedWords = {
  "force-off": "the forced power-off of a recovery (drill with --force-off; needs a BMC or outlets)",
  outlets: "its outlets",
} as const;

function drillLine(drill: DrillRow | undefined): string {
  if (!drill) return "never passed";
  const { at, bootMs, gpus, lapsed, offMs, requestMs } = drill;
  const speed = requestMs === undefined ? "" : `; the BMC took ${perRequest(requestMs)}`;
  const passed = `passed at ${at}: off in ${humanDuration(offMs)}, back in ${humanDuration(bootMs)}, ${gpus} GPUs${speed}`;
  return lapsed === undefined ? passed : `${passed}. No longer valid: ${lapsed}`;
}
