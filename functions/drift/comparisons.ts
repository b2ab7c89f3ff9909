import { bucketCopy, driftCheckRequested, hourMs, singleRecord, stableId, type Worker } from "#events";
import { isOnTrial, type Trial, trialRecord } from "../fleet/trials.ts";
import { differs, type Survey, type Surveyed } from "./survey.ts";
import { tokenOf, tokensIn } from "./tokens.ts";

/** The states in which machines were last compared, and the run that did it. */
interface Compared {
  readonly tokens: string;
  readonly run: string | undefined;
  readonly at: number;
}

const comparedRecord = singleRecord<Compared>("seen", "drift.compared");
/** An event whose run has not begun after this long will get none. */
export const beginsWithinMs = 600_000;

/**
 * Has those machines compared whose declared or running configuration has changed since their last comparison: all of them if rollouts are
 * proposed, and otherwise those with a reported difference, so that it ends with its cause. Returns whether the reports are up to date.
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

/** Has a machine compared when the time is over for a trial that no run has seen to its end. */
export async function compareAfterTrials({ machines }: Survey, { accept, runtime }: Worker): Promise<void> {
  const { clock, picture, store } = runtime;
  const seen = await bucketCopy(picture, "seen");
  for (const one of machines) {
    const machine = one.machine.name;
    const trial = trialRecord.in(seen, machine);
    if (!trial || trial.isCompared || isOnTrial(trial, clock.now()) || one.seen.node?.ready !== "true") continue;
    await requestCheck({ machine }, stableId("trial", machine, trial.startedAt), { accept, runtime });
    const compared = (now: Trial | undefined): Trial | undefined =>
      now?.startedAt === trial.startedAt ? { ...now, isCompared: true } : undefined;
    await trialRecord.change(store, machine, compared);
  }
}

const requestCheck = (data: object, id: string, { accept, runtime }: Pick<Worker, "accept" | "runtime">): ReturnType<Worker["accept"]> =>
  accept({ type: driftCheckRequested.type, lsowner: "lightsout", data, origin: "operator", source: `lightsout/${runtime.site}/drift`, id });

/** All that a comparison depends on. Nothing tells of a changed boot device, so a wrong one is read again every hour. */
function stateOf(one: Surveyed, now: number): string {
  const { configuration, declared, machine, seen } = one;
  const hour = differs(one, "boot-order") && Math.floor(now / hourMs);
  const versions = [declared.installer, declared.extensions, declared.kubernetes, seen.talos, seen.kubernetes, seen.build?.schematic];
  return tokenOf(machine.name, configuration, versions, hour);
}
