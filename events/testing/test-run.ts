import { randomUUID } from "node:crypto";
import { createSecrets } from "../bus/secrets.ts";
import type { EventDefinition } from "../catalogue/define-event.ts";
import type { FunctionSpec, Guard, Precedence } from "../runs/function.ts";
import { runWarningsRecord, warningLine, warningsOfFunction } from "../runs/function-warnings.ts";
import { type Entry, isFinished, journalSubject, readJournal, runIdOf } from "../runs/journal.ts";
import { isParked } from "../runtime/run/execute.ts";
import type { Office, PrecedenceTable } from "../runtime/worker/office.ts";
import { createWorker, type Worker } from "../runtime/worker/worker.ts";
import { createMemoryStore } from "../store/memory-store.ts";
import type { EventStore } from "../store/store.ts";
import { type Duration, milliseconds } from "../util/duration.ts";
import { createFakeTime, type FakeClock, type FakeTime } from "./fake-time.ts";
import { type InvokedOutcomes, withInvoked } from "./invoked.ts";
import { startTestOperator, type TestApproval } from "./operator.ts";

export interface TestRunOptions {
  /** The event's data; it must match the schema of the function's event. */
  readonly data: unknown;
  /** The fake machines and cluster: `{ ...world.ports }`. */
  readonly ports: Readonly<Record<string, unknown>> | ((clock: FakeClock) => Readonly<Record<string, unknown>>);
  /**
   * Answers approval requests, also those of child runs, as the person `tester`: `true` approves and `false` declines. A function gets
   * each question and returns the answer. Default: nobody answers, so the request times out.
   */
  readonly approve?: TestApproval;
  /**
   * Outcomes for calls of `step.invoke`, by step name, such as `{ canary: { status: "failed", result: "no boot" } }`. These steps start no
   * run. `status` is `ok` (default), `failed`, `refused` or `denied`, and `code` and `result` are optional.
   */
  readonly invoked?: InvokedOutcomes;
  /** The values for `ports.secrets`, by name. They are masked as on a site. */
  readonly secrets?: Readonly<Record<string, string>>;
  /** Default none: every act is allowed. */
  readonly guards?: readonly Guard[] | ((runtime: Office) => readonly Guard[]);
  /** Which runs may take a machine over from others. Default none. */
  readonly precedence?: Precedence | PrecedenceTable;
  /** The fake time whose clock you gave to `createFakeWorld`. */
  readonly time?: FakeTime;
  /** Pass an earlier run's `store` and `time` to test a second event. Default: an empty store in memory. */
  readonly store?: EventStore;
  /** Default: a random id. */
  readonly eventId?: string;
  /** Run the handler again from the top after every step; default true. */
  readonly replay?: boolean;
  /** Called when the worker runs and the event is published. Use it to publish more events or to change the fake world later. */
  readonly meanwhile?: (worker: Worker, clock: FakeClock, run: string) => Promise<void> | void;
  /** Events for `step.waitFor`. Each is sent `after` this much fake time since the start (default at once), unless the run has ended. */
  readonly send?: readonly { readonly event: Pick<EventDefinition, "type">; readonly data: unknown; readonly after?: Duration }[];
  /** Stops waiting for the run after this much fake time; default 7 days. */
  readonly limitMs?: number;
  /** Further event types that `meanwhile` sends. */
  readonly events?: readonly EventDefinition[];
  /** Your other functions to run, such as those that the tested function invokes. */
  readonly others?: readonly FunctionSpec[];
}

export interface TestRun {
  /** The id of the run. */
  readonly run: string;
  /** `ok`, `failed`, `refused`, `denied`, `cancelled`, `parked` (also if an invoked run is parked), or `unfinished` when the time limit came first. */
  readonly status: string;
  /** The text that the handler returned, or why the run did not succeed. */
  readonly reason: string | undefined;
  /** The entries of the run's journal. */
  readonly journal: readonly Entry[];
  /** The journal as short lines that a test can compare: the kind of entry, its step and its result. */
  readonly lines: readonly string[];
  /** The texts of `step.notify`, in order. */
  readonly messages: readonly string[];
  /** The questions of all approval requests, also those of child runs, in order. */
  readonly questions: readonly string[];
  /** Mistakes in the function that did not stop it, each with its file and line. They are also printed. */
  readonly warnings: readonly string[];
  /** The store, with the journals of child runs too. */
  readonly store: EventStore;
  /** The fake time of the run. */
  readonly time: FakeTime;
}

/**
 * Runs one function for one event on the production runtime, with a store in memory and time that jumps.
 * @example
 * const { status, lines } = await testRun(linkDown, { data: { machine: "worker-01" }, ports: { ...world.ports }, time });
 * assert.equal(status, "ok", lines.join("\n"));
 */
