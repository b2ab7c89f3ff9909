import { connect } from "node:net";
import { cut, explain, harmless, humanDuration, LightsoutError } from "#events";
import type { Ups, UpsReading } from "./port.ts";

/** A large UPS lists a few hundred variables. */
const maxCharacters = 256 * 1024;

const hints: Readonly<Record<string, string>> = {
  "ERR UNKNOWN-UPS": "Use the name that `upsc -l` shows on that server",
  "ERR DATA-STALE": "Check the cable between the server and the UPS",
  "ERR DRIVER-NOT-CONNECTED": "Start the driver on that server: upsdrvctl start",
};

/**
 * Reads a UPS from `upsd` of Network UPS Tools, over a new connection each time. It never sends `LOGIN`: the server would then wait for
 * Lightsout before it shuts down.
 */
export function createNut(options: { name: string; server: string; port: number; timeoutMs?: number }): Ups {
  const { name, port, server, timeoutMs = 4000 } = options;

  const list = async (signal: AbortSignal): Promise<string> => {
    const socket = connect({ host: server, port, signal }).setEncoding("latin1");
    socket.write(`LIST VAR ${name}\n`);
    let text = "";
    // Leaving the loop closes the socket.
    for await (const chunk of socket) {
      text += chunk;
      if (text.length > maxCharacters) throw new Error("the response is too long");
      const [, first] = /^(.*)\r?\n/.exec(text) ?? [];
      if (first !== undefined && !first.startsWith("BEGIN LIST VAR ")) throw new Error(harmless(first.slice(0, 80)));
      if (text.includes("\nEND LIST VAR ")) return text;
    }
    throw new Error("the connection was closed before the response was complete");
  };

  return {
    async read(signal) {
      const late = AbortSignal.timeout(timeoutMs);
      try {
        return readingOf(await list(signal ? AbortSignal.any([signal, late]) : late));
      } catch (cause) {
        const seen = late.aborted ? `no answer in ${humanDuration(timeoutMs)}` : cause instanceof Error ? cause.message : explain(cause);
        const hint = Object.hasOwn(hints, seen) ? hints[seen] : undefined;
        throw new LightsoutError("LO_UPS", `UPS ${name} at ${server}:${port} cannot be read: ${seen}`, {
          hint: hint ?? "Check that upsd is running there, and that LISTEN in upsd.conf includes this address",
        });
      }
    },
  };
}

function readingOf(text: string): UpsReading {
  const values = new Map([...text.matchAll(/^VAR \S+ (\S+) "(.*)"$/gm)].map(([, key = "", value = ""]) => [key, value.trim()]));
  const number = (key: string) => (/^\d{1,9}(\.\d+)?$/.test(values.get(key) ?? "") ? Number(values.get(key)) : undefined);
  const [charge, runtime] = [number("battery.charge"), number("battery.runtime")];
  // Many devices report 0 for a load that they cannot measure.
  const watts = Math.round(number("ups.realpower") || ((number("ups.load") ?? 0) * (number("ups.realpower.nominal") ?? 0)) / 100);
  const alarm = cut(harmless(values.get("ups.alarm") ?? ""), 200);
  return {
    status: (values.get("ups.status") ?? "").split(" ", 20).filter((word) => /^[A-Z]{1,20}$/.test(word)),
    ...(alarm && { alarm }),
    ...(charge !== undefined && charge <= 100 && { charge }),
    ...(runtime !== undefined && { runtimeMs: runtime * 1000 }),
    ...(watts > 0 && { watts }),
    ...(hidesOutages(values) && { hidesOutages: true }),
  };
}

/** NUT's manual of usbhid-ups names CyberPower's UT series. A flag of ups.conf is listed as `driver.flag.…`, or with a value as a parameter. */
function hidesOutages(values: ReadonlyMap<string, string>): boolean {
  const isUt = /^(CPS|Cyber ?Power)/i.test(values.get("ups.mfr") ?? "") && /^UT ?\d/.test(values.get("ups.model") ?? "");
  const isTold = values.keys().some((key) => /^driver\.(flag|parameter)\.onlinedischarge(_onbattery)?$/.test(key));
  return isUt && values.get("driver.name") === "usbhid-ups" && !isTold;
}
