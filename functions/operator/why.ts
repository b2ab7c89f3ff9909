import { cordonedByUs, type NodeView } from "#adapters/cluster/port.ts";
import type { Arms, Refused } from "#adapters/netboot/port.ts";
import {
  causeText,
  type MachineStatus,
  nextText,
  type OperatorApi,
  type RefusedBoot,
  type Why,
  type Words,
  wordFor,
} from "#adapters/operator/port.ts";
import {
  approvalCommand,
  builtinTypeOf,
  type Claim,
  commandText,
  displacedRecord,
  downtimeRows,
  guardText,
  hostLabel,
  humanDuration,
  lightsout,
  nodeReturnedLate,
  outcomeOfEnd,
  outcomeText,
  personText,
  program,
  type RunSummary,
  readJournal,
  runFinished,
  wakeRequested,
} from "#events";
import { readCrashSummaries } from "../monitoring/crashes/records.ts";
import { evictionOf } from "../recovery/controllers/eviction/why.ts";
import { timedText, timedWakes } from "../scaling/planner/timed-wakes.ts";
import { whyAwake } from "../scaling/planner/why-awake.ts";
import { statusOf } from "../shared/fleet/status.ts";
import { lastGuests } from "../shared/probes/guests.ts";
import { readVersions } from "../shared/probes/machine-versions.ts";
import { apiOutageRecord, type MemberState } from "../shared/records/control-plane.ts";
import { demandsIn } from "../shared/records/scaling.ts";
import { readAdvice } from "./advice.ts";
import { failoverOf } from "./failover.ts";
import { type FleetSources, viewFleet } from "./fleet-view.ts";
import { forecastOf } from "./forecast.ts";
import { waitsInVain } from "./losses.ts";
import { drillOf, holdsOn, leftOn, trustedNow, waysNow } from "./machine-state.ts";
import { createObjections } from "./objections.ts";
import { hasClusterAccessProblem } from "./readiness/access.ts";
import { isFault } from "./readiness/classify.ts";
import { createPrediction } from "./readiness/predict.ts";
import type { SurveySources } from "./readiness/survey.ts";
import { recoverySummary } from "./recovery-summary.ts";
import { readShownFacts } from "./shown-facts.ts";
import { silenceOf, silenceText } from "./silence.ts";
import { createStories } from "./story.ts";

const recentRuns = 5;

