import { explain, type RuntimeLog, stableId } from "#events";
import type { Recipient } from "./audience.ts";
import { plainMessage, withHelp } from "./wording.ts";

/** The direct messages that are not resolved yet, by the name of their recipient. */
export type OpenMessages = Map<string, { readonly id: string; readonly reference: string }>;

/** Urgent messages that need no store. A request that fails is logged, and repeated by the next call. */
export interface DirectMessages {
  /** Notifies each recipient who has no open message. `incident` is the same for all calls about one failure. */
  raise(incident: string, alert: Alert, signal: AbortSignal): Promise<void>;
  /** Edits the open messages to say that the failure is over. */
  resolve(signal: AbortSignal): Promise<void>;
}

/** What a direct message says. */
export interface Alert {
  readonly text: string;
  readonly lines: readonly string[];
  readonly help?: string | undefined;
}

/** Creates direct messages to `recipients`, and records them in `open`. */
export function createDirectMessages(recipients: readonly Recipient[], open: OpenMessages, log: Pick<RuntimeLog, "note">): DirectMessages {
  const forEach = async (request: (recipient: Recipient) => Promise<void>): Promise<void> => {
    await Promise.all(
      recipients.map((to) => request(to).catch((error: unknown) => log.note("warn", `cannot notify ${to.name}: ${explain(error)}`))),
    );
  };
  return {
    raise: (incident, { help, lines, text }, signal) =>
      forEach(async ({ chat, name, person }) => {
        const sent = open.get(name);
        const id = sent?.id ?? stableId(incident, name);
        const message = withHelp(
          { ...plainMessage(id, "urgent", text), lines: lines.map((line) => plainMessage(id, "urgent", line).text) },
          help,
        );
        if (!sent) open.set(name, { id, reference: await chat.send(person, message, signal) });
        else if (chat.repeatMs) await chat.edit(person, sent.reference, message, signal);
      }),
    resolve(signal): Promise<void> {
      for (const name of open.keys()) if (!recipients.some((to) => to.name === name)) open.delete(name);
      return forEach(async ({ chat, name, person }) => {
        const sent = open.get(name);
        if (sent)
          await chat.edit(person, sent.reference, { ...plainMessage(sent.id, "urgent", "Lightsout works again."), over: true }, signal);
        open.delete(name);
      });
    },
  };
}
