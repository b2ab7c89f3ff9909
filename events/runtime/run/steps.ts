import { type StoredEvent, validEvent } from "../../bus/bus.ts";
import type { EventDefinition } from "../../catalogue/define-event.ts";
import { shadowsBuiltin } from "../../catalogue/shadowing.ts";
import { marksFound, withValidApprovals } from "../../runs/interruptions.ts";
import type { OutcomeCode } from "../../runs/journal.ts";
import { approvals, inheritedRuns, openObligations, waitPosition } from "../../runs/journal-queries.ts";
import { isAdded } from "../../runs/restarts.ts";
import { isDrain } from "../../runs/step-names.ts";
import { milliseconds } from "../../util/duration.ts";
import { explain, LightsoutError, TerminalError } from "../../util/errors.ts";
import type { Json } from "../../util/json.ts";
import type { RunContext } from "../context.ts";
import type { FunctionStep } from "../function-step.ts";
import { actStep } from "./act.ts";
import { approveStep } from "./approve.ts";
import { recordMark, underGuard, withAttempts } from "./attempts.ts";
import { machineIn } from "./child-requests.ts";
import { childSteps } from "./child-steps.ts";
import { withCleanupRules } from "./cleanup.ts";
import { emitEvent } from "./emit.ts";
import { defaultLimitMs } from "./limits.ts";
import { withMaskedArguments } from "./masking.ts";
import { notifyStep } from "./notify.ts";
import { createSleeps } from "./sleeps.ts";
import { followStall } from "./stall.ts";
import type { StepMemory } from "./step-memory.ts";
import { supervise } from "./supervised.ts";
import { explainPortError } from "./unlisted-ports.ts";
import { bootDelay, countdown, outage, probeOnce, retryStore } from "./waits.ts";

/** How often an unreachable cluster is asked again. This can go on for hours. */
const outageEveryMs = 10_000;

export function selfOf({ journal, name, position }: RunContext): FunctionStep["self"] {
  const restarts = journal.entries.filter(({ is }) => is === "restarted").length;
  return {
    run: name.run,
    inherited: inheritedRuns(journal.entries),
    marks: marksFound(journal.entries),
    position,
    isPlan: false,
    ...(restarts > 0 && { restarts }),
  };
}

