import { type LocalProblem, type LogRecord, type RuntimeContext, type StoredCloudEvent, whyTooDeep } from "#events";

type Runtime = Pick<RuntimeContext, "bus" | "clock" | "localProblems">;

const reportedMs = 12 * 3_600_000;

/**
 * A stored event for a list or a feed. Data that exceeds the limits of events is replaced, and a damaged record is left out. Both are
 * reported.
 */
export function readableEvent(runtime: Runtime, record: LogRecord): StoredCloudEvent | undefined {
  const event = runtime.bus.envelope(record);
  if (!event) {
    if (typeof record.data === "string") report(runtime, record, "the record is damaged");
    return undefined;
  }
  const why = whyTooDeep(event.data);
  if (why === undefined) return event;
  report(runtime, record, `${event.type} from ${event.source}: ${why}`);
  return { ...event, data: { unreadable: why } };
}

function report({ clock, localProblems }: Runtime, { seq }: LogRecord, why: string): void {
  const until = clock.mono() + reportedMs;
  const problem: LocalProblem = {
    kind: "unreadable-event",
    severity: "normal",
    machines: [],
    what: "A stored event cannot be read, so the audit log and the feed omit its data",
    why: `event ${seq}: ${why}`,
    hands: "Fix the program that sent the event, or check the store's disk if the record is damaged.",
    commands: [],
  };
  localProblems.report(problem.kind, () => (clock.mono() < until ? [problem] : []));
}
