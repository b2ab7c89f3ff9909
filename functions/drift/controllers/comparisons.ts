import { bucketCopy, driftCheckRequested, hourMs, singleRecord, stableId, type Worker } from "#events";
import { isOnTrial, type Trial, trialRecord } from "../../shared/fleet/trials.ts";
import { tokenOf, tokensIn } from "../../shared/rules/digest-tokens.ts";
import { differs, type Survey, type Surveyed } from "./survey.ts";

/** The states in which machines were last compared, and the run that did it. */
interface Compared {
  readonly tokens: string;
  readonly run: string | undefined;
  readonly at: number;
}

const comparedRecord = singleRecord<Compared>("seen", "drift.compared");
/** If an event's run has not started after this long, assume that it never will. */
export const beginsWithinMs = 600_000;

/**
 * Requests a drift check for the machines whose declared or running configuration has changed since their last check. If rollouts are
 * proposed, this covers all machines. Otherwise it covers only machines with a reported difference, so that the report is cleared once its
 * cause is gone. Returns whether the reports are up to date.
 */
export async function compareChanged({ machines }: Survey, proposes: boolean, { accept, runs, runtime }: Worker): Promise<boolean> {
  const { clock, store } = runtime;
  const now = clock.now();
  const watched = machines.filter((one) => proposes || differs(one, "configuration", "extensions", "boot-order"));
  if (watched.length === 0) return true;
  const last = await comparedRecord.get(store);
  const run = last?.run === undefined ? undefined : await runs.get(last.run, "fleet");
  if (run ? run.status !== "finished" : last && now - last.at < beginsWithinMs) return false;
  const known = new Set(tokensIn(last?.tokens ?? ""));
  const states = watched.map((one) => ({ name: one.machine.name, token: stateOf(one, now), serves: one.seen.node?.ready === "true" }));
  const due = states.filter(({ serves, token }) => serves && !known.has(token)).map(({ name }) => name);
  if (due.length === 0) return true;
  const tokens = states.flatMap(({ serves, token }) => (serves || known.has(token) ? token : [])).join("");
  const data = due.length === machines.length ? {} : { machines: due };
  const accepted = await requestCheck(data, stableId("compare", last?.run ?? "", tokens), { accept, runtime });
  await comparedRecord.change(store, () => ({ tokens, run: accepted.runs[0], at: now }));
  return false;
}

/** Requests a drift check for each machine whose configuration trial has timed out without any run seeing its end. */
export async function compareAfterTrials({ machines }: Survey, { accept, runtime }: Worker): Promise<void> {
  const { clock, picture, store } = runtime;
  const seen = await bucketCopy(picture, "seen");
  for (const surveyed of machines) {
    const machine = surveyed.machine.name;
    const trial = trialRecord.in(seen, machine);
    if (!trial || trial.isCompared || isOnTrial(trial, clock.now()) || surveyed.seen.node?.ready !== "true") continue;
    await requestCheck({ machine }, stableId("trial", machine, trial.startedAt), { accept, runtime });
    const compared = (now: Trial | undefined): Trial | undefined =>
      now?.startedAt === trial.startedAt ? { ...now, isCompared: true } : undefined;
    await trialRecord.change(store, machine, compared);
  }
}

const requestCheck = (data: object, id: string, { accept, runtime }: Pick<Worker, "accept" | "runtime">): ReturnType<Worker["accept"]> =>
  accept({ type: driftCheckRequested.type, lsowner: "lightsout", data, origin: "operator", source: `lightsout/${runtime.site}/drift`, id });

/**
 * A digest of everything that a drift check depends on. No event announces a changed boot device, so a wrong boot device is checked again
 * every hour.
 */
function stateOf(surveyed: Surveyed, now: number): string {
  const { configuration, declared, machine, seen } = surveyed;
  const hour = differs(surveyed, "boot-order") && Math.floor(now / hourMs);
  const versions = [declared.installer, declared.extensions, declared.kubernetes, seen.talos, seen.kubernetes, seen.build?.schematic];
  return tokenOf(machine.name, configuration, versions, hour);
}