/** Creates the steps that a handler can use. */
export function createStep(memory: StepMemory): FunctionStep {
  const { context } = memory;
  const { runtime, journal, control } = context;
  const { clock } = runtime;
  const reads = new Set<string>();
  const { noteWork, sleep } = createSleeps(memory);
  const noted = (effect: "change" | "event") => (isAdded(context.spec) ? { effect } : {});

  const step: FunctionStep = {
    self: selfOf(context),
    left: (kind) => openObligations(journal.entries).find((open) => open.kind === kind),
    approved: () => approvals(withValidApprovals(journal.entries)).map(({ plan }) => plan),
    endsAs(code: OutcomeCode | undefined, result?: string) {
      memory.code = code;
      memory.result = result;
    },
    read(name, work, options) {
      reads.add(name);
      return step.run(name, (signal) => work(signal), options);
    },

    run: (name, work, options = {}) =>
      memory.enter(name, async () => {
        const before = memory.done(name);
        if (before) return before.result as never;
        const { attempts = 3, timeout, leaves, leftNothing, clears, guarded } = options;
        if (clears && !openObligations(journal.entries).some((open) => open.kind === clears)) {
          await memory.record(name, undefined);
          return undefined as never;
        }
        const timeoutMs = timeout === undefined ? defaultLimitMs(context.spec, 30_000) : milliseconds(timeout);
        context.show({ status: "running", reason: name, step: name, nextWake: clock.now() + timeoutMs });
        if (leaves) await recordMark(context, name, leaves);
        const marks = leaves !== undefined || clears !== undefined;
        const tryIt = (halt?: AbortSignal) => withAttempts(context, name, work, { attempts, timeoutMs, marks, halt });
        const result = await (guarded ? underGuard(context, name, tryIt) : tryIt());
        if (leaves && (await leftNothing?.(result))) await journal.append({ is: "cleared", kind: leaves.kind });
        if (clears) await journal.append({ is: "cleared", kind: clears });
        const isChange = !reads.has(name) && !marks && !(guarded && isDrain(name));
        await memory.record(name, result as Json | undefined, isChange ? noted("change") : {});
        return result;
      }),

    act: (name, act, options) =>
      memory.enter(name, () => {
        noteWork(act.verb, act.machine);
        return actStep(context, name, act, options?.attempts ?? 2);
      }),

    until: (name, probe, { every, within, wakeOn, countsOutages = false, expectsTimeout, paused, timeout }) =>
      memory.enter(name, async () => {
        const before = memory.done(name);
        if (before) return before.result as never;
        const timeoutMs = timeout === undefined ? defaultLimitMs(context.spec, milliseconds(every)) : milliseconds(timeout);
        const {
          isPaused,
          left,
          show,
          outage: countOutage,
        } = await countdown(context, name, milliseconds(within), paused ? { untimed: true } : {});
        if (wakeOn) runtime.bus.learn(wakeOn);
        let position = wakeOn ? await retryStore(context, () => runtime.bus.position()) : 0;
        let shown = name;
        for (;;) {
          // A slow probe that began in time may report an old state, so one more probe decides whether the wait has failed.
          const mayBeLast = left() <= 0 || expectsTimeout || !context.spec.hasBackstop;
          const probed = await probeOnce(context, probe, Math.max(timeoutMs, 5000));
          control.boundary();
          const mistake = "error" in probed && explainPortError(context, probed.error);
          if (mistake) throw mistake;
          const met = "found" in probed ? probed.found : undefined;
          const isMet = met !== undefined && met !== null && met !== false;
          if (!isMet && !countsOutages) await countOutage("error" in probed ? outage(context, probed.error) : undefined);
          const isOver = !isMet && mayBeLast && left() <= 0;
          const delay = isOver && !expectsTimeout ? await bootDelay(context, name) : undefined;
          if (isMet || (isOver && delay === undefined)) {
            const result = isMet ? (met as Json) : undefined;
            await memory.record(name, result, isMet || expectsTimeout ? {} : { timedOut: true });
            return result as never;
          }
          // Lists show the last error, not only the name of the step.
          const seen = delay ?? ("error" in probed ? explain(probed.error) : name);
          const hasChanged = paused && (await followStall(context, name, "error" in probed ? probed.error : undefined));
          if (seen !== shown || hasChanged) show(seen);
          shown = seen;
          const pause = isPaused() || isOver ? Math.max(milliseconds(every), outageEveryMs) : Math.min(milliseconds(every), left());
          const next = clock.mono() + pause;
          for (;;) {
            const wait = next - clock.mono();
            if (wait <= 0) break;
            await control.wait(wait);
            control.boundary();
            if (!wakeOn) continue;
            const news = await retryStore(context, () => runtime.bus.since(wakeOn, context.name.key, position));
            position = news.at(-1)?.position ?? position;
            if (news.length > 0) break;
          }
        }
      }),

    sleep,

    waitFor: (name, wanted, { within, where }) =>
      memory.enter(name, async () => {
        const event = runtime.bus.learn(wanted);
        const before = memory.done(name);
        if (before) return before.result as never;
        if (shadowsBuiltin(event) && runtime.bus.known.get(event.type) !== event)
          throw new TerminalError(`step "${name}" cannot receive your event ${event.type}, because a built-in event has that name`, {
            hint: "Import the built-in event from lightsout, or give yours another name",
          });
        const from = waitPosition(journal.entries);
        const { left } = await countdown(context, name, milliseconds(within), { event: event.type });
        for (;;) {
          const news = await retryStore(context, () => runtime.bus.since(event, context.name.key, from));
          const match = await findMatch(news, where);
          if (match || left() <= 0) {
            await memory.record(name, match?.event.data as Json | undefined, match && { position: match.position });
            return match?.event.data;
          }
          await control.wait(left());
          control.boundary();
        }
      }),

    approve: (name, options) => memory.enter(name, () => approveStep(memory, name, options)),

    ...childSteps(memory, noteWork),

    notify: (name, text, options) => memory.enter(name, () => notifyStep(memory, name, text, options)),

    emit: (name, event, data) =>
      memory.enter(name, async () => {
        noteWork(event.type, machineIn(data));
        if (memory.done(name, true)) return;
        const { key } = await validEvent(event, data);
        if (event.intends && context.spec.acts.length > 0 && key === context.name.key) {
          throw new LightsoutError(
            "LO_EMIT_SELF",
            `step "${name}" emits ${event.type} for ${context.name.key}, the machine that this run has claimed`,
            {
              hint: "Act on it in this run, or emit it for another machine",
            },
          );
        }
        await emitEvent(context, name, runtime.bus.learn(event) as EventDefinition, data);
        await memory.record(name, undefined, noted("event"));
      }),
  };
  if (context.spec.own) supervise(step, memory);
  return withMaskedArguments(withCleanupRules(step, memory), context);
}

/** `where` is awaited, like every callback of site code, because that code may be in another process. */
async function findMatch<Data>(
  events: readonly StoredEvent<Data>[],
  where: ((data: Data) => boolean) | undefined,
): Promise<StoredEvent<Data> | undefined> {
  for (const item of events) if ((await where?.(item.event.data)) ?? true) return item;
  return undefined;
}
