import { fields } from "#adapters/power/fields.ts";
import type { Traffic, Transcript, TranscriptStep } from "#adapters/power/transcript.ts";
import { type Clock, present } from "#events";

type Timed = Transcript["traffic"][number];

/**
 * Answers requests from a transcript by state, not by order: a read gets what the BMC answered after the last write, as long after it as
 * the replay's clock says. So a driver may read more often, less often or in another order than the one that was recorded.
 */
export interface Timeline {
  /** Its time passes only by `sleep`, and at once. */
  readonly clock: Clock;
  /** Goes to the state in which a step began. */
  start(step: TranscriptStep): void;
  /** `undefined` if the transcript has no such request. */
  read(request: Traffic): Timed | undefined;
  /** `undefined` if the transcript has no such request in this power state. */
  write(request: Traffic): Timed | undefined;
  /** The requests since `start` that the transcript lacks. */
  readonly missing: { reads: string[]; writes: string[] };
}

const keyOf = ({ body, request }: Traffic): string => (body === undefined ? request : `${request} ${JSON.stringify(body)}`);

export function createTimeline({ power, protocol, steps, traffic: stored }: Transcript): Timeline {
  const answers = new Map(stored.map(({ answer, at }) => [at, answer]));
  const traffic = stored.map((one): Timed => ({ ...one, ...present({ answer: answers.get(one.sameAs ?? one.at) }) }));
  const writes = traffic.filter(({ isWrite }) => isWrite);
  const reads = Map.groupBy(
    traffic.filter(({ isWrite }) => !isWrite),
    keyOf,
  );
  const borders = [...writes, ...steps].map(({ at }) => at).toSorted((one, other) => one - other);
  const missing: Timeline["missing"] = { reads: [], writes: [] };
  /** The last write or start of a step, and the present, in the transcript's time. */
  let since = 0;
  let now = 0;
  let slept = 0;

  const end = (): number => borders.find((at) => at > since) ?? Number.POSITIVE_INFINITY;
  const powerAt = (time: number): string | undefined => (power.findLast(({ at }) => at <= time) ?? power[0])?.state;
  const isFailure = ({ answer }: Timed): boolean =>
    !answer || (protocol === "ipmi" ? answer.status !== 0 : answer.status >= 500 || [401, 429].includes(answer.status));
  /** Older drivers read no chassis while the machine was off. An answer from another time gets the power state of this one. */
  const withPresentPower = (old: Timed): Timed => {
    const body = fields(old.answer?.body);
    if (!old.answer || !old.request.includes("/Chassis/") || body.PowerState === undefined) return old;
    const PowerState = powerAt(Math.min(now, end())) === "off" ? "Off" : "On";
    return { ...old, answer: { ...old.answer, body: { ...body, PowerState } } };
  };
  const moveTo = (at: number): void => {
    since = at;
    now = at;
  };

  return {
    missing,
    clock: {
      now: () => Date.UTC(2026, 0) + slept,
      mono: () => slept,
      async sleep(ms) {
        slept += ms;
        now += ms;
      },
    },
    start({ at }) {
      moveTo(at);
      Object.assign(missing, { reads: [], writes: [] });
    },
    read(request) {
      const all = reads.get(keyOf(request)) ?? [];
      const inState = all.filter(({ at }) => at > since && at < end());
      const found = inState.findLast(({ at }) => at <= now) ?? inState[0] ?? all.findLast(({ at }) => at < since) ?? all[0];
      if (!found) return void missing.reads.push(keyOf(request));
      // A failure is repeated only if it lasted.
      const next = isFailure(found) ? inState.find(({ at }) => at > found.at) : undefined;
      if (!inState.includes(found)) return withPresentPower(found);
      now = Math.max(now, (next ?? found).at);
      return found;
    },
    write(request) {
      const state = powerAt(Math.min(now, end()));
      const next = writes.find(({ at }) => at > since);
      const fitting = writes.filter((one) => keyOf(one) === keyOf(request) && (one === next || powerAt(one.at) === state));
      const found = fitting.find(({ at }) => at > since) ?? fitting.at(-1);
      if (!found) return void missing.writes.push(keyOf(request));
      moveTo(found.at);
      return found;
    },
  };
}
