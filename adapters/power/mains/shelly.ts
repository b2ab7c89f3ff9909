import { DeviceError, ignoreDeviceFailure, present } from "#events";
import { authorizationOf } from "../../authorization.ts";
import { createDigest } from "../digest.ts";
import type { ProbeTarget } from "../driver.ts";
import { at, numeric, text } from "../fields.ts";
import { fetchBmcCertificate, noPins, tlsCheck, verifiedTls } from "../tls.ts";
import { direct, outletDriver, type RecognisedOutlets, statusOf } from "./driver.ts";
import { type Answer, accepted, type Call, checkNetwork, createCaller, httpsTarget } from "./http.ts";
import type { OutletAbout } from "./port.ts";

// Source: shelly-api-docs.shelly.cloud, gen1 (`/relay`, `/meter`, `/settings/relay`) and gen2 (`Switch`, "Authentication",
// "CustomHTTPSCertificates").

/** The paths and fields of one generation, for the outlet with this number. */
const firstGeneration = (outlet: number) => ({
  state: [`/relay/${outlet}`, "ison"] as const,
  watts: [`/meter/${outlet}`, "power"] as const,
  set: (on: boolean) => `/relay/${outlet}?turn=${on ? "on" : "off"}`,
  settings: [`/settings/relay/${outlet}`, "default_state"] as const,
  timer: (settings: unknown, name: string) => numeric(settings, name),
});

const laterGenerations = (outlet: number) => ({
  state: [`/rpc/Switch.GetStatus?id=${outlet}`, "output"] as const,
  watts: [`/rpc/Switch.GetStatus?id=${outlet}`, "apower"] as const,
  set: (on: boolean) => `/rpc/Switch.Set?id=${outlet}&on=${on}`,
  settings: [`/rpc/Switch.GetConfig?id=${outlet}`, "initial_state"] as const,
  timer: (settings: unknown, name: string) => (at(settings, name) === true ? numeric(settings, `${name}_delay`) : undefined),
});

const afterOutage: Readonly<Record<string, "last" | "on" | "off">> = { on: "on", off: "off", last: "last", restore_last: "last" };

/** Reads `/shelly`, which every generation answers without a login. */
function described(json: unknown) {
  const [id, model] = [text(json, "mac"), text(json, "model") ?? text(json, "type")];
  if (id === undefined || model === undefined) return undefined;
  const generation = numeric(json, "gen") ?? 1;
  const outlets = numeric(json, "num_outputs");
  // A Shelly 1 has no meter, and reports a constant that its owner has set. A Shelly 2 has one for both relays.
  const meters = generation > 1 || (numeric(json, "num_meters") ?? 0) >= (outlets || 1);
  return {
    id,
    model,
    generation,
    meters,
    locked: (at(json, "auth_en") ?? at(json, "auth")) === true,
    outlets,
  };
}

const [port, tlsPort] = [80, 443];

/** Units that were made with firmware 2.0 or later have a certificate of Shelly's own authority, and redirect HTTP to HTTPS. */
async function probe(to: Omit<ProbeTarget, "legacy">, needsTls = to.port === tlsPort): Promise<RecognisedOutlets | undefined> {
  const { host, signal } = to;
  const certificate = to.port === port ? undefined : await fetchBmcCertificate({ ...to, target: host }).catch(ignoreDeviceFailure);
  if (needsTls && !certificate) return undefined;
  const send = createCaller({ target: host }, { address: host, port: to.port }, certificate && { pin: certificate.fingerprint });
  const answer = await send({ operation: "probe", path: "/shelly", signal });
  const redirect = certificate ? undefined : httpsTarget(answer);
  // Only the port is taken from a redirect, never the host.
  if (redirect) return probe({ ...to, port: Number(redirect.port || tlsPort) }, true);
  const found = described(answer.json);
  if (!found) return undefined;
  const { generation, id, locked, model, outlets } = found;
  return { version: `generation ${generation}`, maker: `Shelly ${model}`, id, locked, port: to.port, ...present({ outlets, certificate }) };
}

