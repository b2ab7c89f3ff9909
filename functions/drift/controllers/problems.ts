import {
  type Advice,
  afterRefusal,
  bucketCopy,
  byHand,
  type Command,
  dayMs,
  endingText,
  followEndings,
  followRefusals,
  isAsleep,
  type LedgerEntry,
  lightsout,
  listed,
  outcomeOfRun,
  type Problem,
  type ProblemSource,
  plural,
  type RunOutcome,
  type RunSummary,
  type RuntimeContext,
  type StoredEntry,
} from "#events";
import { healthRecord } from "../../shared/records/diagnosis.ts";
import { upgradeObstacle } from "../../shared/rules/upgrade/upgrade-path.ts";
import type { Difference } from "../rules/differences.ts";
import { findFailedRollouts } from "./failed-rollouts.ts";
import { type Proposal, readProposals, standingOf } from "./standing.ts";
import { changing, differs, type Survey, type Surveyed, type Surveying } from "./survey.ts";
import { type Kind, kinds, targetsOf } from "./targets.ts";

/** The source name under which drift problems are stored. */
export const driftSource = "drift";

type Aspect = Difference["of"];

/** One difference of one machine, and the proposal that covered it without fixing it, if any. */
interface Case {
  readonly of: Surveyed;
  readonly difference: Difference;
  readonly proposal: Proposal | undefined;
}

const kindOf: Partial<Record<Aspect, Kind>> = { talos: "talos", image: "talos", kubernetes: "kubernetes", configuration: "configuration" };

const versions: readonly Aspect[] = ["talos", "talos-ahead", "kubernetes", "kubernetes-ahead"];

/**
 * How long a difference must last before it is reported. Versions are exempt, because the fleet picture shows them at once. Other values
 * may lag behind the run that fixed them.
 */
const lagMs = 60_000;
const maxNamed = 20;

/**
 * Lists the drift that no run or proposal is handling, with one problem for all machines that have the same difference. Also lists failed
 * rollouts.
 */
export function findDrift(survey: () => Promise<Survey | undefined>, runtime: RuntimeContext, ports: Surveying): ProblemSource {
  const readRefusals = followRefusals(runtime, refusalMs);
  const readFailedApplies = followEndings(runtime, dayMs, isFailedApply);
  const readFailed = findFailedRollouts(runtime);
  return async () => {
    const found = await survey();
    if (!found) return undefined;
    const failed = await readFailed(found.openRuns);
    if (found.machines.every(({ differences }) => differences.length === 0)) return failed;
    const proposals = ports.policy.upgrade.propose ? await readProposals(runtime) : undefined;
    const byCause = Map.groupBy(unattended(found, proposals), ({ difference: { declared, of } }) =>
      versions.includes(of) || of === "image" ? `${of}/${declared}` : of,
    );
    const [unfit, refusals] = await Promise.all([unfitOf(found, runtime), readRefusals()]);
    const seen = await bucketCopy(runtime.picture, "seen");
    // `config apply` can also correct an unhealthy machine, as long as its Talos answers and no such attempt has failed.
    const tried = new Set((await readFailedApplies()).map(({ key }) => key));
    const uncorrectable = new Set(unfit.values().filter((name) => tried.has(name) || healthRecord.in(seen, name)?.os?.talos !== "ours"));
    const unfitFor = ([first]: readonly Case[]): ReadonlySet<string> => (first?.difference.of === "configuration" ? uncorrectable : unfit);
    const drift = [...byCause].map(([subject, cases]) =>
      afterRefusal(problemOf(subject, cases as [Case, ...Case[]], found, unfitFor(cases)), lastRefusal(cases, refusals)),
    );
    // Do not list a failed proposed rollout twice: the problem for the remaining drift already names its run.
    const named = new Set([...byCause.values()].flat().map(({ proposal }) => proposal?.run));
    return [...drift, ...failed.filter(({ subject }) => !named.has(subject))];
  };
}

const isFailedApply = (run: RunSummary): boolean => run.function === "config-apply" && outcomeOfRun(run)?.status === "failed";

const mendedBy: Readonly<Record<Kind, readonly string[]>> = {
  talos: ["upgrade", "rollout"],
  kubernetes: ["component-upgrade", "kubernetes-upgrade"],
  configuration: ["config-apply", "config-rollout"],
};

/** How long a refused change is mentioned. After this time, the cause of the refusal, such as unhealthy storage, may be gone. */
const refusalMs = 3_600_000;

