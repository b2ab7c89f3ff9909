import { type buildConnector, request } from "undici";
import { z } from "zod";
import { type Clock, explain, jsonOf, LightsoutError, type Stop } from "#events";
import { authorizationOf, type HttpLogin } from "../authorization.ts";
import { createAgent } from "../http-client.ts";
import { type Silences, silenceMs } from "./port.ts";

/** How to reach an Alertmanager. */
interface Server extends HttpLogin {
  readonly url: string;
  /** Opens a connection, and checks the certificate before anything is sent. */
  readonly connect: buildConnector.connector;
}

const timeoutMs = 20_000;
/** The list includes the expired silences of several days. */
const maxBytes = 64 * 2 ** 20;

const anySilences = z.array(z.looseObject({ createdBy: z.string(), status: z.object({ state: z.string() }) }));
const ownSilences = z.array(
  z.object({
    id: z.string(),
    startsAt: z.string(),
    endsAt: z.string(),
    updatedAt: z.string(),
    matchers: z.array(z.object({ name: z.string(), value: z.string(), isRegex: z.boolean(), isEqual: z.boolean() })),
  }),
);

const checkLogin = "Check alertmanager.token, or user and password";
const hints: Readonly<Record<number, string>> = {
  400: "Check Alertmanager's log; it may have reached its limit for silences",
  401: checkLogin,
  403: checkLogin,
};

/** A client for the silences of Alertmanager 0.22 and later. It follows no redirect. */
export function createSilences(server: Server, site: string, clock: Pick<Clock, "now">): Silences & { close: Stop } {
  const createdBy = `lightsout/${site}`;
  const dispatcher = createAgent({ connect: server.connect, maxResponseSize: maxBytes });
  const headers = { "content-type": "application/json", ...authorizationOf(server) };
  /** How far Alertmanager's clock is ahead of ours. Silences end by its clock. */
  let aheadMs = 0;
  const timeIn = (ms: number) => new Date(clock.now() + aheadMs + ms).toISOString();
  const failed = (why: string, hint = "Check that Alertmanager is running, and check alertmanager.url and alertmanager.tls") =>
    new LightsoutError("LO_ALERTMANAGER", `Alertmanager at ${server.url} ${why}`, { hint });

  const exchange = async (method: string, path: string, stop: AbortSignal, sent?: object) => {
    const signal = AbortSignal.any([stop, AbortSignal.timeout(timeoutMs)]);
    const body = sent ? JSON.stringify(sent) : null;
    try {
      const answer = await request(`${server.url}/api/v2/${path}`, { method, headers, body, dispatcher, signal });
      return { status: answer.statusCode, date: Date.parse(String(answer.headers.date)), text: await answer.body.text() };
    } catch (error) {
      // The hint of a wrong certificate speaks of a BMC.
      throw failed(`cannot be reached: ${error instanceof LightsoutError ? error.message : explain(error)}`);
    }
  };
  const call: typeof exchange = async (method, ...rest) => {
    const answer = await exchange(method, ...rest);
    if (answer.status >= 300) throw failed(`answers ${method} with ${answer.status}`, hints[answer.status]);
    if (!Number.isNaN(answer.date)) aheadMs = answer.date - clock.now();
    return answer;
  };

  return {
    async list(signal) {
      const { data: all } = anySilences.safeParse(jsonOf((await call("GET", "silences", signal)).text));
      const { data: own } = ownSilences.safeParse(all?.filter((one) => one.createdBy === createdBy && one.status.state !== "expired"));
      if (!own)
        throw failed("did not return a list of silences", "alertmanager.url must point to Alertmanager 0.22 or later, without /api/v2");
      return own
        .filter(({ endsAt, updatedAt }) => Date.parse(endsAt) - Date.parse(updatedAt) < 1.5 * silenceMs)
        .map(({ id, matchers, startsAt }) => ({ id, matchers, startsAt }));
    },
    async put(silence, comment, signal) {
      // Alertmanager moves a start in the past to now. A renewal must repeat the start, or it makes a new silence.
      await call("POST", "silences", signal, { startsAt: timeIn(-silenceMs), ...silence, endsAt: timeIn(silenceMs), createdBy, comment });
    },
    async expire(id, signal) {
      await call("DELETE", `silence/${encodeURIComponent(id)}`, signal);
    },
    close: () => dispatcher.destroy(),
  };
}
