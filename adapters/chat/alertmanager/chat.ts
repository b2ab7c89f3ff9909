import { cut, hourMs } from "#events";
import { authorizationOf, type HttpLogin } from "../../authorization.ts";
import type { Secret } from "../../values.ts";
import { perPerson } from "../addresses.ts";
import type { Chat, Message } from "../port.ts";
import { createClient } from "../request.ts";
import type { ChatOptions } from "../service.ts";
import { alertSeverities, bodyOf } from "../text.ts";

interface Address extends HttpLogin {
  readonly url: string;
  readonly ca?: Secret | undefined;
}

/** An alert outlasts a restart of Lightsout, which would otherwise look like its end. */
const lastsMs = hourMs;
/** Starts and ends are dated back, because Alertmanager ignores an earlier end that its own clock has not reached. */
const skewMs = 60_000;

/** Creates the client of Alertmanager. Labels identify an alert, so the reference keeps its first severity, and its start. */
export function createAlertmanager({ addresses, clock, site }: ChatOptions<Address>): Chat {
  const postTo = perPerson(addresses, (person, { ca, url, ...login }) => {
    const headers = authorizationOf(login);
    const secrets = [headers.authorization?.replace(/^\w+ /, ""), login.password?.reveal()];
    const client = createClient({ name: "Alertmanager", key: `people.${person}.alertmanager`, clock, ca, secrets });
    return async (alerts: readonly object[], signal: AbortSignal) => {
      const answer = await client.call({ url: `${url}/api/v2/alerts`, headers, body: alerts }, signal);
      // Alertmanager answers without a body. A page with status 200 comes from something else.
      if (answer.status >= 300 || answer.text.trim() !== "") throw client.refused(answer);
    };
  });
  const alertOf = (person: string, reference: string, message: Message) => {
    const [severity, since] = reference.split("/");
    return {
      // No label names a machine: the silences for planned acts must not match.
      labels: { alertname: "LightsoutAttention", site, person, severity, id: message.id },
      annotations: { summary: message.text, description: bodyOf(message), machines: cut(message.machines.join(", "), 4000) },
      startsAt: new Date(Number(since)),
      endsAt: new Date(Math.max(Number(since), clock.now() + (message.over ? -skewMs : lastsMs))),
      generatorURL: message.url,
    };
  };
  return {
    kind: "alertmanager",
    people: [...addresses.keys()],
    pages: true,
    // Alertmanager loses its alerts when it restarts.
    repeatMs: 60_000,
    async check(person, signal) {
      await postTo(person)([], signal);
      return "it accepts alerts";
    },
    async send(person, message, signal) {
      const reference = `${alertSeverities[message.severity]}/${Math.floor(clock.now() - skewMs)}`;
      await postTo(person)([alertOf(person, reference, message)], signal);
      return reference;
    },
    async edit(person, reference, message, signal) {
      await postTo(person)([alertOf(person, reference, message)], signal);
      return true;
    },
  };
}
