import type { Interception } from "./redfish-bmc.ts";
import type { BmcRequest } from "./redfish-service.ts";

/** The kinds of logs that a hostile BMC serves. */
export const hostileLogs = {
  /** It does not end with a digit, so a naive search for a trailing number takes quadratic time. */
  "ids of 100,000 digits": () => [entry({ Id: `${"7".repeat(100_000)}x` }), entry({ Id: `${"7".repeat(100_000)}x` })],
  "messages of 100,000 blanks": () => [entry({ Message: `AC${" ".repeat(100_000)}power`, Created: " ".repeat(100_000) })],
  "a list of 400,000 members": () => Array(400_000).fill({}),
  "members that are lists in lists": () => [JSON.parse(`${"[".repeat(50_000)}${"]".repeat(50_000)}`) as unknown],
  "pages without end": () => [entry({})],
} as const;

const entry = (more: object) => ({ Id: "1", Message: "Power lost", Severity: "OK", ...more });
let pages = 0;

/** Answers every request for entries of a log so, always with another page behind it. Everything else is left to the BMC. */
export function hostileLog(kind: keyof typeof hostileLogs): (request: BmcRequest) => Interception | undefined {
  return ({ method, path }) => {
    if (method !== "GET" || !/LogServices\/[^/]+\/Entries/.test(path)) return undefined;
    pages += 1;
    const next = kind === "pages without end" ? { "Members@odata.nextLink": `${path.split("?")[0]}?$skip=${pages}` } : {};
    return { status: 200, body: { Members: hostileLogs[kind](), ...next } };
  };
}
