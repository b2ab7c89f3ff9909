import { DeviceError } from "#events";
import type { SequenceEnd, TalosEvent, TalosFact } from "../port.ts";

/** What one event says about the end of a sequence; `undefined` if the sequence is still running. */
export function judgeFact(fact: TalosFact): SequenceEnd | undefined {
  if (fact.kind === "restart") return { end: "done", seen: `the machine is going down (${fact.how})` };
  // This is the last event of reboot, shutdown and reset, because the events service is stopped too.
  if (fact.kind === "task" && fact.task === "stopAllServices") return { end: "done", seen: "all services are stopped" };
  // A plain stop proves nothing: a sequence that is cancelled or fails stops first, and reports its error in the next event.
  if (fact.kind !== "sequence" || !fact.error) return undefined;
  const end = fact.error.code === "canceled" ? "canceled" : "failed";
  return { end, seen: `${fact.sequence}: ${fact.error.code}: ${fact.error.message}` };
}

/**
 * Reads the events of one actor until they show how its sequence ended. A broken stream is a result (`lost`), because the stream also
 * breaks when the machine goes down. An abort by the caller and all other errors, such as missing permission, are thrown.
 */
export async function followSequence(events: AsyncIterable<TalosEvent>, signal: AbortSignal | undefined): Promise<SequenceEnd> {
  let last = "none of its events was seen";
  try {
    for await (const { fact } of events) {
      const end = judgeFact(fact);
      if (end) return end;
      if (fact.kind !== "other") last = `last seen: ${describe(fact)}`;
    }
    return { end: "lost", seen: `the machine ended the stream; ${last}` };
  } catch (error) {
    signal?.throwIfAborted();
    const broken = error instanceof DeviceError && ["LO_TALOS_UNREACHABLE", "LO_TALOS_TIMEOUT"].includes(error.code);
    if (!broken) throw error;
    return { end: "lost", seen: `${error.message}; ${last}` };
  }
}

function describe(fact: TalosFact): string {
  if (fact.kind === "phase") return `phase ${fact.phase} ${fact.action}`;
  if (fact.kind === "task") return `task ${fact.task} ${fact.action}`;
  return fact.kind === "sequence" ? `${fact.sequence} ${fact.action}` : fact.kind;
}
