import type { OutletDevice, SimulatedRelay } from "./outlet-relay.ts";
import type { Handler } from "./plugs.ts";

export interface HomeAssistantOptions {
  /** Fields that replace those in the states of its switches. */
  readonly instead?: object;
  /** The token's user is no administrator. */
  readonly plainUser?: boolean;
  /** The plugs report only when they switch. Otherwise they report all the time. */
  readonly onlyChanges?: boolean;
}

const timeOf = (ms: number) => new Date(ms).toISOString().replace("Z", "000+00:00");
const stateOf = (relay: SimulatedRelay) => (relay.isOn() ? "on" : "off");

/**
 * Home Assistant with `switch.outlet_1`, `sensor.outlet_1_power` and so on (github.com/home-assistant/core 2026.12.2, components/api). In a
 * state, `last_reported` is the time of the last change, because its JSON is cached. Only a template has the true one.
 */
export function homeAssistant({ password, relays }: OutletDevice, { instead, onlyChanges, plainUser }: HomeAssistantOptions): Handler {
  const relayOf = (text: unknown) => relays[Number(/\b(?:switch|sensor)\.outlet_(\d+)/.exec(String(text))?.[1]) - 1];
  return ({ body, headers, method, url: { pathname } }, response) => {
    if (pathname === "/manifest.json") return [200, { name: "Home Assistant", short_name: "Home Assistant" }];
    if (!pathname.startsWith("/api/")) return [404];
    if (headers.authorization !== `Bearer ${password}`) return [401];
    if (pathname === "/api/template") {
      if (plainUser) return [401];
      const relay = relayOf(JSON.parse(body).template);
      const text = relay && !relay.isOn() ? timeOf(onlyChanges ? relay.changedAt : Date.now()) : "";
      return void response.writeHead(200, { "content-type": "text/plain; charset=utf-8" }).end(text);
    }
    if (method === "POST") {
      // Home Assistant answers 200 for an entity that it does not have, too.
      relayOf(JSON.parse(body).entity_id)?.order(pathname === "/api/services/switch/turn_on");
      return [200, []];
    }
    const entity = pathname.slice("/api/states/".length);
    const relay = relayOf(entity);
    if (!relay) return [404, { message: "Entity not found." }];
    const common = { entity_id: entity, last_reported: timeOf(relay.changedAt) };
    return entity.startsWith("sensor")
      ? [200, { ...common, state: String(relay.watts() / 1000), attributes: { unit_of_measurement: "kW" } }]
      : [200, { ...common, state: stateOf(relay), attributes: {}, ...instead }];
  };
}