function lastRefusal(cases: readonly Case[], refusals: readonly RunSummary[]): RunSummary | undefined {
  const kind = cases[0] && kindOf[cases[0].difference.of];
  if (!kind || refusals.length === 0) return undefined;
  const keys = new Set(["cluster", ...cases.flatMap(({ of: { machine } }) => [machine.name, machine.pool])]);
  return refusals.findLast((run) => keys.has(run.key) && mendedBy[kind].includes(run.function));
}

/** The machines for which a change would be refused: they are neither Ready nor asleep, or they have another open problem. */
async function unfitOf({ machines }: Survey, { picture }: RuntimeContext): Promise<ReadonlySet<string>> {
  const [entries, ledger] = await Promise.all([picture.records<StoredEntry>("attention"), picture.records<LedgerEntry>("ledger")]);
  const troubled = [...entries.values()].flatMap(({ value }) =>
    value.source === driftSource || value.kind === "firmware-drift" || value.severity === "news" ? [] : value.machines,
  );
  const asleep = new Set([...ledger.values()].flatMap(({ value }) => (isAsleep(value) ? value.machine : [])));
  const away = machines.flatMap(({ machine: { name }, seen }) => (seen.node?.ready === "true" || asleep.has(name) ? [] : name));
  return new Set([...troubled, ...away]);
}

const onceHealthy = (machine: string, command: Command): Advice =>
  byHand(`First make sure that ${machine} is healthy and has no other open problem`, machine, command);

function unattended({ machines, openRuns, someFollow }: Survey, proposals: readonly Proposal[] | undefined): Case[] {
  const keysOf = (functions: readonly string[]) => new Set(openRuns.flatMap((run) => (functions.includes(run.function) ? run.key : [])));
  const busy = keysOf([...changing.one, "drift-repair"]);
  const talos = keysOf(["rollout", "bootstrap"]);
  const kubernetes = keysOf(["kubernetes-upgrade", "bootstrap"]);
  const rolling: Partial<Record<Aspect, ReadonlySet<string>>> = {
    talos,
    "talos-ahead": talos,
    image: talos,
    kubernetes,
    "kubernetes-ahead": kubernetes,
    configuration: keysOf(changing.many),
  };
  const targets = targetsOf(proposals ? machines : [], someFollow);
  const { proposalOf, waiting } = standingOf(targets, proposals ?? []);
  const coming = new Set(waiting.flatMap((next) => next.targets.map(({ of }) => `${next.kind} ${of.machine.name}`)));
  const proposed = new Map(kinds.flatMap((kind) => targets[kind].map((one) => [`${kind} ${one.of.machine.name}`, proposalOf(one)])));
  return machines.flatMap((of) =>
    of.differences.flatMap((difference) => {
      const { name, pool } = of.machine;
      const key = `${kindOf[difference.of]} ${name}`;
      const rollouts = rolling[difference.of];
      const proposal = proposed.get(key);
      const isProposed = coming.has(key) || (proposal && !proposal.outcome);
      return isProposed || busy.has(name) || rollouts?.has("cluster") || rollouts?.has(pool) ? [] : [{ of, difference, proposal }];
    }),
  );
}

function problemOf(subject: string, cases: readonly [Case, ...Case[]], survey: Survey, unfit: ReadonlySet<string>): Problem {
  const { declared, of: aspect } = cases[0].difference;
  const machines = cases.map(({ of }) => of.machine.name).toSorted();
  const running = listed([...new Set(cases.map(({ difference }) => difference.running))]);
  const who = (one: string, many: string) => `${listed(machines)} ${plural(machines.length, one, many)}`;
  const runs = who("runs", "run");
  const some = machines.slice(0, maxNamed);
  const proposal = cases.findLast((one) => one.proposal)?.proposal;
  const problem = (what: string, commands: readonly Command[], more: Partial<Problem> = {}): Problem => ({
    kind: "drift",
    subject,
    severity: "normal",
    what,
    machines,
    commands: proposal ? [...commands, lightsout("show", proposal.run)] : commands,
    afterMs: versions.includes(aspect) ? 0 : lagMs,
    ...more,
    ...(proposal?.outcome && { why: whyNotRolledOut(proposal.outcome) }),
  });
  const advised = (what: string, { commands, ...hands }: Advice): Problem => problem(what, commands, hands);
  const whenFit = (command: Command): Advice => {
    const first = machines.find((name) => unfit.has(name));
    return first === undefined ? { commands: [command] } : onceHealthy(first, command);
  };
  switch (aspect) {
    case "talos":
    case "image":
      return advised(
        `${runs} ${aspect === "talos" ? "Talos " : ""}${running}, but ${declared} is declared`,
        upgradeAdvice(cases, survey, unfit),
      );
    case "kubernetes":
      return advised(
        `${runs} Kubernetes ${running}, but ${declared} is declared`,
        whenFit(lightsout("kubernetes-upgrade", undefined, "--to", declared)),
      );
    case "talos-ahead":
    case "kubernetes-ahead": {
      const [name, key] = aspect === "talos-ahead" ? ["Talos", "talos.version"] : ["Kubernetes", "talos.kubernetes"];
      const hands = `Update ${key} in lightsout.yaml to ${running}: nothing is downgraded, but a rebuild would install ${declared}`;
      return problem(`${runs} ${name} ${running}, newer than the declared ${declared}`, [lightsout("config check")], { hands });
    }
    case "configuration": {
      const { commands, ...hands } = whenFit(
        machines.length > maxNamed ? lightsout("config apply", undefined, "--all") : lightsout("config apply", ...some),
      );
      return problem(
        `${runs} a configuration that differs from the declared one`,
        [...commands, lightsout("config diff", machines[0])],
        hands,
      );
    }
    default: {
      const what = `${who("differs", "differ")} from the declaration in ${aspect === "boot-order" ? "the boot device" : `the ${aspect}`}`;
      const why = `${cases[0].of.machine.name} has ${cases[0].difference.running}; declared: ${declared}`;
      return problem(what, [lightsout("drift", ...some, "--wait")], { why, hands: handsFor(aspect) });
    }
  }
}

