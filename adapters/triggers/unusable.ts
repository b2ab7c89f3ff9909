import { dayMs, harmless, isSameJson, lightsout, type Problem, type RuntimeContext, singleRecord } from "#events";

/** The alerts that a rule matches and that made no event. `at` is when each arrived last. */
type Unusable = readonly { readonly id: string; readonly problem: string; readonly at: number }[];

const unusableRecord = singleRecord<Unusable>("seen", "alerts.unusable");
/** A wrong label can affect every alert of a hall, and a few of them show what is wrong. */
const maxKept = 50;
const maxShown = 3;
/** A sender may never say that an alert is resolved. It repeats one that still fires, by default every four hours. */
const keptMs = dayMs;

/** Stores what is wrong with alerts, by fingerprint. `undefined` removes an alert's record. */
export async function noteUnusable(
  { clock, store }: Pick<RuntimeContext, "clock" | "store">,
  problems: ReadonlyMap<string, string | undefined>,
): Promise<void> {
  const at = clock.now();
  const fresh = [...problems].flatMap(([id, problem]) => (problem ? [{ id, problem: harmless(problem).slice(0, 300), at }] : []));
  await unusableRecord.change(store, (before = []) => {
    const next = [...fresh, ...before.filter(({ id }) => !problems.has(id))].slice(0, maxKept);
    return isSameJson(before, next) ? undefined : next;
  });
}

/** One entry for the attention list while there are alerts that Lightsout should look into and cannot. */
export async function findUnusable({ clock, picture }: Pick<RuntimeContext, "clock" | "picture">): Promise<Problem[]> {
  const kept = (await unusableRecord.inPicture(picture)) ?? [];
  const problems = kept.flatMap(({ at, problem }) => (clock.now() - at < keptMs ? problem : [])).toSorted();
  if (problems.length === 0) return [];
  const count = problems.length === 1 ? "an alert" : `${problems.length}${problems.length === maxKept ? " or more" : ""} alerts`;
  const what = `Lightsout cannot use ${count}: compare the labels with the machines and with alertmanager in lightsout.yaml`;
  const why = problems.slice(0, maxShown).join("; ");
  return [{ kind: "alerts", severity: "normal", what, why, machines: [], commands: [lightsout("machines"), lightsout("doctor")] }];
}
