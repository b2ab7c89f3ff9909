import { normaliseHost } from "#adapters/inventory/mod.ts";
import { like, Refused, value, word } from "#adapters/values.ts";

/** Where to listen. */
export interface Listen {
  readonly host: string;
  readonly port: number;
}

/** `host:port`, with IPv6 addresses in brackets. Port 0 takes any free port. */
export const listen = value(
  "a host and a port such as 127.0.0.1:7480",
  (given): Listen | Refused => {
    const match = /^(.*):(\d{1,5})$/.exec(given);
    const found = match && (match[1] === "" ? undefined : normaliseHost(match[1] ?? ""));
    const port = Number(match?.[2]);
    const bracketed = !found?.includes(":") || match?.[1]?.startsWith("[");
    if (found && bracketed && port <= 65_535) return { host: found, port };
    return new Refused("is not a host and a port", "Write it like 127.0.0.1:7480 or [::1]:7480; 0.0.0.0:7480 for every address");
  },
  like(/^[^\s/]+:\d{1,5}$/, "127.0.0.1:7480", "[::1]:7480"),
);

const hex = "[0-9A-Fa-f]";
const macSpelling = new RegExp(
  [
    `^(${hex}{2}([:-])(${hex}{2}\\2){4}${hex}{2}|(${hex}{4}\\.){2}${hex}{4}|${hex}{12})$`,
    `^(${hex}{1,2}:){5}${hex}{1,2}$`,
    `^(${hex}{2}[ .]){5}${hex}{2}$`,
    `^(${hex}{4}[ :-]){2}${hex}{4}$`,
    `^${hex}{6}[:-]${hex}{6}$`,
  ].join("|"),
);

/**
 * Converts a MAC address to lower-case pairs with colons. Accepts pairs, also without leading zeros (macOS), groups of four (Cisco,
 * Comware) or six (HP, Aruba), and no separators. Returns `undefined` for any other text.
 */
export function normaliseMac(given: string): string | undefined {
  const text = given.trim().toLowerCase();
  if (!macSpelling.test(text)) return undefined;
  const groups = text.split(/[ .:-]/).map((group) => group.padStart(2, "0"));
  return groups.join("").replace(/(..)(?=.)/g, "$1:");
}

/** The MAC address of one network card. */
export const mac = value(
  "a MAC address such as 3c:ec:ef:12:34:56",
  (given) => {
    const found = normaliseMac(given);
    if (found === undefined) return new Refused("is not a MAC address", "Write six pairs such as 3c:ec:ef:12:34:56");
    const first = Number.parseInt(found.slice(0, 2), 16);
    if (found === "00:00:00:00:00:00" || first % 2 === 1) {
      return new Refused(
        "is not the address of a network card (all zero, broadcast or multicast)",
        "Read it from the machine's label or from `ip link`",
      );
    }
    return found;
  },
  word(macSpelling, "3c:ec:ef:12:34:56"),
);