function handsFor(aspect: Aspect): string {
  if (aspect === "boot-order") return "Remove the boot override in the BMC";
  if (aspect === "extensions") return "List the schematic's extensions in lightsout.yaml, or declare a different schematic";
  return `Set them with kubectl, or add ${aspect} to drift.repair in lightsout.yaml and compare again`;
}

function whyNotRolledOut(outcome: RunOutcome): string {
  const ended = outcome.status === "ok" ? "did not fix this" : `ended as ${outcome.status}`;
  return [`The proposed rollout ${ended}, and will not be proposed again`, endingText(outcome)].filter(Boolean).join(": ");
}

/**
 * Chooses the upgrade commands to suggest. A rollout skips machines that need `--confirm`, and does not start if it includes a machine that
 * is ahead of the declared version, is unhealthy or has rolled back.
 */
function upgradeAdvice(cases: readonly Case[], { machines }: Survey, unfit: ReadonlySet<string>): Advice {
  const all = cases.map(({ of }) => of);
  const confirmed = ({ machine: { name } }: Surveyed) => lightsout("upgrade", name, "--confirm", name);
  for (const one of all) {
    const { declared, hasRolledBack, machine, seen } = one;
    const step = { from: seen.talos ?? declared.version, to: declared.version, kubernetes: seen.kubernetes, gpus: 0 };
    const obstacle = upgradeObstacle(step);
    if (obstacle) return byHand(`Declare a version that ${machine.name} can be upgraded to: ${obstacle}`, machine.name);
    if (hasRolledBack) return byHand(`Find out why ${machine.name} rolled back before you try again`, machine.name, confirmed(one));
  }
  const fewControlPlanes = machines.filter(({ machine }) => machine.role === "control-plane").length <= 2;
  const needsName = ({ machine }: Surveyed) => machine.carriesLightsout || (fewControlPlanes && machine.role === "control-plane");
  const fit = all.filter(({ machine }) => !unfit.has(machine.name));
  const [first] = all;
  if (first && fit.length === 0)
    return onceHealthy(first.machine.name, needsName(first) ? confirmed(first) : lightsout("upgrade", first.machine.name));
  const named = fit.filter(needsName);
  const others = fit.filter((one) => !needsName(one)).map(({ machine }) => machine);
  if (named[0] && others.length === 0)
    return byHand(
      "Plan for downtime: the cluster or Lightsout is unavailable during this upgrade",
      named[0].machine.name,
      ...named.map(confirmed),
    );
  const [pool, ...morePools] = new Set(others.map((machine) => machine.pool));
  const scope = morePools.length > 0 ? machines : machines.filter(({ machine }) => machine.pool === pool);
  const byName = others.length === 1 || scope.some((one) => differs(one, "talos-ahead") || unfit.has(one.machine.name));
  const names = others.slice(0, maxNamed).map(({ name }) => name);
  // Without --rollout, the named machines would be upgraded without a canary or an approval request.
  const some = [...names, ...(names.length > 1 ? ["--rollout"] : [])];
  const group = pool === undefined || morePools.length > 0 ? ["--all"] : ["--pool", pool];
  const upgrade = byName ? lightsout("upgrade", ...some) : lightsout("upgrade", undefined, ...group);
  return { commands: [upgrade, ...named.map(confirmed)] };
}
