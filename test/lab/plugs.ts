import { createHash, randomInt } from "node:crypto";
import type { OutletDevice } from "./outlet-relay.ts";
import { startWebService, type WebAnswer, type WebRequest, type WebService } from "./web-service.ts";

type Handler = (request: WebRequest) => WebAnswer;

/** Serves a plug's API, with its faults. */
export function servePlug({ address, faults, relays }: OutletDevice, handle: Handler): Promise<WebService> {
  const ordered = () => relays.reduce((sum, { orders }) => sum + orders.length, 0);
  return startWebService((request, response) => {
    if (faults.offline) return void response.destroy();
    const before = ordered();
    const answer = handle(request);
    return faults.losesAnswers && ordered() > before ? void response.destroy() : answer;
  }, address);
}

/** A Shelly of the first generation, with basic authentication. */
export function shellyFirst({ id, password, relays, settings }: OutletDevice): Handler {
  return ({ headers, url }) => {
    const count = relays.length;
    if (url.pathname === "/shelly")
      return [200, { type: "SHPLG-S", mac: id, auth: !!password, fw: "20230913-113421/v1.14.0", num_outputs: count, num_meters: count }];
    if (password && headers.authorization !== `Basic ${btoa(`admin:${password}`)}`)
      return [401, undefined, { "www-authenticate": 'Basic realm="shelly"' }];
    const [, part, index] = /^\/(relay|meter|settings\/relay)\/(\d+)$/.exec(url.pathname) ?? [];
    const relay = relays[Number(index)];
    if (!relay) return [404];
    if (part === "meter") return [200, { power: relay.watts(), is_valid: true }];
    if (part !== "relay") return [200, { ison: relay.isOn(), default_state: settings.afterOutage, auto_on: 0, auto_off: settings.timer }];
    const turn = url.searchParams.get("turn");
    if (turn !== null) relay.order(turn === "on");
    return [200, { ison: relay.isOn(), has_timer: false, source: "http" }];
  };
}

/** A Shelly of a later generation, with digest authentication. Its nonce is good for `uses` requests. */
export function shellyLater({ id, password, relays, settings }: OutletDevice, uses = 100): Handler {
  const realm = `shellyplusplugs-${id.toLowerCase()}`;
  const hash = (...parts: unknown[]) => createHash("sha256").update(parts.join(":")).digest("hex");
  const counts = new Map<string, number>();
  const isLoggedIn = ({ headers: { authorization = "" }, method, url }: WebRequest) => {
    const given = (name: string) => new RegExp(`[ ,]${name}="?([^",]*)`).exec(authorization)?.[1] ?? "";
    const [nonce, count] = [given("nonce"), Number.parseInt(given("nc"), 16)];
    if (!(count > (counts.get(nonce) ?? uses) && count <= uses)) return false;
    counts.set(nonce, count);
    const parts = [nonce, given("nc"), given("cnonce"), "auth", hash(method, url.pathname + url.search)];
    return given("response") === hash(hash("admin", realm, password), ...parts);
  };
  return (request) => {
    const { pathname, searchParams } = request.url;
    if (pathname === "/shelly") return [200, { id: realm, mac: id, model: "SNPL-00112EU", gen: 2, ver: "1.4.4", auth_en: !!password }];
    if (password && !isLoggedIn(request)) {
      const nonce = String(randomInt(2 ** 40));
      counts.set(nonce, 0);
      return [401, undefined, { "www-authenticate": `Digest qop="auth", realm="${realm}", nonce="${nonce}", algorithm=SHA-256` }];
    }
    if (!/^\/rpc\/Switch\.(GetStatus|GetConfig|Set)$/.test(pathname)) return [404];
    const index = Number(searchParams.get("id"));
    const relay = relays[index];
    if (!relay) return [500, { code: -105, message: `Argument 'id', value ${index} not found!` }];
    const was = relay.isOn();
    if (pathname.endsWith("GetStatus")) return [200, { id: index, source: "HTTP_in", output: was, apower: relay.watts(), voltage: 230.1 }];
    if (pathname.endsWith("GetConfig")) {
      const timers = { auto_on: false, auto_on_delay: 60, auto_off: settings.timer > 0, auto_off_delay: settings.timer || 60 };
      return [200, { id: index, initial_state: settings.afterOutage === "last" ? "restore_last" : "off", ...timers }];
    }
    relay.order(searchParams.get("on") === "true");
    return [200, { was_on: was }];
  };
}