export async function testRun(spec: FunctionSpec, options: TestRunOptions): Promise<TestRun> {
  const time = options.time ?? createFakeTime();
  const clock = time.clock();
  const store = options.store ?? createMemoryStore({ clock });
  const ports = typeof options.ports === "function" ? options.ports(clock) : options.ports;
  const { guards = [] } = options;
  const secrets = createSecrets(options.secrets);
  const messages: string[] = [];
  const worker = createWorker({
    site: "test",
    store,
    clock,
    functions: [withInvoked(spec, options.invoked), ...(options.others ?? [])],
    async notify({ text }) {
      messages.push(text);
      return "queued";
    },
    ports: { ...ports, ...(options.secrets && { secrets: secrets.port }) },
    secrets,
    guards: ({ runtime }) => (typeof guards === "function" ? guards(runtime) : guards),
    replay: options.replay ?? true,
    ...(options.precedence ? { precedence: options.precedence } : {}),
    ...(options.events ? { events: options.events } : {}),
  });
  await worker.start();
  const operator = await startTestOperator(worker.runtime, options);
  const id = options.eventId ?? randomUUID();
  const { event } = await worker.runtime.bus.publish(spec.on, options.data, { id, source: "test" });
  const run = runIdOf("test", spec.id, event.source, event.id);
  const subject = journalSubject(spec.id, run);
  const began = clock.mono();
  await options.meanwhile?.(worker, clock, run);
  const timed = (options.send ?? []).map(({ after = "0s", ...one }) => ({ ...one, at: began + milliseconds(after) }));
  for (const { at, data, event: sent } of timed.toSorted((a, b) => a.at - b.at)) {
    if ((await whenEnded(store, clock, subject, at - clock.mono())).status !== "unfinished") break;
    const { bus } = worker.runtime;
    await bus.publish(bus.learn(sent as EventDefinition), data, { id: randomUUID(), source: "test" });
  }
  const ended = await whenEnded(store, clock, subject, options.limitMs ?? 7 * 86_400_000, operator.parkedChild);
  await operator.stop();
  await worker.stop();
  const warnings = warningsOfFunction(spec, await runWarningsRecord.get(store)).map(warningLine);
  return { run, ...ended, messages, questions: operator.questions, warnings, store, time };
}

/** Waits until the run with this journal has finished or parked. */
export async function whenEnded(
  store: EventStore,
  clock: FakeClock,
  subject: string,
  limitMs: number,
  parkedChild: () => string | undefined = () => undefined,
): Promise<{ status: string; reason: string | undefined; journal: readonly Entry[]; lines: readonly string[] }> {
  const end = clock.mono() + limitMs;
  for (;;) {
    const { entries, last: seen } = await readJournal(store, subject);
    const last = entries.at(-1);
    const parked = isParked(entries) || parkedChild() !== undefined;
    if (parked || isFinished(entries) || clock.mono() >= end) {
      const status = last?.is === "finished" ? last.status : parked ? "parked" : "unfinished";
      const reason = last?.is === "finished" ? last.reason : last?.is === "parked" ? last.reason : parkedChild();
      return { status, reason, journal: entries, lines: entries.map(line) };
    }
    do await clock.sleep(1000);
    while (clock.mono() < end && parkedChild() === undefined && ((await store.log.last("journal", subject))?.seq ?? 0) === seen);
  }
}

/** One journal entry as a short line, without values that differ from run to run. */
export function line(entry: Entry): string {
  switch (entry.is) {
    case "started":
      return `started ${entry.function} for ${entry.key}`;
    case "done":
      return `done "${entry.step}"${entry.result === undefined ? "" : ` ${JSON.stringify(entry.result)}`}`;
    case "intent":
      return `intent "${entry.step}" ${entry.verb} #${entry.attempt}`;
    case "outcome":
      return `outcome "${entry.step}" ${entry.result}: ${entry.seen}`;
    case "obliged":
      return `obliged ${entry.obligation.kind}`;
    case "cleared":
      return `cleared ${entry.kind}`;
    case "failed":
      return `failed "${entry.step}" #${entry.attempt}: ${entry.error}`;
    case "waiting":
      return entry.paused ? `held "${entry.step}": ${entry.reason}` : `waiting "${entry.step}"`;
    case "asked":
      return `asked "${entry.step}": ${entry.ask}`;
    case "decided":
      return `decided "${entry.step}" ${entry.approved ? "approved" : "refused"} by ${entry.who}`;
    case "parked":
      return `parked "${entry.step}": ${entry.reason}`;
    case "word":
      return `word "${entry.step}" ${entry.word} by ${entry.who}`;
    case "judged":
      return `judged "${entry.step}" ${entry.verdicts.map((verdict) => `${verdict.guard}:${verdict.says}`).join(" ")}`;
    case "finished":
      return `finished ${entry.status}${entry.reason ? `: ${entry.reason}` : ""}`;
    case "resumed":
      return `resumed "${entry.step}"`;
    case "inherited":
      return `inherited ${entry.obligations.map((open) => open.kind).join(", ")}`;
    case "interrupted":
      return `interrupted: ${entry.reason}`;
    case "restarted":
    case "fenced":
    case "released":
      return entry.is;
  }
}
