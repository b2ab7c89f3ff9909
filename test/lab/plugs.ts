import { createHash, randomInt, X509Certificate } from "node:crypto";
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { fingerprintOf } from "#adapters/power/tls.ts";
import { createLabCertificate } from "./kube-cert.ts";
import type { OutletDevice } from "./outlet-relay.ts";
import { startWebService, type WebAnswer, type WebRequest, type WebService } from "./web-service.ts";

/** If it returns nothing, it has written the response itself. */
export type Handler = (request: WebRequest, response: ServerResponse) => WebAnswer | undefined;

const totalOf = (relays: OutletDevice["relays"]) => relays.reduce((sum, relay) => sum + relay.watts(), 0);

/** Serves a plug's API, with its faults. */
export function servePlug({ address, faults, relays }: OutletDevice, handle: Handler): Promise<WebService> {
  const ordered = () => relays.reduce((sum, { orders }) => sum + orders.length, 0);
  return startWebService((request, response) => {
    if (faults.offline) return void response.destroy();
    const before = ordered();
    const answer = handle(request, response);
    return faults.losesAnswers && ordered() > before ? void response.destroy() : answer;
  }, address);
}

/** A Shelly of the first generation, with basic authentication. */
export function shellyFirst({ id, oneMeter, password, relays, settings }: OutletDevice): Handler {
  return ({ headers, url }) => {
    const count = relays.length;
    if (url.pathname === "/shelly")
      return [
        200,
        { type: "SHPLG-S", mac: id, auth: !!password, fw: "20230913-113421/v1.14.0", num_outputs: count, num_meters: oneMeter ? 1 : count },
      ];
    if (password && headers.authorization !== `Basic ${btoa(`admin:${password}`)}`)
      return [401, undefined, { "www-authenticate": 'Basic realm="shelly"' }];
    const [, part, index] = /^\/(relay|meter|settings\/relay)\/(\d+)$/.exec(url.pathname) ?? [];
    const relay = relays[Number(index)];
    if (!relay) return [404];
    if (part === "meter" && oneMeter && index !== "0") return [404];
    if (part === "meter") return [200, { power: oneMeter ? totalOf(relays) : relay.watts(), is_valid: true }];
    if (part !== "relay") return [200, { ison: relay.isOn(), default_state: settings.afterOutage, auto_on: 0, auto_off: settings.timer }];
    const turn = url.searchParams.get("turn");
    if (turn !== null) relay.order(turn === "on");
    return [200, { ison: relay.isOn(), has_timer: false, source: "http" }];
  };
}

/** A Shelly of a later generation, with digest authentication. Its nonce is good for `uses` requests, and then is stale. */
export function shellyLater({ faults, id, password, relays, settings }: OutletDevice, uses = 100): Handler {
  const realm = `shellyplusplugs-${id.toLowerCase()}`;
  const hash = (...parts: unknown[]) => createHash("sha256").update(parts.join(":")).digest("hex");
  const counts = new Map<string, number>();
  const loginOf = ({ headers: { authorization = "" }, method, url }: WebRequest) => {
    const given = (name: string) => new RegExp(`[ ,]${name}="?([^",]*)`).exec(authorization)?.[1] ?? "";
    const [nonce, count] = [given("nonce"), Number.parseInt(given("nc"), 16)];
    const parts = [nonce, given("nc"), given("cnonce"), "auth", hash(method, url.pathname + url.search)];
    if (given("response") !== hash(hash("admin", realm, password), ...parts)) return "wrong";
    if (faults.dropsNonces || !(count > (counts.get(nonce) ?? uses) && count <= uses)) return "stale";
    counts.set(nonce, count);
    return "right";
  };
  return (request) => {
    const { pathname, searchParams } = request.url;
    if (pathname === "/shelly") return [200, { id: realm, mac: id, model: "SNPL-00112EU", gen: 2, ver: "1.4.4", auth_en: !!password }];
    const login = password ? loginOf(request) : "right";
    if (login !== "right") {
      const nonce = String(randomInt(2 ** 40));
      counts.set(nonce, 0);
      const challenge = `Digest qop="auth", realm="${realm}", nonce="${nonce}", algorithm=SHA-256`;
      return [401, undefined, { "www-authenticate": login === "stale" ? `${challenge}, stale=true` : challenge }];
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
export function tasmota(
  { id, oneMeter, password, relays, settings }: OutletDevice,
  words: readonly [string, string] = ["OFF", "ON"],
): Handler {
  const states = () =>
    relays.map((relay, index) => [relays.length === 1 ? "POWER" : `POWER${index + 1}`, words[Number(relay.isOn())]] as const);
  const status = (which: string) => {
    // One value for each channel of the meter, and no list for a single one (xdrv_03_energy.ino, EnergyFormat).
    const watts = (oneMeter ? [totalOf(relays)] : relays.map((relay) => relay.watts())).map(Math.round);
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

/** The HTTPS of a new Shelly. Its `plainPort` only redirects. */
export interface PlugHttps {
  readonly port: number;
  readonly plainPort: number;
  readonly fingerprint: string;
  close(): Promise<void>;
}

/** Puts TLS before a plug, with a certificate of an authority that nobody knows. */
export async function serveHttps(web: WebService, address: string): Promise<PlugHttps> {
  const { cert, key } = createLabCertificate("shellyplugsg4");
  const secure = createServer({ cert, key }, (socket) => web.server.emit("connection", socket));
  await once(secure.listen(0, address), "listening");
  const { port } = secure.address() as AddressInfo;
  const plain = await startWebService(({ url }) => [307, undefined, { location: `https://${address}:${port}${url.pathname}` }], address);
  return {
    port,
    plainPort: Number(new URL(plain.url).port),
    fingerprint: fingerprintOf(new X509Certificate(cert).fingerprint256),
    async close() {
      secure.close();
      await Promise.all([plain.close(), web.close()]);
    },
  };
}