/** Why Lightsout did, or did not, act on a machine. */
export async function explainMachine(
  name: string,
  options: SurveySources & { frozen: OperatorApi["frozen"]; drills: boolean; arms: Arms | undefined },
): Promise<Why> {
  const machine = options.ports.inventory.machine(name);
  const look = await viewFleet(options, [name]);
  const { nodes, runtime } = look;
  const node = nodes ? nodes.get(name) : "silent";
  const facts = (await readShownFacts(options, look))(machine);
  const status = statusOf(facts);
  const holder = await runtime.claims.holder(name);
  const [attention, ledger, incident, trusted, holds, freeze, attested, drill, arm, runs] = await Promise.all([
    runtime.attention.all(),
    runtime.ledger.of(name),
    runtime.incidents.of(name),
    trustedNow(machine, look, options.drills),
    holdsOn(machine, look, node),
    options.frozen(),
    runtime.settings.attestation(name, runtime.clock.now()),
    drillOf(machine, look),
    options.arms?.of(name),
    runsAbout(name, holder, look),
  ]);
  const silence = await silenceOf(facts, options);
  const failover = await failoverOf(facts, options);
  const eviction = await evictionOf(machine, node === "silent" ? undefined : node, options.ports);
  const timed = await timedWakesOf(name, options);
  const objections = await createObjections(look, options.guardsOver(look), "recovery")(machine);
  const readiness = await createPrediction(look)(facts, objections);
  const forecast = await forecastOf(name, node === "silent" ? undefined : node, { eviction, failover, readiness }, options);
  const [lastCrash] = await readCrashSummaries(options.runtime.store, name);
  const downtimes = downtimeRows((await displacedRecord.get(options.runtime.store, name))?.workloads ?? [], runtime.clock.now());
  const failure = look.silent.get(name);
  const isRejected = hasClusterAccessProblem(runtime);
  const member = (await apiOutageRecord.inPicture(runtime.picture))?.members[name];
  const listed = attention.filter(({ machines, run }) => {
    if (run !== undefined && run === member?.proposal?.run) return true;
    const about = runs.find(({ summary }) => summary.run === run);
    // The attention list lags by a few seconds, so leave out the entries of runs that have finished.
    return about ? about.summary.status !== "finished" : machines.includes(name);
  });
  const advice = (await readAdvice(options, [facts], listed)).get(name);
  const found: Omit<Why, "answer"> = {
    machine: name,
    now: new Date(runtime.clock.now()).toISOString(),
    attention: listed,
    ...(advice && { advice }),
    ledger,
    ...(incident && { incident }),
    ...(silence && { silence }),
    ...trusted,
    ways: await waysNow(machine, look),
    holds,
    ...(freeze && { frozen: freeze.reason }),
    ...(attested && { attested: `off, by ${personText(attested.by)} until ${attested.until}: ${attested.reason}` }),
    ...(timed.length > 0 && { timedWakes: timed }),
    ...(facts.power?.host && { host: hostLabel(facts.power.host) }),
    ...(machine.hypervisor && { guests: (await lastGuests(name, options.ports)).map((guest) => guest.name) }),
    ...(drill && { drill }),
    ...(failover && { failover }),
    ...(eviction && { eviction }),
    ...(forecast && { forecast }),
    status,
    readiness,
    versions: (await readVersions(options))(facts, status),
    refusedBoots: (arm?.refused ?? []).map(refusedBoot),
    ...(downtimes.length > 0 && { downtimes }),
    ...(lastCrash && { lastCrash }),
    left: leftOn(facts),
    silent: [...(node === "silent" && !isRejected ? ["the cluster's API"] : []), ...(failure && !failure.cause ? ["its BMC"] : [])],
    runs,
  };
  const notable = lastNotable(runs);
  const recovery = incident && notable && recoverySummary((await readJournal(runtime.store, notable.summary.subject)).entries, incident);
  const awake = await whyAwake(name, runtime.clock.now(), options.ports);
  const answer =
    answerTo(found, status) ?? silentMember(member) ?? foreignCordon(facts.node, runtime.site) ?? lastNews(found, recovery, awake);
  return { ...found, answer };
}

async function timedWakesOf(name: string, { runtime: { clock, picture } }: FleetSources): Promise<string[]> {
  const all = timedWakes(demandsIn((await picture.records("capacity")).values()), clock.now());
  return all.flatMap((one) => (one.machine === name ? timedText(one, clock.now()) : []));
}

/**
 * Unfinished runs come first: those that wait for an operator, then the run that has claimed the machine, then the rest. The newest
 * finished runs follow.
 */
async function runsAbout(name: string, holder: Claim | undefined, { runtime, runs }: FleetSources): Promise<Why["runs"]> {
  const rank = ({ run, status }: RunSummary) =>
    status === "asking" || status === "parked" ? 0 : run === holder?.run ? 1 : status === "finished" ? 3 : 2;
  const tell = createStories(runtime, runs);
  const mine: RunSummary[] = [];
  const hooks = new Set(runtime.specs.filter(({ acts, on }) => on === runFinished && acts.length === 0).map(({ id }) => id));
  for await (const run of runs.newest(name)) {
    // A function that reacts to `runFinished` runs after every run, and would crowd out the runs that changed the machine.
    if (hooks.has(run.function) && run.outcome?.status === "ok") continue;
    if (run.status === "finished" && mine.length >= recentRuns) break;
    mine.push(run);
  }
  return Promise.all(
    mine
      .toSorted((one, other) => rank(one) - rank(other))
      .map(async (listed) => {
        const { entries } = await readJournal(runtime.store, listed.subject);
        const judged = entries.findLast((entry) => entry.is === "judged" || entry.is === "intent");
        const title = judged && runtime.specs.find(({ id }) => id === listed.function)?.titles?.(judged.step)?.title;
        const last = entries.at(-1);
        const outcome = last?.is === "finished" ? outcomeOfEnd(last) : undefined;
        // The index of runs lags a moment behind the journal, and `why` is often typed right after a command with `--wait` returns.
        const summary: RunSummary = outcome ? { ...listed, status: "finished", reason: outcomeText(outcome), outcome } : listed;
        return {
          summary,
          ...(await tell(summary)),
          verdicts: judged?.verdicts ?? [],
          ...(judged && {
            act: {
              step: judged.step,
              ...(title && { title }),
              at: new Date(judged.at).toISOString(),
              ...(judged.is === "intent" && { verb: judged.verb }),
            },
          }),
          ...(outcome && { ended: summary.reason }),
        };
      }),
  );
}

