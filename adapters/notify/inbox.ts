import { channelMemberName, explain, hasRole, LightsoutError, oneAtATime, stableId } from "#events";
import type { Inbox, Sender } from "../chat/port.ts";
import { planSubmission, submitEvent } from "../operator/submit.ts";
import { press } from "./buttons.ts";
import { runCommand } from "./commands.ts";
import type { Caller, NotifierContext } from "./context.ts";
import { commandEvents } from "./function-commands.ts";
import type { Matters } from "./notification.ts";
import { testNonce } from "./test-messages.ts";
import { truncateLines } from "./wording.ts";

/** A command that has waited longer than this at its service is refused, because the situation may have changed. */
const freshMs = 2 * 60_000;

/** Returns a function that creates the inbox of a service. The sender's id decides what they may do. */
export function createInboxes(context: NotifierContext, matters: Matters, onPress: () => void): (kind: string) => Omit<Inbox, "trouble"> {
  /** Presses are handled one at a time, so that the second of two people learns that the first has decided. */
  const inTurn = oneAtATime();
  return (kind) => {
    const reply = async (work: () => Promise<readonly string[]>) =>
      truncateLines(await work().catch((error: unknown) => [explain(error)])).join("\n");
    return {
      ownCommands: commandEvents(context).map(({ command }) => command),
      press: (from, nonce) =>
        reply(async () => {
          const caller = callerOf(kind, from, context);
          if (nonce === testNonce) return [`The button works. You are ${caller.name}, with the role ${caller.role}.`];
          return inTurn(async () => {
            const lines = await press(nonce, caller, context, matters);
            onPress();
            return lines;
          });
        }),
      command: (from, { ageMs = 0, id, text }) =>
        reply(async () => {
          const caller = callerOf(kind, from, context);
          if (ageMs > freshMs) return [`"${text}" arrived too late, so nothing was done. Send it again if you still want it.`];
          return runCommand(text, caller, (event, data) => caller.send(event, data, stableId(kind, caller.name, id)), context);
        }),
    };
  };
}

function callerOf(kind: string, { member, person, user }: Sender, { ingressOf, operator, policy }: NotifierContext): Caller {
  const role = person === undefined ? undefined : policy.roles.get(person);
  if (person === undefined || role === undefined) {
    throw new LightsoutError("LO_CHAT_STRANGER", "Lightsout does not know you", {
      hint: `An admin can add you to people in lightsout.yaml, with ${kind}: ${user ?? "your address"}`,
    });
  }
  const name = member === undefined ? person : channelMemberName(person, member, user);
  const requireRole: Caller["requireRole"] = (needed) => {
    if (hasRole(role, needed)) return;
    throw new LightsoutError("LO_CHAT_FORBIDDEN", `This needs the role ${needed}, and ${person} has the role ${role}`);
  };
  const sender = { origin: "operator", source: "lightsout/chat", ingress: ingressOf(kind), actor: name, role } as const;
  const noteRefusal = (detail: string): void => operator.note({ by: name, ingress: sender.ingress, what: "refused", detail });
  return {
    name,
    person,
    chat: kind,
    role,
    requireRole,
    noteRefusal,
    send: ({ type }, data, id) => submitEvent(operator, { ...sender, type, data, id }, requireRole),
    plan({ type }, data) {
      if (!hasRole(role, "operator")) noteRefusal(`${type} needs the role operator`);
      requireRole("operator");
      return planSubmission(operator, { ...sender, type, data });
    },
  };
}