/** Tasmota, which says `words` for off and on. */
export function tasmota({ id, password, relays, settings }: OutletDevice, words: readonly [string, string] = ["OFF", "ON"]): Handler {
  const states = () =>
    relays.map((relay, index) => [relays.length === 1 ? "POWER" : `POWER${index + 1}`, words[Number(relay.isOn())]] as const);
  const status = (which: string) => {
    const watts = relays.map((relay) => Math.round(relay.watts()));
    return {
      ...(which === "0" && { StatusFWR: { Version: "14.3.0(tasmota)" }, StatusSTS: Object.fromEntries(states()) }),
      ...("05".includes(which) && { StatusNET: { Mac: id.replace(/(..)(?=.)/g, "$1:") } }),
      ...("08".includes(which) && { StatusSNS: { ENERGY: { Power: watts.length === 1 ? watts[0] : watts } } }),
    };
  };
  return ({ url: { pathname, searchParams } }) => {
    if (pathname !== "/cm") return [404];
    if (password && (searchParams.get("user") !== "admin" || searchParams.get("password") !== password))
      return [401, { WARNING: "Need user=<username>&password=<password>" }];
    const [, command, digits, value = ""] = /^([a-z]+)(\d*)(?: (.+))?$/.exec(searchParams.get("cmnd")?.toLowerCase() ?? "") ?? [];
    const index = Number(digits || 1) - 1;
    if (command === "status") return [200, status(value)];
    if (command === "statetext") return [200, { [`StateText${index + 1}`]: words[index] }];
    if (command === "poweronstate") return [200, { PowerOnState: settings.afterOutage === "last" ? 3 : 0 }];
    if (command === "pulsetime") return [200, { [`PulseTime${index + 1}`]: { Set: settings.timer && settings.timer + 100, Remaining: 0 } }];
    if (command !== "power") return [200, { Command: "Unknown" }];
    if (value !== "") relays[index]?.order(value === "1" || value === "on");
    return [200, Object.fromEntries([states()[index] ?? ["Command", "Error"]])];
  };
}

/** Home Assistant with `switch.outlet_1`, `sensor.outlet_1_power` and so on. `instead` replaces fields of the switches' states. */
export function homeAssistant({ password, relays }: OutletDevice, instead: object = {}): Handler {
  const relayOf = (entity: unknown) => relays[Number(/^(?:switch|sensor)\.outlet_(\d+)/.exec(String(entity))?.[1]) - 1];
  return ({ body, headers, method, url: { pathname } }) => {
    if (pathname === "/manifest.json") return [200, { name: "Home Assistant", short_name: "Home Assistant" }];
    if (!pathname.startsWith("/api/")) return [404];
    if (headers.authorization !== `Bearer ${password}`) return [401];
    if (method === "POST") {
      // Home Assistant answers 200 for an entity that it does not have, too.
      relayOf(JSON.parse(body).entity_id)?.order(pathname === "/api/services/switch/turn_on");
      return [200, []];
    }
    const entity = pathname.slice("/api/states/".length);
    const relay = relayOf(entity);
    if (!relay) return [404, { message: "Entity not found." }];
    const common = { entity_id: entity, last_reported: new Date().toISOString().replace("Z", "000+00:00") };
    return entity.startsWith("sensor")
      ? [200, { ...common, state: String(relay.watts() / 1000), attributes: { unit_of_measurement: "kW" } }]
      : [200, { ...common, state: relay.isOn() ? "on" : "off", attributes: {}, ...instead }];
  };
}
