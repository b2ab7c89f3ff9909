import { replayable } from "../../runs/interruptions.ts";
import { type Entry, type Journal, type OutcomeCode, RunLostError } from "../../runs/journal.ts";
import { explain, LightsoutError, RefusedError } from "../../util/errors.ts";
import type { Json } from "../../util/json.ts";
import type { RunContext } from "../context.ts";
import { type End, RunEnd } from "../control.ts";
import { type ReplayWatch, watchReplay } from "./skipped-steps.ts";

type Done = Extract<Entry, { is: "done" }>;

/** A handler that starts this many steps after the end of its run is catching that end in a loop. */
const maxStepsAfterEnd = 1000;

/** Tracks which steps the handler has started in one pass, and finds their results in the journal. */
export interface StepMemory {
  readonly context: RunContext;
  /** Starts a step. Throws if the run was ended, another step is in progress, or the name was used before. */
  enter<Result>(name: string, work: () => Promise<Result>): Promise<Result>;
  /** @param isLasting also finds a result that was recorded before an interruption */
  done(name: string, isLasting?: boolean): Done | undefined;
  /** Records a step's result. With `replay`, the handler then starts again from the top. */
  record(name: string, result: Json | undefined, more?: Pick<Done, "effect" | "position" | "timedOut">): Promise<void>;
  readonly skipped: ReplayWatch["skipped"];
  /** The step in progress. */
  readonly open: { readonly name: string; readonly ended: Promise<unknown> } | undefined;
  /** The error with which a step ended the run. Later steps throw it again, so the handler cannot continue by catching it. */
  readonly over: RunEnd | RunLostError | undefined;
  /** Ends the run between two steps, whatever the handler does next. */
  end(end: End): never;
  /** Resolves if the run was ended, and its handler keeps starting steps. The last of these steps never returns. */
  readonly abandoned: Promise<End>;
  /** The code that the handler has set with `step.endsAs` since its last step. */
  code: OutcomeCode | undefined;
  result?: string | undefined;
  /** Set when the handler has passed a step whose child run an operator cancelled. */
  cancellation?: { readonly error: Error; readonly reason: string; hasCleanupFailed?: true };
}

/**
 * Returns a function that finds the results and failures of a step: those in the replayed part of the journal, or all of them with
 * `isLasting`. It keeps an index, because a rollout has steps for each of thousands of machines, and searching the journal for each step
 * would be slow.
 */
function indexSteps(journal: Pick<Journal, "entries">): (step: string, isLasting?: boolean) => Entry[] {
  const positions = new Map<string, number[]>();
  let indexed = 0;
  let firstReplayed = 0;
  return (step, isLasting = false) => {
    const { entries } = journal;
    for (; indexed < entries.length; indexed += 1) {
      const entry = entries[indexed] as Entry;
      if (entry.is === "done" || entry.is === "failed") positions.set(entry.step, [...(positions.get(entry.step) ?? []), indexed]);
      if (["restarted", "interrupted", "fenced"].includes(entry.is)) firstReplayed = entries.length - replayable(entries).length;
    }
    return (positions.get(step) ?? []).flatMap((at) => (isLasting || at >= firstReplayed ? (entries[at] ?? []) : []));
  };
}

/** Creates the step memory for one pass of a run's handler. */
export function createStepMemory(context: RunContext): StepMemory {
  const names = new Set<string>();
  const { journal, control, runtime } = context;
  let open: StepMemory["open"];
  let over: StepMemory["over"];
  const abandoned = Promise.withResolvers<End>();
  let stepsAfterEnd = 0;
  const entriesOf = indexSteps(journal);
  const replay = watchReplay(context);
  // The result of the `notes` step survives an interruption, because it dates from the time of the request and cannot be read again.
  const done: StepMemory["done"] = (name, isLasting = name === context.spec.notes?.step) => {
    const found = entriesOf(name, isLasting).find((entry) => entry.is === "done");
    return found?.masked ? { ...found, result: runtime.secrets.unseal(found.result ?? null) } : found;
  };
  let caught: { readonly step: string; readonly error: RefusedError } | undefined;
  /**
   * A handler that catches a refusal takes another path, for example to remove its cordon. So the refusal is journaled before the next step,
   * and thrown again after a restart, even if its cause is gone. Guards are always asked again.
   */
  async function withRefusals<Result>(step: string, work: () => Promise<Result>): Promise<Result> {
    if (caught)
      await journal.append({ is: "failed", step: caught.step, attempt: 1, error: explain(caught.error), refused: caught.error.code });
    caught = undefined;
    for (const entry of entriesOf(step)) {
      if (entry.is === "failed" && entry.refused) throw new RefusedError(entry.error, { code: entry.refused });
    }
    try {
      return await work();
    } catch (error) {
      if (error instanceof RefusedError && error.code !== "LO_GUARD") caught = { step, error };
      throw error;
    }
  }
  const memory: StepMemory = {
    context,
    code: undefined,
    abandoned: abandoned.promise,
    done,
    skipped: replay.skipped,
    get open() {
      return open;
    },
    get over() {
      return over;
    },
    end(end) {
      control.end(end);
      over ??= new RunEnd(control.ended ?? end);
      throw over;
    },
    async enter(name, work) {
      if (control.ended && !context.spec.hasBackstop && ++stepsAfterEnd > maxStepsAfterEnd) {
        abandoned.resolve(control.ended);
        return new Promise<never>(() => undefined);
      }
      if (over) throw over;
      control.boundary();
      if (open) {
        throw new LightsoutError(
          "LO_STEP_PARALLEL",
          `step "${name}" began while "${open.name}" was still running: a run does one step at a time`,
        );
      }
      if (names.has(name))
        throw new LightsoutError("LO_STEP_TWICE", `step name "${name}" is used twice in one run: steps are remembered by name`);
      names.add(name);
      replay.entered(name);
      memory.code = undefined;
      memory.result = undefined;
      const working = withRefusals(name, work);
      open = { name, ended: working.catch(() => undefined) };
      try {
        return await working;
      } catch (error) {
        if (error instanceof RunEnd || error instanceof RunLostError) over = error;
        throw error;
      } finally {
        open = undefined;
      }
    },
    async record(step, result, more) {
      await journal.append({
        is: "done",
        step,
        ...(result === undefined ? {} : { result }),
        ...more,
      });
      // Replay only when all recorded steps have been reached. Otherwise a handler whose step names change with each pass would be replayed
      // forever.
      if (runtime.replay && !replay.isBehind()) throw new RunEnd({ kind: "replay" });
    },
  };
  return memory;
}
