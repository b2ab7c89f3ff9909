import { z } from "zod";
import {
  type Entry,
  interruptionOf,
  lastAct,
  type RunSummary,
  runCancelRequested,
  runResumeRequested,
  summaryWithJournal,
  switchesOff,
  switchesOn,
} from "#events";
import { isIn } from "../../inventory/port.ts";
import { accepted as acceptedSchema } from "../../operator/schema/fleet.ts";
import { entry } from "../../operator/schema/journal.ts";
import { rolloutTable } from "../../operator/schema/rollout.ts";
import { runSummary, story } from "../../operator/schema/run.ts";
import { findParked, findRun } from "../../operator/submit.ts";
import { json, type Route, type RouteRequest, route } from "../route.ts";
import { lastEventId, resumeHeaders } from "../stream.ts";
import { accepted, sendsEvent, submit } from "../submit.ts";

const filters = z.strictObject({
  status: runSummary.shape.status.optional(),
  machine: z.string().optional().describe("only the runs of these; separated by commas"),
  pool: z.string().optional(),
  rack: z.string().optional(),
  function: z.string().optional(),
  prefix: z.string().optional().describe("of the run's id"),
  limit: z.int().min(1).max(1000).default(100),
});
const cancel = z.strictObject({
  reason: z.string().optional(),
  confirm: z.string().optional().describe("the machine's name; needed if the run would leave it half installed"),
});
const resume = z.strictObject({
  step: z.string().optional(),
  word: z.enum(["happened", "did-not-happen", "abandon"]),
  confirm: z.string().optional().describe("the machine's name; needed where `abandon` would leave it half installed"),
});

/** Runs: list, look, follow, cancel, resume. */
export const runRoutes: readonly Route[] = [
  route({
    id: "listRuns",
    tag: "runs",
    method: "GET",
    path: "/v1/runs",
    needs: "viewer",
    summary: "runs, newest first",
    query: filters,
    responses: {
      200: z.strictObject({
        runs: z.array(runSummary.extend(story)),
        total: z.int().describe("how many runs match"),
        more: z.boolean().describe("whether there are more runs"),
      }),
    },
    errors: ["machine"],
    handle: list,
  }),
  route({
    id: "showRun",
    tag: "runs",
    method: "GET",
    path: "/v1/runs/:id",
    needs: "viewer",
    summary: "a run and its journal",
    responses: { 200: z.strictObject({ summary: runSummary, journal: z.array(entry), ...story }) },
    errors: ["run"],
    async handle({ operator, param }) {
      const run = await findRun(operator, param("id"));
      return json({ ...run, ...(await operator.story?.(summaryWithJournal(run.summary, run.journal))) });
    },
  }),
  route({
    id: "showRollout",
    tag: "runs",
    method: "GET",
    path: "/v1/runs/:id/rollout",
    needs: "viewer",
    summary: "the plan and the progress of a rollout",
    notes: "`rollout` is absent for any other run, and until the plan is made.",
    responses: { 200: z.strictObject({ summary: runSummary, rollout: rolloutTable.exactOptional() }) },
    errors: ["run"],
    async handle({ operator, param }) {
      // Followers ask every few seconds, and the journal is long.
      const summary = (await operator.summaryOf?.(param("id"))) ?? (await findRun(operator, param("id"))).summary;
      return json({ summary, rollout: await operator.rollout?.(summary) });
    },
  }),
  route({
    id: "followRun",
    tag: "runs",
    method: "GET",
    path: "/v1/runs/:id/events",
    needs: "viewer",
    summary: "the journal as server-sent events",
    notes:
      "Replays from the first entry, or after `Last-Event-ID`, then follows live; the stream ends after `finished`. " +
      "`event` is the entry's type and `data` is a JournalEntry as JSON; comment lines keep an idle stream alive.",
    headers: resumeHeaders,
    responses: { 200: entry },
    stream: true,
    errors: ["run", "stream"],
    handle: follow,
  }),
  route({
    ...sendsEvent("cancelRun", "runs", "unfinished", "run"),
    method: "POST",
    path: "/v1/runs/:id/cancel",
    summary: "cancels the run at its next step",
    body: cancel,
    responses: { 202: acceptedSchema.extend({ off: z.string().exactOptional().describe("the machine that the run leaves powered off") }) },
    async handle(request) {
      const run = request.param("id");
      const event = await submit(request, { type: runCancelRequested.type, data: { run, ...request.body } });
      const off = leftOff((await request.operator.run(run))?.journal ?? []);
      return accepted(event, off === undefined ? {} : { off });
    },
  }),
  route({
    ...sendsEvent("resumeRun", "runs", "unfinished", "run"),
    method: "POST",
    path: "/v1/runs/:id/resume",
    summary: "resumes a parked run by confirming whether its action happened",
    body: resume,
    responses: { 202: acceptedSchema },
    async handle(request) {
      const run = request.param("id");
      const { confirm, step, word } = request.body;
      const parked = await findParked(request.operator, run, step);
      return accepted(
        await submit(request, {
          type: runResumeRequested.type,
          data: { run, step: parked.step, word, ...(confirm !== undefined && { confirm }) },
        }),
      );
    },
  }),
];

