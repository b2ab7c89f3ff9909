import { DeviceError } from "#events";
import { authorizationOf } from "../../authorization.ts";
import { createDigest } from "../digest.ts";
import { at, numeric, text } from "../fields.ts";
import { direct, outletDriver, statusOf } from "./driver.ts";
import { accepted, type Call, createCaller } from "./http.ts";
import type { OutletAbout } from "./port.ts";

// Source: shelly-api-docs.shelly.cloud, gen1 (`/relay`, `/meter`, `/settings/relay`) and gen2 (`Switch`, "Authentication").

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
  // A Shelly 1 has no meter, and reports a constant that its owner has set.
  const meters = generation > 1 || (numeric(json, "num_meters") ?? 0) > 0;
  return {
    id,
    model,
    generation,
    meters,
    locked: (at(json, "auth_en") ?? at(json, "auth")) === true,
    outlets: numeric(json, "num_outputs"),
  };
}

export const shelly = outletDriver({
  name: "Shelly",
  port: 80,
  keys: direct,
  which: ({ outlet }) => (outlet ? `outlet ${outlet}` : ""),
  async probe({ host, port, signal }) {
    const { json } = await createCaller({ target: host }, { address: host, port })({ operation: "probe", path: "/shelly", signal });
    const found = described(json);
    if (!found) return undefined;
    const { generation, id, locked, model, outlets } = found;
    return { version: `generation ${generation}`, maker: `Shelly ${model}`, id, locked, ...(outlets !== undefined && { outlets }) };
  },
  open({ outlet = 0, password, user = "admin", ...where }, options) {
    const { target } = options;
    const send = createCaller(options, where);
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
    const ask = async (call: Call): Promise<unknown> => {
      try {
        const answer = await sendWithLogin(call);
        if (answer.status !== 401 || !digest?.learn(answer.headers["www-authenticate"])) return accepted(answer, target, call, unknown);
        if (!call.permit) return accepted(await sendWithLogin(call), target, call, unknown);
        throw new DeviceError("LO_BMC_BUSY", { target, operation: call.operation, effect: "none" }, "the login has just expired");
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