export const shelly = outletDriver({
  name: "Shelly",
  port,
  tlsPort,
  keys: {
    ...direct,
    tls: verifiedTls
      .unwrap()
      .optional()
      .describe("How to verify the certificate of Home Assistant or a Shelly. If unset, a Shelly is accessed over plain HTTP."),
  },
  which: ({ outlet }) => (outlet ? `outlet ${outlet}` : ""),
  probe,
  open({ outlet = 0, password, tls, user = "admin", ...where }, options) {
    const { target } = options;
    const whenSilent = `${checkNetwork}${tls ? "" : ". If it uses HTTPS on this port, set mains.tls.pin"}`;
    const send = createCaller({ ...options, whenSilent }, where, tls && tlsCheck(tls, noPins));
    const digest = password && createDigest({ user, password: password.reveal() });
    const unknown = `Check that it has outlet ${outlet}: a Shelly counts from 0`;
    let known: ReturnType<typeof described>;

    const describe = async (signal: AbortSignal | undefined) => {
      const call = { operation: "read the model", path: "/shelly", signal };
      known = described(accepted(await send(call), target, call, "Check mains.kind, address and port"));
      if (known) return known;
      const about = { target, operation: call.operation, effect: "none" } as const;
      throw new DeviceError("LO_BMC_PROTOCOL", about, "this is not a Shelly", { hint: "Check mains.kind, address and port" });
    };
    const generation = async (signal: AbortSignal | undefined) =>
      ((known ?? (await describe(signal))).generation > 1 ? laterGenerations : firstGeneration)(outlet);

    const sendWithLogin = (call: Call) => {
      if (known?.generation === 1) return send({ ...call, headers: authorizationOf({ user, password }) });
      const authorization = digest?.authorization("GET", call.path);
      return send({ ...call, headers: authorization === undefined ? {} : { authorization } });
    };
    const busy = ({ operation }: Call, why: string) =>
      new DeviceError("LO_BMC_BUSY", { target, operation, effect: "none" }, why, { hint: "Try again" });
    /** Returns the challenge of a 401. Throws if the plug asks for the login of another generation, so that it has not judged ours. */
    const challengeOf = ({ headers, status }: Answer, call: Call) => {
      // Each request with a dead nonce prolongs a 429.
      if (status === 429) digest?.learn(undefined);
      if (status !== 401 || !digest) return undefined;
      const challenge = digest.learn(headers["www-authenticate"]);
      if ((known?.generation === 1) === (challenge !== undefined)) throw busy(call, "the device's authentication method has changed");
      return challenge;
    };
    const ask = async (call: Call): Promise<unknown> => {
      try {
        const first = await sendWithLogin(call);
        if (!challengeOf(first, call)) return accepted(first, target, call, unknown);
        if (call.permit) throw busy(call, "the login has just expired");
        const second = await sendWithLogin(call);
        // Firmware 2.0 has few slots for nonces, and drops them early.
        if (challengeOf(second, call)?.stale) throw busy(call, "the login expired at once");
        return accepted(second, target, call, unknown);
      } catch (error) {
        // The plug may have been replaced by one of another generation.
        known = undefined;
        throw error;
      }
    };

    return {
      async state(signal) {
        const [path, field] = (await generation(signal)).state;
        const value = at(await ask({ operation: "read state", path, signal }), field);
        return statusOf(value, true, false, `${field} ${typeof value === "boolean" ? value : "missing"}`);
      },
      async set(on, permit) {
        await ask({ operation: `switch ${on ? "on" : "off"}`, path: (await generation(permit.signal)).set(on), permit });
        return "HTTP 200";
      },
      async watts(signal) {
        const [path, field] = (await generation(signal)).watts;
        return known?.meters ? numeric(await ask({ operation: "read power draw", path, signal }), field) : undefined;
      },
      deviceId: async (signal) => (await describe(signal)).id,
      async about(signal): Promise<OutletAbout> {
        const { locked } = await describe(signal);
        const {
          settings: [path, field],
          timer,
        } = await generation(signal);
        const settings = await ask({ operation: "read settings", path, signal });
        const start = text(settings, field) ?? "missing";
        const does = Object.hasOwn(afterOutage, start) ? afterOutage[start] : undefined;
        return {
          ...(!locked && { unprotected: "it has no password" }),
          afterOutage: { does: does ?? "other", setting: `${field} ${start}`, todo: "Set its power-on default to restore the last state" },
          timers: ["auto_on", "auto_off"].flatMap((name) => {
            const seconds = timer(settings, name);
            return seconds ? `${name} after ${seconds} s` : [];
          }),
        };
      },
    };
  },
});