type WhyFacts = Omit<Why, "answer">;

const silentMember = (member: MemberState | undefined): string | undefined =>
  member?.note && `It is not responding, nor is the Kubernetes API: ${member.note}`;

function foreignCordon(node: NodeView | undefined, site: string): string | undefined {
  if (node?.ready !== "true" || !node.unschedulable || cordonedByUs(node, site) !== undefined) return undefined;
  return `Someone else has cordoned its Node, so it takes no new pods. To undo that: ${commandText(program("kubectl", "uncordon", node.name))}`;
}

function answerTo(found: WhyFacts, status: MachineStatus): string | undefined {
  // The run itself says more than the note that a run is working on the machine.
  const waiting = found.attention.find(({ kind, severity }) => kind !== "down" || severity !== "news");
  const silent = silenceText(found);
  if (waiting) {
    // Leaves out `lightsout why`, which the reader has just typed.
    const steps = waiting.down && found.advice ? found.advice.map(({ text }) => text) : [waiting.hands ?? [], waiting.commands].flat();
    const asksToConfirm = waiting.down && found.advice?.some((step) => step.is === "manual" && step.code === "unplug");
    // Chat shows only this answer, so a request to confirm needs its command too.
    const [first, second] = steps.filter((step) => step !== commandText(lightsout("why", found.machine)));
    const next = asksToConfirm ? `${first}. To confirm: ${second}` : first;
    return `${waiting.what}${waiting.why === undefined ? "" : ` (${waiting.why})`}${silent === undefined ? "" : `. ${silent}`}${next === undefined ? "" : `. Next: ${next}`}`;
  }
  if (silent !== undefined) return silent;
  const [latest] = found.runs;
  if (latest && latest.summary.status !== "finished")
    return (waitsInVain(latest.summary, status.diagnosis) && sickness(status)) || workOf(latest.summary);
  if (found.frozen !== undefined) return `Everything is frozen: ${found.frozen}`;
  return wordFor(status, answers)?.(found) ?? sickness(status) ?? blockedRecovery(found);
}

const blockedRecovery = ({ incident, readiness }: WhyFacts): string | undefined =>
  readiness?.state === "blocked" && isFault(readiness) && incident?.state !== "open"
    ? `It cannot be recovered if it hangs: ${readiness.reason}`
    : undefined;

/** Describes an unhealthy machine. A machine that is merely unresponsive is described elsewhere. */
function sickness({ diagnosis, states }: MachineStatus): string | undefined {
  if (!diagnosis || (diagnosis.code === "silent" && states.includes("lost"))) return undefined;
  return `It is unhealthy: ${causeText(diagnosis)}. ${diagnosis.lasting ? `Next: ${nextText(diagnosis.next)}` : "This may be temporary"}`;
}

const asleep = ({ ledger, machine, timedWakes: [next] = [] }: WhyFacts): string =>
  `It is asleep (${personText(ledger.by)}: ${ledger.why}). ${next ? `It ${next}. ` : ""}To wake it now: lightsout wake ${machine}`;

const meantOff = ({ ledger: { by = "somebody", why = "no reason given", shed }, machine }: WhyFacts): string =>
  shed
    ? `It was shut down during a power failure (${why}). Lightsout starts it again when utility power is stable and the battery has recharged`
    : `It is meant to be off (${personText(by)}: ${why}). It stays off until you run: lightsout power on ${machine}`;

