import type { Arms, Refused } from "#adapters/netboot/port.ts";
import type { OperatorApi, RefusedBoot, Why } from "#adapters/operator/port.ts";
import {
  type AttentionEntry,
  type Claim,
  displacedRecord,
  downtimeRows,
  hostLabel,
  outcomeOfEnd,
  outcomeText,
  personText,
  type RunSummary,
  readJournal,
  runFinished,
} from "#events";
import { readVersions } from "../drift/probes/machine-versions.ts";
import { readCrashSummaries } from "../monitoring/crashes/records.ts";
import { evictionOf } from "../recovery/controllers/eviction/why.ts";
import { timedText, timedWakes } from "../scaling/planner/timed-wakes.ts";
import { whyAwake } from "../scaling/planner/why-awake.ts";
import { statusOf } from "../shared/fleet/status.ts";
import { lastGuests } from "../shared/probes/guests.ts";
import { apiOutageRecord } from "../shared/records/control-plane.ts";
import { lastEndedOutage } from "../shared/records/outages.ts";
import { demandsIn } from "../shared/records/scaling.ts";
import { cannotBeCut } from "../shared/rules/ways.ts";
import { readAdvice } from "./advice.ts";
import { failoverOf } from "./failover.ts";
import { type FleetSources, viewFleet } from "./fleet-view.ts";
import { forecastOf } from "./forecast.ts";
import { drillOf, holdsOn, leftOn, trustedNow, waysNow } from "./machine-state.ts";
import { createObjections } from "./objections.ts";
import { hasClusterAccessProblem } from "./readiness/access.ts";
import { createPrediction } from "./readiness/predict.ts";
import type { SurveySources } from "./readiness/survey.ts";
import { recoverySummary, restartSummary } from "./recovery-summary.ts";
import { readShownFacts } from "./shown-facts.ts";
import { silenceOf, silenceText } from "./silence.ts";
import { createStories } from "./story.ts";
import { answerTo, foreignCordon, isNotable, lastNews, lastNotable, silentMember } from "./why-answer.ts";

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
  const isDown = incident?.state === "open" || silence !== undefined || member?.note !== undefined || listed.some(({ down }) => down);
  const leading = isDown ? listed.filter(isAboutOutage) : listed;
  const advice = (await readAdvice(options, [facts], listed)).get(name);
  const found: Omit<Why, "answer"> = {
    machine: name,
    now: new Date(runtime.clock.now()).toISOString(),
    attention: [...new Set([...leading, ...listed])],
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
  const restart = isDown ? undefined : restartSummary(await lastEndedOutage(options.runtime.store, name), runs.find(isNotable)?.summary);
  const awake = await whyAwake(name, runtime.clock.now(), options.ports);
  const answer =
    answerTo({ ...found, attention: leading }, status, silenceText(found, cannotBeCut(machine))) ??
    silentMember(member) ??
    foreignCordon(facts.node, runtime.site) ??
    lastNews(found, restart ?? recovery, awake);
  return { ...found, answer, ...(isDown && leading.length === 0 && { outage: answer }) };
}

/** While a machine is down, a standing problem such as drift must not hide the outage. */
const isAboutOutage = ({ down, run }: AttentionEntry): boolean => down === true || run !== undefined;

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

/** A refused boot, with its time as ISO 8601. */
export const refusedBoot = ({ address, at, why }: Refused): RefusedBoot => ({ address, at: new Date(at).toISOString(), why });
