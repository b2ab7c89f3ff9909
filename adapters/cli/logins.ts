import { statSync } from "node:fs";
import { join } from "node:path";
import { shellWord } from "#plain";
import { FileError, orFileError } from "../files/error.ts";
import { readTextSync } from "../files/read.ts";
import { writePrivate } from "../private-file.ts";
import { checkUrl } from "./client.ts";
import { Failure } from "./failure.ts";

/** Where a Lightsout without `http.listen` serves. */
export const defaultUrl = "http://127.0.0.1:7480";

/** A login to one Lightsout. */
export interface Login {
  readonly url: string;
  /** The fingerprint of the server's key, if no certificate authority vouches for the server. */
  readonly fingerprint?: string;
  /** Absent if the server requires none. */
  readonly token?: string;
}

/** A person's logins by site name. Commands use the current one. */
export interface Logins {
  readonly current?: string;
  readonly sites: Readonly<Record<string, Login>>;
}

type Environment = Readonly<Record<string, string | undefined>>;

/** The file that contains the logins; `undefined` if the user has no home or configuration folder. */
function fileOf({ HOME, XDG_CONFIG_HOME }: Environment): string | undefined {
  const folder = XDG_CONFIG_HOME || (HOME && join(HOME, ".config"));
  return folder ? join(folder, "lightsout", "logins.json") : undefined;
}

/** Reads the logins. Refuses a file that others on this computer can read or change. */
export function readLogins(env: Environment): Logins {
  const file = fileOf(env);
  const found = file === undefined ? undefined : statSync(file, { throwIfNoEntry: false });
  if (file === undefined || !found) return { sites: {} };
  if ((found.mode & 0o077) !== 0)
    throw new Failure("usage", `Other users of this computer can open ${file}, which contains tokens`, {
      hint: `chmod 600 ${shellWord(file, "path")}`,
    });
  const text = orFileError(() => readTextSync(file, "login"));
  if (text instanceof FileError) throw new Failure("usage", text.message, { hint: "Remove it, and log in again" });
  try {
    const read = JSON.parse(text) as Logins;
    if (typeof read.sites === "object" && read.sites !== null) return read;
  } catch {
    // Reported by the error below.
  }
  throw new Failure("usage", `${file} cannot be read`, { hint: "Remove it, and log in again" });
}

/** Writes the logins to a file that only its owner can read. */
export async function writeLogins(env: Environment, logins: Logins): Promise<void> {
  const file = fileOf(env);
  if (file === undefined) throw new Failure("usage", "The login cannot be stored: HOME is not set", { hint: "Set HOME" });
  await writePrivate(file, `${JSON.stringify(logins, null, 2)}\n`);
}

/** Finds a login by its site's name or its URL. */
export function findSite({ sites }: Logins, wanted: string): [name: string, login: Login] {
  const found = Object.entries(sites).find(([name, { url }]) => name === wanted || url === wanted.replace(/\/+$/, ""));
  if (found) return found;
  const known = Object.keys(sites).join(", ") || "none";
  throw new Failure("usage", `You are not logged in to ${wanted}`, { hint: `lightsout login <url>. You are logged in to: ${known}` });
}

/**
 * The URL and the token that a command uses. Options take precedence over the environment, and the environment over the current login. A
 * login's token is only ever sent to that login's URL.
 */
export function targetOf(env: Environment, given: { url?: string; token?: string; site?: string }): Login {
  const logins = readLogins(env);
  if (given.site !== undefined) {
    const [, login] = findSite(logins, given.site);
    return given.token === undefined ? login : { ...login, token: given.token };
  }
  const typed = given.url ?? (env.LIGHTSOUT_URL || undefined);
  const url = typed === undefined ? undefined : checkUrl(typed);
  const all = Object.entries(logins.sites);
  const [, login] = all.find(([name, one]) => (url === undefined ? name === logins.current : one.url === url)) ?? [];
  const token = given.token ?? (env.LIGHTSOUT_TOKEN || login?.token);
  const { fingerprint } = login ?? {};
  return {
    url: url ?? login?.url ?? defaultUrl,
    ...(token !== undefined && { token }),
    ...(fingerprint !== undefined && { fingerprint }),
  };
}
