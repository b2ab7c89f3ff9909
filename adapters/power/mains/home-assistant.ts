import { humanDuration } from "#events";
import { authorizationOf } from "../../authorization.ts";
import { flag, like, Refused, secret, value } from "../../values.ts";
import { at, numeric, text } from "../fields.ts";
import { noPins, tlsCheck, verifiedTls } from "../tls.ts";
import { device, outletDriver, statusOf } from "./driver.ts";
import { accepted, type Call, checkNetwork, createCaller } from "./http.ts";

// Source: developers.home-assistant.io/docs/api/rest, and home-assistant.io/docs/configuration/state_object; github.com/home-assistant/core
// 2026.12.2, core.py and components/api.

/** Home Assistant keeps the last state of a plug that has left the network. An older `off` than this is no proof. */
const freshMs = 10 * 60_000;

const templates = "/api/template";

const whenSilent = `${checkNetwork}, and mains.port: newer installations of Home Assistant OS listen on 80`;

const oldOff =
  "A stale off reading is not enough to release storage. If the plug is reachable, either it reports only changes or the token is not an administrator's";
const needsAdmin =
  "Use an administrator's token, or set mains.admin: false. Only an administrator can read when the plug last reported, and Home Assistant counts other attempts as failed logins";

const perUnit: Readonly<Record<string, number>> = { W: 1, kW: 1000 };

function entityOf(domain: string, example: string) {
  const form = new RegExp(`^${domain}\\.[a-z0-9_]{1,200}$`);
  const refused = new Refused(`is not the id of a ${domain}`, `Write it like ${example}`);
  return value(`an entity such as ${example}`, (given) => (form.test(given) ? given : refused), like(form, example));
}

export const homeAssistant = outletDriver({
  name: "Home Assistant",
  port: 8123,
  otherPort: 80,
  keys: {
    ...device,
    token: secret.describe("Reference to a long-lived access token of Home Assistant."),
    entity: entityOf("switch", "switch.rack_plug").describe("The plug's switch in Home Assistant."),
    meter: entityOf("sensor", "sensor.rack_plug_power")
      .optional()
      .describe("The Home Assistant sensor that reports the plug's power draw in watts."),
    admin: flag.optional().describe("Whether the token's user is an administrator of Home Assistant; default true."),
    tls: verifiedTls,
  },
  which: ({ entity }) => entity,
  isUnmetered: ({ meter }) => meter === undefined,
  // A request to the API without a token counts as a failed login, and can get this host banned. The manifest is public.
  async probe({ host, port, signal }) {
    const { json } = await createCaller({ target: host }, { address: host, port })({ operation: "probe", path: "/manifest.json", signal });
    return text(json, "name") === "Home Assistant" ? { version: "without TLS", locked: true } : undefined;
  },
  open({ admin = true, entity, meter, tls, token, ...where }, options, { forbidden, meters }) {
    const send = createCaller({ ...options, whenSilent }, where, tlsCheck(tls, noPins));
    const headers = authorizationOf({ token });
    if (meter !== undefined) meters.set(meter, (meters.get(meter) ?? new Set<string>()).add(entity));
    const ask = async (id: string, call: Call) => {
      const answer = await send({ ...call, headers });
      return { json: accepted(answer, options.target, call, `Check that Home Assistant has ${id}`), date: answer.headers.date };
    };
    const read = (id: string, signal: AbortSignal | undefined) => ask(id, { operation: `read ${id}`, path: `/api/states/${id}`, signal });

    /**
     * When the plug last said that it is off. `/api/states` keeps the time of the last change, so only a template has it. That is for
     * administrators, and a refusal counts as a failed login, so it is not tried again.
     */
    const lastSaidOff = async (signal: AbortSignal | undefined): Promise<number | undefined> => {
      if (!admin || forbidden.has(templates)) return undefined;
      const template = `{{ states['${entity}'].last_reported.isoformat() if is_state('${entity}', 'off') else '' }}`;
      const { status, text } = await send({ operation: `read ${entity}`, path: templates, body: { template }, headers, signal });
      if (status === 401) forbidden.add(templates);
      return (status === 200 && Date.parse(text)) || undefined;
    };

    return {
      async state(signal) {
        const { date = "", json } = await read(entity, signal);
        const word = text(json, "state") ?? "missing";
        const doubt =
          at(json, "attributes", "assumed_state") === true ? "assumed" : at(json, "attributes", "restored") === true && "restored";
        if (doubt) return { state: "unknown", raw: `${word}, only ${doubt}` };
        if (word !== "off") return statusOf(word, "on", "off", word);
        // All times are from the clock of Home Assistant.
        const changed = Date.parse(date) - Date.parse(text(json, "last_reported") ?? text(json, "last_updated") ?? "");
        const reported = changed <= freshMs ? undefined : await lastSaidOff(signal);
        const age = reported === undefined ? changed : Date.parse(date) - reported;
        if (age <= freshMs) return { state: "off", raw: word };
        const raw = `off, reported ${Number.isNaN(age) ? "at an unknown time" : `${humanDuration(age)} ago`}`;
        return { state: "unknown", seems: "off", raw, todo: forbidden.has(templates) ? needsAdmin : oldOff };
      },
      async set(on, permit) {
        const service = on ? "turn_on" : "turn_off";
        await ask(entity, { operation: service, path: `/api/services/switch/${service}`, body: { entity_id: entity }, permit });
        return "HTTP 200";
      },
      async watts(signal) {
        // A sensor that several switches name measures their strip.
        if (meter === undefined || meters.get(meter)?.size !== 1) return undefined;
        const { json } = await read(meter, signal);
        const watts = (numeric(json, "state") ?? Number.NaN) * Number(perUnit[text(json, "attributes", "unit_of_measurement") ?? ""]);
        return Number.isNaN(watts) ? undefined : watts;
      },
      deviceId: async () => undefined,
      about: async () => ({ timers: [], ...(tls.verify === "plain" && { unprotected: "its token is sent without TLS" }) }),
    };
  },
});
