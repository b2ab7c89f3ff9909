import { DeviceError } from "#events";
import { hostInUrl } from "../../url-host.ts";
import { at, fields, numeric, text } from "../fields.ts";
import { countedFromOne, direct, outletDriver, statusOf, wrongLogin } from "./driver.ts";
import { accepted, type Call, createCaller } from "./http.ts";
import type { OutletAbout } from "./port.ts";

// Source: tasmota.github.io/docs, "Commands" and "PowerOnState".

/** By the value of `PowerOnState`. */
const afterOutage = ["off", "on", "other", "last"] as const;

/** Older versions answer this with HTTP 200, newer ones with 401. */
const wantsLogin = (json: unknown) => /user=.*password=/.test(text(json, "WARNING") ?? "");

/** Counts the relays in the answer to `Status 0`. */
const relaysOf = (json: unknown): number => Object.keys(fields(json, "StatusSTS")).filter((key) => /^POWER\d*$/.test(key)).length;

/** With `SetOption128 0`, Tasmota answers only requests that come from its own pages. */
const headersFor = (host: string) => ({ referer: `http://${hostInUrl(host)}/` });

export const tasmota = outletDriver({
  name: "Tasmota",
  port: 80,
  keys: direct,
  misfits: ({ outlet }) => countedFromOne(outlet),
  which: ({ outlet = 1 }) => (outlet === 1 ? "" : `outlet ${outlet}`),
  async probe({ host, port, signal }) {
    const send = createCaller({ target: host }, { address: host, port });
    const { json } = await send({ operation: "probe", path: "/cm?cmnd=Status%200", headers: headersFor(host), signal });
    if (wantsLogin(json)) return { version: "", locked: true };
    const [version, id] = [text(json, "StatusFWR", "Version"), text(json, "StatusNET", "Mac")];
    const outlets = relaysOf(json);
    return version === undefined || id === undefined ? undefined : { version, id, outlets, locked: false };
  },
  open({ outlet = 1, password, user = "admin", ...where }, options) {
    const { target } = options;
    const send = createCaller(options, where);
    const headers = headersFor(where.address);
    const login = password ? `user=${encodeURIComponent(user)}&password=${encodeURIComponent(password.reveal())}&` : "";

    const run = async (command: string, how: Pick<Call, "signal" | "permit">): Promise<unknown> => {
      const call = { ...how, operation: command, path: `/cm?${login}cmnd=${encodeURIComponent(command)}`, headers };
      const json = accepted(await send(call), target, call, "Check mains.kind, address and port");
      if (wantsLogin(json)) throw wrongLogin(target, command, "the device rejects the login");
      return json;
    };
    /** Runs `Power`, and returns the word for the state. A device with one relay leaves out the number. */
    const power = async (value: string, how: Pick<Call, "signal" | "permit">): Promise<string> => {
      const command = `Power${outlet}${value}`;
      const json = await run(command, how);
      const word = text(json, `POWER${outlet}`) ?? (outlet === 1 ? text(json, "POWER") : undefined);
      if (word !== undefined) return word;
      const about = { target, operation: command, effect: how.permit ? "unknown" : "none" } as const;
      throw new DeviceError("LO_BMC_REFUSED", about, "the response has no state", { hint: `Check that it has outlet ${outlet}` });
    };

    return {
      async state(signal) {
        const word = await power("", { signal });
        if (word === "ON" || word === "OFF") return statusOf(word, "ON", "OFF", word);
        // The words depend on the language of the firmware, and people can change them.
        const wordFor = async (name: string) => text(await run(name, { signal }), name);
        const [off, on] = [await wordFor("StateText1"), await wordFor("StateText2")];
        return on === off ? { state: "unknown", raw: word } : statusOf(word, on, off, word);
      },
      set: (on, permit) => power(on ? " 1" : " 0", { permit }),
      async watts(signal) {
        const json = await run("Status 0", { signal });
        // There is a value for each channel of the meter. Many strips have one channel for all their relays.
        const channels = [at(json, "StatusSNS", "ENERGY", "Power")].flat();
        return channels.length === relaysOf(json) ? numeric(channels[outlet - 1]) : undefined;
      },
      deviceId: async (signal) => text(await run("Status 5", { signal }), "StatusNET", "Mac"),
      async about(signal): Promise<OutletAbout> {
        const start = numeric(await run("PowerOnState", { signal }), "PowerOnState");
        const timer = `PulseTime${outlet}`;
        const pulse = numeric(await run(timer, { signal }), timer, "Set");
        const { json } = await send({ operation: "try without a login", path: "/cm?cmnd=PowerOnState", headers, signal });
        return {
          ...(!wantsLogin(json) && { unprotected: "it has no password" }),
          afterOutage: { does: afterOutage[start ?? -1] ?? "other", setting: `PowerOnState ${start}`, todo: "Set PowerOnState 3" },
          timers: pulse ? [`${timer} ${pulse}`] : [],
        };
      },
    };
  },
});
