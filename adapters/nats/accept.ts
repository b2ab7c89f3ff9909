import {
  type Accepted,
  type EventDefinition,
  explain,
  type Incoming,
  isObject,
  type Json,
  LightsoutError,
  systemClock,
  validEvent,
  type Worker,
} from "#events";
import { createAuthenticator, requireRole, type Token } from "../http/auth.ts";
import { statusOf } from "../http/problem.ts";
import type { OperatorApi } from "../operator/port.ts";
import { submitEvent } from "../operator/submit.ts";
import type { IngressOptions } from "./ingress.ts";

/** Where events from NATS go, and who may send them. */
export interface AcceptOptions {
  readonly worker: Pick<Worker, "accept">;
  readonly operator: OperatorApi;
  readonly ingress: string;
  /** The names in the inventory. */
  readonly machines: ReadonlySet<string>;
  /** Absent unless the site accepts operator events. Every message is then anonymous. */
  readonly tokens: readonly Token[] | undefined;
  onUse(token: string, from: string): void;
}

const forbidden = (message: string, hint: string): LightsoutError => new LightsoutError("LO_EVENT_FORBIDDEN", message, { hint });
const createOne = "Create one with `lightsout token --program`, and add it to http.tokens";

/** Accepts a message without a token as a hint, and one with a program's token through the same checks as HTTP. */
export function createAccept({ ingress, machines, onUse, operator, tokens, worker }: AcceptOptions): IngressOptions["accept"] {
  const noteRefusal = (by: string, detail: string): void => operator.note({ by, ingress, what: "refused", detail });
  const authenticate = createAuthenticator(tokens ?? [], systemClock.now, (name) => noteRefusal(name, "the token has expired"));
  const definitionOf = (type: string): EventDefinition | undefined => operator.events.find((event) => event.type === type);

  async function requireSameMachine(key: string, { data, type }: Pick<Incoming, "data" | "type">): Promise<void> {
    const named = isObject(data) && "machine" in data ? data.machine : key;
    const about = (await aboutOf(definitionOf(type), data)) ?? key;
    if (named === key && (about === key || !machines.has(about))) return;
    throw new LightsoutError("LO_EVENT_INVALID", `The subject names ${key}, but the data names another machine`, {
      hint: "Specify only one machine",
    });
  }

  async function withToken(event: Omit<Incoming, "origin">, key: string, authorization: string): Promise<Accepted> {
    if (!tokens?.length) throw forbidden("No tokens are configured", createOne);
    const who = await authenticate(authorization);
    if (!who.program) {
      noteRefusal(who.name, `${event.type}: a personal token was sent over NATS, where others may have read it. Replace the token`);
      throw forbidden("Only a program's token is accepted over NATS", createOne);
    }
    onUse(who.name, "nats");
    if (key !== "") await requireSameMachine(key, event);
    const request = { ...event, origin: "operator", actor: who.name, role: who.role, isProgram: true } as const;
    return submitEvent(operator, request, (role, what) => requireRole(who, role, what), true);
  }

  async function anonymously(event: Omit<Incoming, "origin">, key: string): Promise<Accepted> {
    if (operator.events.some(({ origin, type }) => type === event.type && origin === "operator")) {
      const where = tokens ? "here" : "set nats.operatorEvents to true in lightsout.yaml and send it here";
      const hint = `Send it as an operator: with a token over HTTP, or ${where} with a program's token in the header Authorization: Bearer <token>`;
      throw forbidden(`only an operator may send ${event.type}`, hint);
    }
    // Other keys are allowed: the subject of a CloudEvent may be an alert or a job.
    if (machines.has(key)) await requireSameMachine(key, event);
    return worker.accept({ ...event, origin: "external" });
  }

  return async (type, key, body, origin, authorization) => {
    // The prefix separates a sender's source from Lightsout's own sources, so senders can only repeat their own ids.
    const about = origin === undefined ? { source: "nats" } : { source: `nats/${origin.source}`, id: origin.id };
    const event = { type, data: await withMachine(definitionOf(type), key, body), ingress, ...about };
    try {
      const { runs, waits } = await (tokens && authorization !== undefined
        ? withToken(event, key, authorization)
        : anonymously(event, key));
      return { accepted: true, runs, ...(waits && { waits }) };
    } catch (error) {
      if (statusOf(error) < 500) return { accepted: false, why: explain(error) };
      throw error;
    }
  };
}

/** The machine of an event, or else its key: a site's event may have its machine in another field. `undefined` if the data is invalid. */
async function aboutOf(definition: EventDefinition | undefined, data: unknown): Promise<string | undefined> {
  try {
    const valid = definition && (await validEvent(definition, data));
    return isObject(valid?.data) && typeof valid.data.machine === "string" ? valid.data.machine : valid?.key;
  } catch (error) {
    if (statusOf(error) === 503) throw error;
    return undefined;
  }
}

/** Adds the machine from the subject if the body names none, as in `…in.node-lost.gpu-02` with an empty body. */
async function withMachine(definition: EventDefinition | undefined, key: string, body: Json): Promise<Json> {
  if (!isObject(body) || key === "" || "machine" in body) return body;
  const filled = { machine: key, ...body };
  const hasOtherField = (await aboutOf(definition, filled)) === undefined && (await aboutOf(definition, body)) === key;
  return hasOtherField ? body : filled;
}
