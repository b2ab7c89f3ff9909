import {
  completeKey,
  type Entry,
  type FunctionSpec,
  forEachConcurrently,
  isFinished,
  LightsoutError,
  type RunSummary,
  runText,
  type StoreReader,
} from "#events";
import { type Outlook, outlookOf } from "#functions/shared/steps/make-safe.ts";
import { withSiteFunctions } from "../../isolation/loader.ts";
import type { Config } from "../../schema/schema.ts";
import { openReader } from "../../wire/stores.ts";
import { type DoctorFinding, ok, warning } from "./check.ts";
import { type Running, readJson, servesSite } from "./server.ts";

type OpenRun = Pick<RunSummary, "function" | "key" | "run"> & { readonly journal: readonly Entry[] };

const name = "open runs";
const atOnce = 16;
/** How many runs get a line of their own. */
const maxNamed = 20;
/** The most that the API lists at once. */
const maxListed = 1000;

/** In the order in which they are shown. */
const outlooks: Readonly<Record<Exclude<Outlook, "goes-on"> | "stranded", string>> = {
  stranded: "could not continue, because this version has no such function",
  parks: "would be brought to a safe state, then pause until you finish or undo it",
  "stays-parked": "would stay parked, and could not resume from its current step",
  finishes: "would be brought to a safe state and end without its remaining steps, or pause if that is not possible",
  "follows-children": "would restart after its child runs end, or pause if one of them fails",
  anew: "would restart, and repeat its approval requests",
};

/** Says what this version would do with each run that is open now. Finds nothing if there is none, or if the check of the store has failed. */
export async function checkOpenRuns(config: Config, running: Running | undefined, token: string | undefined): Promise<DoctorFinding[]> {
  const runs = await openRuns(config, running, token);
  if (runs.length === 0) return [];
  // The check of the configuration reports functions that cannot be loaded.
  const functions = await withSiteFunctions(config, (loaded) => loaded).catch(() => undefined);
  return functions ? judgeOpenRuns(runs, functions) : [];
}

/** A warning for each run that would not simply go on, the worst first. */
function judgeOpenRuns(runs: readonly OpenRun[], functions: readonly FunctionSpec[]): DoctorFinding[] {
  const specs = new Map(functions.map((spec) => [spec.id, spec]));
  const open = runs.filter(({ journal }) => journal.length > 0 && !isFinished(journal));
  const groups = Map.groupBy(open, ({ function: id, journal }) => {
    const spec = specs.get(id);
    return spec ? outlookOf(spec, journal) : "stranded";
  });
  const disturbed = Object.entries(outlooks).flatMap(([outlook, text]) =>
    (groups.get(outlook as keyof typeof outlooks) ?? []).map(({ function: id, key, run }) =>
      warning(
        name,
        `${runText({ function: id, key }, "of")} (run ${run}) ${text}`,
        `If possible, let the run finish before you upgrade: lightsout show ${run}`,
      ),
    ),
  );
  const [more, calm] = [disturbed.length - maxNamed, groups.get("goes-on")?.length ?? 0];
  return [
    ...disturbed.slice(0, maxNamed),
    ...(more > 0
      ? [warning(name, `${more} more could not resume from their current step`, "Let these runs finish before you upgrade: lightsout runs")]
      : []),
    ...(calm > 0 ? [ok(name, `${calm} would continue normally with this version`)] : []),
  ];
}

async function openRuns(config: Config, running: Running | undefined, token: string | undefined): Promise<OpenRun[]> {
  const reader = await openReader(config).catch((error: unknown) => {
    if (error instanceof LightsoutError) return error;
    throw error;
  });
  if (!(reader instanceof LightsoutError)) return await inStore(reader).finally(() => reader.close());
  const canAsk = reader.code === "LO_STORE_OWNED" && servesSite(running, config.site) && running.about;
  return canAsk ? await atServer(running, token) : [];
}

async function withJournals(runs: readonly RunSummary[], read: (run: RunSummary) => Promise<readonly Entry[]>): Promise<OpenRun[]> {
  const found: OpenRun[] = [];
  await forEachConcurrently([...runs.entries()], atOnce, async ([index, run]) => {
    found[index] = { ...run, journal: await read(run) };
  });
  return found;
}

async function inStore(reader: StoreReader): Promise<OpenRun[]> {
  const open: RunSummary[] = [];
  for await (const { key, value } of reader.entries("runs")) {
    const run = value as unknown as RunSummary;
    // The first release kept finished runs among the others.
    if (key !== completeKey && run.status !== "finished") open.push(run);
  }
  return await withJournals(open, async ({ subject }) => (await reader.journal(subject)).map(({ data }) => data as unknown as Entry));
}

/** Uses only requests that every release answers. */
async function atServer(running: Running, token: string | undefined): Promise<OpenRun[]> {
  const ask = async <Answer>(path: string): Promise<Answer> => {
    const answer = await readJson<Answer>(path, running, token);
    if (answer) return answer;
    const hint = "Set a token in LIGHTSOUT_TOKEN, or stop that Lightsout: doctor then reads its store";
    throw new LightsoutError("LO_DOCTOR_RUNS", `the Lightsout at ${running.url} does not answer GET ${path}`, { hint });
  };
  const statuses = ["parked", "asking", "waiting", "running", "queued"];
  const lists = await Promise.all(statuses.map((status) => ask<{ runs: RunSummary[] }>(`/v1/runs?status=${status}&limit=${maxListed}`)));
  // A run may change its status between two requests.
  const open = new Map(lists.flatMap(({ runs }) => runs.map((run) => [run.run, run] as const)));
  return await withJournals([...open.values()], async ({ run }) => (await ask<{ journal: Entry[] }>(`/v1/runs/${run}`)).journal);
}
