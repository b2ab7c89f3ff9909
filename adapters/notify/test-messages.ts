import { randomUUID } from "node:crypto";
import { explain, LightsoutError, stableId } from "#events";
import type { Chat } from "../chat/port.ts";
import type { OperatorApi } from "../operator/port.ts";
import { recipientsOf } from "./audience.ts";
import { requestMs } from "./delivery.ts";
import { plainMessage } from "./wording.ts";

/** The nonce of the button that only tests whether answers arrive. */
export const testNonce = "test";

/** Implements `lightsout notify test`. */
export const createTestMessages =
  (site: string, chats: readonly Chat[]): OperatorApi["testMessages"] =>
  async ({ by, person: only, urgent }) => {
    const all = recipientsOf(chats);
    const recipients = all.filter(({ person }) => only === undefined || person === only);
    if (recipients.length === 0) {
      throw new LightsoutError("LO_UNKNOWN_PERSON", only === undefined ? "Nobody has an address" : `Nobody called ${only} has an address`, {
        hint:
          all.length === 0
            ? "Add an address under people in lightsout.yaml; see docs/how-to/notifications.md"
            : `Known: ${all.map(({ name }) => name).join(", ")}`,
      });
    }
    const sending = recipients.map(async ({ chat, person }) => {
      const text = `${by} is testing notifications from ${site} to ${person}. This is only a test.`;
      const buttons = chat.listen ? [{ label: "Test this button", does: "acknowledge", nonce: testNonce } as const] : [];
      const message = { ...plainMessage(stableId(randomUUID()), urgent ? "urgent" : "normal", text), buttons };
      return chat.send(person, message, AbortSignal.timeout(requestMs)).then(
        () => ({ person, service: chat.kind }),
        (error: unknown) => ({ person, service: chat.kind, error: explain(error) }),
      );
    });
    return Promise.all(sending);
  };
