import type { RolloutTable, RunStory } from "#adapters/operator/port.ts";
import type { Entry, RunSummary } from "#events";
import { summaryWithJournal, waitsFor } from "#plain";
import { showChildRequests } from "./child-requests.ts";
import { segment } from "./client.ts";
import type { Exit } from "./failure.ts";
import { Failure } from "./failure.ts";
import { createJournalPrinter, nextLines, saysOf } from "./journal.ts";
import type { Line } from "./layout.ts";
import { findRollout, newsLines, type RolloutRun, readRollout, rolloutLines } from "./rollout.ts";
import type { Shell } from "./shell.ts";
import { paint, timeText } from "./text.ts";

/** A run and its journal. */
export interface Run extends Partial<RunStory> {
  readonly summary: RunSummary;
  readonly journal: readonly Entry[];
}

const beginMs = 30_000;
/** A step that takes longer than this is shown while it is in progress. */
const slowMs = 2000;
const maxDisconnects = 5;

/** Reads a run and its journal. The server's summary says `finished` only after the run's cleanup, so the journal decides. */
export async function readRun(shell: Shell, run: string): Promise<Run> {
  const found = await shell.client.get<Run>(`/v1/runs/${segment(run)}`);
  return { ...found, summary: summaryWithJournal(found.summary, found.journal) };
}

/** Reads the run of an event that was just accepted. Retries until the run exists, because it may start a moment later. */
async function begun(shell: Shell, run: string): Promise<Run> {
  const start = shell.clock.mono();
  for (;;) {
    const late = shell.clock.mono() - start > beginMs;
    try {
      const found = await readRun(shell, run);
      // Only the journal knows the cause.
      if (late || !found.cause || found.journal.length > 0 || found.summary.status === "finished") return found;
      await shell.clock.sleep(20);
    } catch (error) {
      if (!(error instanceof Failure) || error.code !== "LO_UNKNOWN_RUN" || late) throw error;
      await shell.clock.sleep(200);
    }
  }
}

interface WatchOptions {
  readonly untilPerson: boolean;
  readonly all?: boolean | undefined;
  readonly answered?: Entry["id"] | undefined;
}

/**
 * Shows a run's progress until it has finished, or with `untilPerson` until it waits for a person. After a broken connection it continues
 * where it stopped. The exit code is `failed` for a run that ended in any other way than `ok`. The question `answered` is not
 * shown again. The request of a child run is shown, but does not end the wait: scripts rely on getting the result of the whole run.
 */
export async function watch(shell: Shell, run: string, options: WatchOptions): Promise<{ exit: Exit } & Run> {
  const first = await begun(shell, run);
  const rollout = options.all ? undefined : await findRollout(shell, first.summary);
  const ended = new AbortController();
  const following = rollout ? watchRollout(shell, rollout, options.untilPerson) : watchJournal(shell, run, first, options);
  const [result] = await Promise.all([following.finally(() => ended.abort()), showChildRequests(shell, run, ended.signal)]);
  return result;
}

async function watchJournal(shell: Shell, run: string, { cause }: Run, options: WatchOptions): Promise<{ exit: Exit } & Run> {
  let last = "";
  let breaks = 0;
  const printer = createJournalPrinter((...lines) => shell.say(...lines), shell.clock.now(), { cause, all: options.all, slowMs });
  for (;;) {
    for await (const sent of shell.client.events(`/v1/runs/${segment(run)}/events`, last)) {
      last = sent.id;
      breaks = 0;
      const entry = JSON.parse(sent.data) as Entry;
      if (entry.id === options.answered) continue;
      printer.add(entry);
      const stops = entry.is === "parked" || entry.is === "asked";
      if (!stops && entry.is !== "finished") continue;
      const now = await readRun(shell, run);
      const waiting = waitsFor(now.journal);
      if (entry.is === "finished") return { exit: entry.status === "ok" ? "ok" : "failed", ...now };
      if (!waiting || waiting.id !== entry.id) continue;
      shell.say("", ...nextLines(now.summary, waiting));
      if (options.untilPerson) return { exit: "person", ...now };
    }
    const now = await readRun(shell, run);
    if (now.summary.status === "finished" && now.journal.length === 0) return { exit: "failed", ...now };
    breaks += 1;
    if (breaks > maxDisconnects) {
      throw new Failure("unreachable", `The connection that shows the progress of run ${run} broke ${breaks} times`, {
        hint: `The run continues; check it with: lightsout show ${run}`,
      });
    }
    await shell.clock.sleep(500);
  }
}

