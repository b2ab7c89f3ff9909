import { type Clock, DeviceError, explain, type Permit } from "#events";
import { at, list, pathOf, text } from "../fields.ts";
import type { Client } from "./client.ts";
import { accepted, notesOf, type Reply, retryAfter } from "./reply.ts";

/** Most requests to one task monitor. */
const maxPolls = 60;

/**
 * Polls the task of an accepted request until the task ends (202 and Location, DSP0266 12.2), and returns a summary. Throws a `DeviceError`
 * with effect unknown if the task failed. If polling fails, the request still counts as accepted.
 */
export async function follow(
  reply: Reply,
  about: { machine: string; operation: string; client: Client; clock: Clock; signal: AbortSignal },
): Promise<string> {
  const { machine, operation, client, clock, signal } = about;
  const monitor = pathOf(reply.header("location")) ?? pathOf(at(reply.body, "TaskMonitor"));
  if (reply.status !== 202 || monitor === undefined) return reply.summary;
  let last = reply;
  try {
    for (let poll = 0; poll < maxPolls && isRunning(last); poll += 1) {
      await clock.sleep(retryAfter(last, clock) ?? 2000, signal);
      last = await client.poll(monitor, signal);
    }
    if (!isFailure(last)) accepted(last, { target: machine, operation: `GET ${monitor}`, changes: false });
  } catch (error) {
    return `${reply.summary}; its task could not be followed: ${explain(error)}`;
  }
  const state = text(last.body, "TaskState");
  if (isFailure(last)) {
    const said = list(last.body, "Messages").map((note) => text(note, "Message") ?? text(note, "MessageId"));
    const why = last.status >= 400 ? `with ${last.summary}` : [state, said.at(-1)?.slice(0, 300)].filter(Boolean).join(": ");
    throw new DeviceError("LO_BMC_REFUSED", { target: machine, operation, effect: "unknown" }, `accepted, but its task ended ${why}`, {
      hint: "Read the machine's power state and the BMC's log before trying again",
    });
  }
  return `${reply.summary}; task ${state ?? last.status}`;
}

/** A monitor ends with the response of the operation itself. Some statuses are about the monitor: it is gone, forbidden or busy. */
function isFailure({ body, status }: Reply): boolean {
  if (status < 400) return ["Exception", "Killed", "Cancelled"].includes(text(body, "TaskState") ?? "");
  return ![401, 403, 404, 405, 410, 429, 503].includes(status) && (status < 500 || notesOf(body).length > 0);
}

function isRunning(reply: Reply): boolean {
  const state = text(reply.body, "TaskState");
  return reply.status === 202 || ["New", "Starting", "Running", "Pending", "Stopping", "Service"].includes(state ?? "");
}

/**
 * Reads a changed value up to three times, two seconds apart, because some firmware shows a change only after a moment. Returns the last
 * value, even if it is not the expected one. If a read fails, the effect is unknown.
 */
export async function readBack<Seen>(
  context: { readonly machine: string; readonly clock: Clock; readonly permit: Permit },
  what: string,
  reread: () => Promise<Seen>,
  isDone: (seen: Seen) => boolean,
): Promise<Seen> {
  try {
    let seen = await reread();
    for (let more = 2; more > 0 && !isDone(seen); more -= 1) {
      await context.clock.sleep(2000, context.permit.signal);
      seen = await reread();
    }
    return seen;
  } catch (cause) {
    const about = { target: context.machine, operation: context.permit.verb, effect: "unknown" } as const;
    throw new DeviceError("LO_BMC_TIMEOUT", about, `${what} was accepted, but could not be read back`, { cause });
  }
}
