import { humanDuration } from "#events";
import { authorizationOf } from "../../authorization.ts";
import { like, Refused, secret, value } from "../../values.ts";
import { at, numeric, text } from "../fields.ts";
import { tlsCheck, verifiedTls } from "../tls.ts";
import { device, outletDriver, statusOf } from "./driver.ts";
import { accepted, type Call, createCaller } from "./http.ts";

// Source: developers.home-assistant.io/docs/api/rest, and home-assistant.io/docs/configuration/state_object.

/** Home Assistant keeps the last state of a plug that has left the network. An older `off` than this is no proof. */
const freshMs = 10 * 60_000;

const perUnit: Readonly<Record<string, number>> = { W: 1, kW: 1000 };

function entityOf(domain: string, example: string) {
  const form = new RegExp(`^${domain}\\.[a-z0-9_]{1,200}$`);
  const refused = new Refused(`is not the id of a ${domain}`, `Write it like ${example}`);
  return value(`an entity such as ${example}`, (given) => (form.test(given) ? given : refused), like(form, example));
}

export const homeAssistant = outletDriver({
  name: "Home Assistant",
  port: 8123,
  keys: {
    ...device,
    token: secret.describe("Reference to a long-lived access token of Home Assistant."),
    entity: entityOf("switch", "switch.rack_plug").describe("The plug's switch in Home Assistant."),
    meter: entityOf("sensor", "sensor.rack_plug_power").optional().describe("The sensor in Home Assistant with the plug's watts."),
    tls: verifiedTls,
  },
  which: ({ entity }) => entity,
  // A request to the API without a token counts as a failed login, and can get this host banned. The manifest is public.
  async probe({ host, port, signal }) {
    const { json } = await createCaller({ target: host }, { address: host, port })({ operation: "probe", path: "/manifest.json", signal });
    return text(json, "name") === "Home Assistant" ? { version: "without TLS", locked: true } : undefined;
  },
  open({ entity, meter, tls, token, ...where }, options) {
    const send = createCaller(options, where, tlsCheck(tls, { get: () => undefined, set: () => undefined }));
    const ask = async (id: string, call: Call) => {
      const answer = await send({ ...call, headers: authorizationOf({ token }) });
      return { json: accepted(answer, options.target, call, `Check that Home Assistant has ${id}`), date: answer.headers.date };
    };
    const read = (id: string, signal: AbortSignal | undefined) => ask(id, { operation: `read ${id}`, path: `/api/states/${id}`, signal });

    return {
      async state(signal) {
        const { date = "", json } = await read(entity, signal);
        const word = text(json, "state") ?? "missing";
        const doubt =
          at(json, "attributes", "assumed_state") === true ? "assumed" : at(json, "attributes", "restored") === true && "restored";
        if (doubt) return { state: "unknown", raw: `${word}, only ${doubt}` };
        // Both times are from the clock of Home Assistant.
        const age = Date.parse(date) - Date.parse(text(json, "last_reported") ?? text(json, "last_updated") ?? "");
        if (word !== "off" || age <= freshMs) return statusOf(word, "on", "off", word);
        return { state: "unknown", raw: `off, reported ${Number.isNaN(age) ? "at an unknown time" : `${humanDuration(age)} ago`}` };
      },
      async set(on, permit) {
        const service = on ? "turn_on" : "turn_off";
        await ask(entity, { operation: service, path: `/api/services/switch/${service}`, body: { entity_id: entity }, permit });
        return "HTTP 200";
      },
      async watts(signal) {
        if (meter === undefined) return undefined;
        const { json } = await read(meter, signal);
        const watts = (numeric(json, "state") ?? Number.NaN) * Number(perUnit[text(json, "attributes", "unit_of_measurement") ?? ""]);
        return Number.isNaN(watts) ? undefined : watts;
      },
      deviceId: async () => undefined,
      about: async () => ({ timers: [], ...(tls.verify === "plain" && { unprotected: "its token crosses the network without TLS" }) }),
    };
  },
});