/** Follows a rollout by its table: that first and last, and between them a line for each machine whose state changes. */
async function watchRollout(shell: Shell, first: RolloutRun, untilPerson: boolean): Promise<{ exit: Exit } & Run> {
  const { run } = first.summary;
  const readings = poll(shell, () => readRollout(shell, run))[Symbol.asyncIterator]();
  let shown: RolloutTable | undefined;
  let told: string | undefined;
  for (let now = first; ; now = (await readings.next()).value) {
    const { rollout, summary } = now;
    const isOver = summary.status === "finished";
    if (rollout && shown) {
      const time = paint("dim", timeText(shell.clock.now(), shell.clock.now()));
      shell.say(...newsLines(shown, rollout).map((line) => `${time}  ${line}`));
    }
    if (rollout && (!shown || isOver)) shell.say("", ...rolloutLines(rollout, summary.reason));
    shown = rollout;
    if (isOver || (["asking", "parked"].includes(summary.status) && told !== summary.reason)) {
      const whole = { ...(await readRun(shell, run)), ...(rollout && { rollout }) };
      const [end, waiting] = [whole.journal.at(-1), waitsFor(whole.journal)];
      if (isOver) shell.say(saysOf(whole));
      if (isOver) return { exit: end?.is === "finished" && end.status === "ok" ? "ok" : "failed", ...whole };
      if (!waiting) continue;
      shell.say("", ...nextLines(whole.summary, waiting));
      if (untilPerson) return { exit: "person", ...whole };
    } else if (told !== summary.reason && told !== undefined && isHeldUp(now)) shell.say(`waiting  ${summary.reason}`);
    told = summary.reason;
  }
}

/** Whether a rollout waits although no machine is at work, such as for storage or for the end of quiet hours. */
const isHeldUp = ({ rollout, summary }: RolloutRun): boolean =>
  summary.status === "waiting" && !rollout?.rows.some(({ state }) => ["under-way", "waiting", "asking", "soaking"].includes(state));

/** The entries after which a run no longer only looks. */
const decisive: readonly Entry["is"][] = ["asked", "parked", "intent", "waiting"];

/** Looks for about a second at how a run begins. `undefined` if it has not got far by then: the order stands all the same. */
export async function beginningOf(shell: Shell, run: string): Promise<Run | undefined> {
  for (const pauseMs of [20, 40, 80, 160, 320, 640]) {
    await shell.clock.sleep(pauseMs);
    const now = await readRun(shell, run).catch(() => undefined);
    if (now?.summary.status === "finished" || now?.journal.some(({ is }) => decisive.includes(is))) return now;
  }
  return undefined;
}

const everyMs = 2000;

/** Reads repeatedly for `--watch`, until the program is ended. Continues after a restart of the server. */
export async function* poll<Answer extends object>(shell: Shell, read: () => Promise<Answer>): AsyncIterable<Answer> {
  let reachable = true;
  for (;;) {
    await shell.clock.sleep(everyMs);
    const now = await read().catch((error: unknown) => {
      if (!(error instanceof Failure) || error.exit !== "unreachable") throw error;
      if (reachable) shell.hooks.err(`${error.message}; trying again`);
    });
    if (now && !reachable) shell.hooks.err("Lightsout is responding again");
    reachable = now !== undefined;
    if (now) yield now;
  }
}

/** A list that a command prints. */
interface Listing<Answer> {
  read(): Promise<Answer>;
  lines(answer: Answer): readonly Line[];
  /** Fields that change all the time. A change of these alone is not printed. */
  readonly ignored: readonly string[];
}

/** Prints a list. With `watch`, prints it again after each change, until the program is ended. */
export async function showList<Answer extends object>(
  shell: Shell,
  watch: boolean | undefined,
  { lines, read, ignored }: Listing<Answer>,
): Promise<"ok"> {
  const stateOf = (answer: Answer) => JSON.stringify(answer, (key, value) => (ignored.includes(key) ? undefined : value));
  let shown = await read();
  shell.show(shown, () => lines(shown));
  for await (const answer of watch ? poll(shell, read) : []) {
    if (stateOf(answer) === stateOf(shown)) continue;
    shown = answer;
    if (shell.json) shell.hooks.out(JSON.stringify(answer));
    else shell.say("", paint("dim", new Date(shell.clock.now()).toISOString()), ...lines(answer));
  }
  return "ok";
}