/** The machine that a run has switched off and not on again. A journal from a backup cannot show that. */
function leftOff(journal: readonly Entry[]): string | undefined {
  if (interruptionOf(journal)?.cause === "restored") return undefined;
  const last = lastAct(journal, (verb) => switchesOff(verb) || switchesOn(verb));
  return last && switchesOn(last.verb) ? undefined : last?.machine;
}

/** Up to this many machines, the runs of each are read from the index. For more, all runs are read until enough of them match. */
const fewMachines = 64;

/** Lists runs, newest first; `prefix` finds runs by the beginning of their id. */
async function list({ operator, query: want }: RouteRequest<z.output<typeof filters>>): Promise<Response> {
  const machines = machinesOf(operator, want);
  const isNamed = ({ key, run }: Pick<RunSummary, "key" | "run">): boolean =>
    (machines?.has(key) ?? true) && run.startsWith(want.prefix ?? "");
  const newest = async (machine?: string): Promise<{ found: RunSummary[]; total: number }> => {
    const found: RunSummary[] = [];
    const counted = new Set<string>();
    let known = false;
    for await (const run of operator.runs(machine)) {
      known = true;
      // The open runs come first, so a list of these need not read months of finished runs.
      if (run.status === "finished" && want.status !== undefined && want.status !== "finished") break;
      if (!isNamed(run)) continue;
      if (want.status !== undefined && run.status !== want.status) continue;
      if (want.function !== undefined && run.function !== want.function) continue;
      counted.add(run.run);
      if (found.length < want.limit) found.push(run);
      else if (run.status === "finished" && want.function === undefined && operator.finishedRuns) {
        // Only finished runs follow, and these can be counted without reading them.
        for (const other of await operator.finishedRuns(machine)) if (isNamed(other)) counted.add(other.run);
        break;
      }
    }
    // A machine that was removed from the inventory keeps its runs. A name with neither runs nor a machine is a mistake, and `held` throws
    // the error for it.
    if (machine !== undefined && !known) await operator.held(machine);
    return { found, total: counted.size };
  };
  const oneByOne = machines && (want.machine !== undefined || machines.size <= fewMachines);
  const lists = await Promise.all(oneByOne ? [...machines].map((machine) => newest(machine)) : [newest()]);
  const found = lists.flatMap((one) => one.found);
  const total = lists.reduce((sum, one) => sum + one.total, 0);
  const shown = (lists.length === 1 ? found : found.toSorted(inOrderOfIndex)).slice(0, want.limit);
  return json({
    runs: await Promise.all(shown.map(async (run) => ({ ...run, ...(await operator.story?.(run)) }))),
    total,
    more: total > want.limit,
  });
}

/** The machines whose runs are wanted; `undefined` for all runs. */
function machinesOf(
  operator: RouteRequest["operator"],
  { machine, pool, rack }: z.output<typeof filters>,
): ReadonlySet<string> | undefined {
  const named = machine === undefined ? undefined : new Set(machine.split(","));
  if ((pool ?? rack) === undefined) return named;
  const found = operator.inventory().filter(isIn({ pool, rack }));
  return new Set(found.map(({ name }) => name).filter((name) => named?.has(name) ?? true));
}

/** Runs that have not finished come first, the last started first. Then come the others, the last finished first. */
function inOrderOfIndex(one: RunSummary, other: RunSummary): number {
  const rankOf = ({ startedAt, status, updatedAt }: RunSummary) => (status === "finished" ? `0 ${updatedAt}` : `1 ${startedAt}`);
  return rankOf(other).localeCompare(rankOf(one));
}

async function follow({ operator, headers, method, param, streams, who }: RouteRequest): Promise<Response> {
  const id = param("id");
  const after = lastEventId(headers) ?? 0;
  const { summary, journal } = await findRun(operator, id);
  const type = { "content-type": "text/event-stream" };
  // A response to HEAD has no body, and the stream of a purged journal would never end.
  if (method === "HEAD" || (summary.status === "finished" && journal.length === 0)) return new Response("", { headers: type });
  return streams.open((onEntry) => operator.follow(id, onEntry), after, who);
}