/** The states that explain why Lightsout leaves a machine as it is. */
const answers: Words<(found: WhyFacts) => string | undefined> = {
  quarantined: ({ ledger, machine }) => `It is quarantined: ${ledger.quarantine?.reason}. When it is safe: lightsout release ${machine}`,
  held: ({ holds }) => `It is on hold: ${holds.join("; ") || "its Node was last seen with the annotation lightsout.dev/hold"}`,
  lost: ({ incident, machine }) =>
    incident?.ended &&
    `It is not responding, and an operator stopped its recovery (${incident.ended.why}). To restart the recovery: lightsout release ${machine}`,
  asleep,
  "asleep-but-on": asleep,
  off: meantOff,
  "out-of-service": meantOff,
};

/**
 * A read-only run, such as a drift check, must not hide why the machine was restarted. The run for a machine's late return is notable,
 * because it makes the earlier failures obsolete.
 */
const isNotable = ({ act, summary }: Why["runs"][number]): boolean =>
  act !== undefined || summary.outcome?.status !== "ok" || builtinTypeOf(summary.event) === nodeReturnedLate.type;

const lastNotable = (runs: Why["runs"]): Why["runs"][number] | undefined => runs.find(isNotable) ?? runs[0];

function lastNews(
  { downtimes, incident, left, machine, now, runs, trust }: WhyFacts,
  recovery: string | undefined,
  awake: string | undefined,
): string {
  const [latest] = runs;
  if (left.length > 0) return `An earlier run left cleanup pending: ${left.join("; ")}`;
  if (trust === "observe") return "Its trust is observe: Lightsout shows what it would do, but does nothing";
  // A run that ended before the machine stopped responding says nothing about this incident.
  if (incident?.state === "open" && (!latest || Date.parse(latest.summary.updatedAt) < incident.openedAt))
    return `It has not responded for ${humanDuration(Date.parse(now) - incident.openedAt)}: ${incident.reason}`;
  const notable = lastNotable(runs);
  const news = recovery ?? resultOf(notable, machine);
  const waiting = downtimes?.find(({ ready }) => !ready);
  if (waiting) return `${news.replace(/\.$/, "")}. ${waiting.text}`;
  if (awake === undefined || incident?.state === "open") return news;
  // The result of a wake names the pods of that time, which may have ended since.
  const wasWoken = notable?.summary.outcome?.status === "ok" && builtinTypeOf(notable.summary.event) === wakeRequested.type;
  if (wasWoken) return `${machine} was woken (${notable.cause?.text}). ${awake}`;
  return notable ? `${news}. ${awake}` : awake;
}

function resultOf(notable: Why["runs"][number] | undefined, machine: string): string {
  if (!notable) return `Lightsout has no recorded activity for ${machine}`;
  const { cause, says } = notable;
  // The result of a repair already names the diagnosis that started it, so the cause is not repeated.
  const isSaid = cause?.is === "lightsout" && cause.reason !== undefined && says?.includes(cause.reason);
  return isSaid ? `${says}` : `${says} (${cause?.text})`;
}

/** What a run is doing now. A step's name says what the run looks for, not what it has found. */
function workOf({ function: name, guard, key, reason, run, status, step, title = step }: RunSummary): string {
  if (status === "asking")
    return `${name} needs approval: ${reason}${/[.?]$/.test(reason) ? "" : "."} Next: ${commandText(approvalCommand(run, step, key))}`;
  if (status === "parked") return `${name} is paused until you check the machine: ${reason}. Next: lightsout show ${run}`;
  if (guard !== undefined) return `${name} is waiting for ${guardText(guard, reason)}`;
  return `${name} is running${reason === title ? `, at the step "${title}"` : `: ${reason}`}`;
}

/** A refused boot, with its time as ISO 8601. */
export const refusedBoot = ({ address, at, why }: Refused): RefusedBoot => ({ address, at: new Date(at).toISOString(), why });
