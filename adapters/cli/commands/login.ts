import type { Command } from "commander";
import { hostOf, isLoopback } from "#adapters/url-host.ts";
import { shellWord } from "#plain";
import { orFileError } from "../../files/error.ts";
import { readTextSync } from "../../files/read.ts";
import { type Client, checkUrl, createClient, unreachable } from "../client.ts";
import { siteDefault, useConfig } from "../config-choice.ts";
import { Failure } from "../failure.ts";
import { asIs, table } from "../layout.ts";
import { findSite, type Login, type Logins, readLogins, targetOf, writeLogins } from "../logins.ts";
import type { Shell } from "../shell.ts";
import { ownLink, printLink } from "./sessions.ts";

interface Options {
  readonly tokenFile?: string;
  readonly fingerprint?: string;
  readonly name?: string;
  readonly browser?: true;
  readonly as?: string;
  readonly config?: string;
}

interface Whoami {
  readonly name: string;
  readonly role: string;
  readonly site: string;
  readonly expires?: string;
}

/** `login`, `logout` and `sites`: choose the server for later commands, and store its token and the fingerprint of its key. */
export function loginCommands(program: Command, shell: Shell): void {
  const { env } = shell.hooks;
  program
    .command("login")
    .description("log in to a Lightsout server: later commands use its address, its key and your token")
    .argument("[url]", "the server's URL, or the name of a site where you were logged in before")
    .option("--token-file <file>", "the file that contains the token, or - for standard input")
    .option("--fingerprint <sha256:...>", "the expected certificate fingerprint, which the server prints at startup")
    .option("--name <name>", "a name for this login (default: the site's name)")
    .option("--browser", "print a one-time link and a QR code that log a browser in")
    .option("--as <person>", "with --browser: log in a user listed in people; run as root or Lightsout's user on the server")
    .option("--config <file>", `with --as: the configuration ${siteDefault}`)
    .action(
      shell.action(async (wanted: string | undefined, given: Options) => {
        if (given.as !== undefined) return logInPerson(shell, given.as, given, wanted);
        if (given.browser && (wanted ?? given.tokenFile) === undefined) return printLink(shell, await ownLink(shell.client));
        const logins = readLogins(env);
        const [, known] = Object.entries(logins.sites).find(([name]) => name === wanted) ?? [];
        const url = checkUrl(known?.url ?? withScheme(wanted ?? targetOf(env, shell.globals).url));
        const before = Object.values(logins.sites).find((login) => login.url === url);
        const fingerprint = await trustedKey(shell, url, given.fingerprint, before?.fingerprint);
        const { token, who } = await authenticate(shell, { url, fingerprint }, given.tokenFile);
        if (given.browser) return printLink(shell, await ownLink(createClient({ url, token, fingerprint })));
        const name = given.name ?? defaultName(logins, who.site, url);
        await writeLogins(env, withLogin(logins, name, { url, ...(fingerprint && { fingerprint }), ...(token && { token }) }));
        const until = who.expires === undefined ? "" : `, until ${who.expires}`;
        shell.show({ name, url, fingerprint, as: who }, () => [
          `Logged in to ${name} at ${url} as ${who.name} (${who.role}${until}). Commands now use this site.`,
        ]);
        return "ok";
      }),
    );
  program
    .command("logout")
    .description("forget a login; the token stays valid until an admin removes it")
    .argument("[site]", "the site's name or URL (default: the current site)")
    .action(
      shell.action(async (wanted: string | undefined) => {
        const logins = readLogins(env);
        const [name] = findSite(logins, wanted ?? shell.globals.site ?? shell.globals.url ?? logins.current ?? "any site");
        const sites = Object.fromEntries(Object.entries(logins.sites).filter(([other]) => other !== name));
        const { current } = logins;
        await writeLogins(env, { sites, ...(current !== undefined && current !== name && { current }) });
        shell.show({ name }, () => [`Logged out of ${name}`]);
        return "ok";
      }),
    );
  program
    .command("sites")
    .description("list your logins, or select the site that commands use")
    .argument("[site]", "the name or URL of the site to select")
    .action(
      shell.action(async (wanted: string | undefined) => {
        let logins = readLogins(env);
        if (wanted !== undefined) {
          logins = { ...logins, current: findSite(logins, wanted)[0] };
          await writeLogins(env, logins);
        }
        const rows = Object.entries(logins.sites).map(([name, { fingerprint, url }]) => {
          return { name, url, current: name === logins.current, ...(fingerprint && { fingerprint }) };
        });
        shell.show({ sites: rows }, () =>
          rows.length === 0
            ? ["You are not logged in anywhere: lightsout login <url>"]
            : table(
                ["", "SITE", "URL", "KEY"],
                rows.map((row) => [row.current ? "*" : " ", row.name, row.url, row.fingerprint ?? unpinnedText(row.url)]),
              ),
        );
        return "ok";
      }),
    );
}

const unpinnedText = (url: string): string => (URL.parse(url)?.protocol === "https:" ? "trusted by its CA" : "none (not encrypted)");

async function logInPerson(shell: Shell, person: string, { browser, config }: Options, url: string | undefined): Promise<"ok"> {
  const { globals, hooks } = shell;
  if (browser && hooks.personLink && (url ?? globals.url ?? globals.site) === undefined) {
    const { dropRoot, file } = await useConfig(shell, { given: config, use: "site" });
    dropRoot?.();
    return printLink(shell, await hooks.personLink({ config: file, person }));
  }
  throw new Failure("usage", "--as needs --browser, and works only on the host of Lightsout", {
    hint: `There, run: lightsout login --browser --as ${shellWord(person)}`,
  });
}

/** The site's name, unless a login to another address has it. That login is kept, because it may hold the only copy of a token. */
function defaultName({ sites }: Logins, site: string, url: string): string {
  if (!Object.hasOwn(sites, site) || sites[site]?.url === url) return site;
  return Object.keys(sites).find((name) => sites[name]?.url === url) ?? `${site}@${new URL(url).host}`;
}

/** Adds a login and makes it the current one. It replaces an earlier login to the same URL, even under another name. */
function withLogin({ sites }: Logins, name: string, login: Login): Logins {
  const [, there] = Object.entries(sites).find(([other]) => other === name) ?? [];
  if (there && there.url !== login.url) {
    throw new Failure("usage", `The name ${name} is already used for ${there.url}`, { hint: "Choose another name with --name <name>" });
  }
  const others = Object.entries(sites).filter(([, { url }]) => url !== login.url);
  return { current: name, sites: { ...Object.fromEntries(others), [name]: login } };
}

const withScheme = (text: string): string => {
  if (text.includes("://")) return text;
  const host = URL.canParse(`https://${text}`) ? hostOf(`https://${text}`) : "";
  return `${isLoopback(host) ? "http" : "https"}://${text}`;
};

/**
 * The fingerprint of the server key to trust. `undefined` if a certificate authority vouches for the server and no fingerprint was given,
 * or on loopback without TLS.
 */
async function trustedKey(shell: Shell, url: string, wanted: string | undefined, before: string | undefined): Promise<string | undefined> {
  const parsed = new URL(url);
  if (parsed.protocol === "http:") {
    if (isLoopback(hostOf(parsed))) return undefined;
    throw new Failure("usage", `${url} is not encrypted: others on the network could read your token`, {
      hint: "Use https://. To connect without encryption, set LIGHTSOUT_URL and LIGHTSOUT_TOKEN instead of logging in",
    });
  }
  // These modules are loaded only here, so that other commands do not wait for them.
  const [{ fingerprintOf }, { fetchServerCertificate }] = await Promise.all([
    import("#adapters/http/certificate.ts"),
    import("../../server-certificate.ts"),
  ]);
  const at = { host: hostOf(parsed), port: Number(parsed.port || 443) };
  const late = AbortSignal.timeout(10_000);
  const { certificate, untrusted } = await fetchServerCertificate(at, late).catch((error: unknown) => {
    const cause = late.aborted ? Object.assign(new Error("no answer"), { code: "ETIMEDOUT", syscall: "connect" }) : error;
    throw unreachable(url, new Error("no handshake", { cause }), "GET");
  });
  const fingerprint = fingerprintOf(certificate);
  if (wanted !== undefined) {
    if (wanted.toLowerCase() === fingerprint) return fingerprint;
    throw new Failure("unreachable", `The key of ${url} is ${fingerprint}, not ${wanted}`, {
      hint: "Nothing was sent. Compare it with the fingerprint that the server prints when it starts, or that `lightsout doctor` shows on its host",
    });
  }
  if (untrusted === undefined) return undefined;
  if (fingerprint === before) return fingerprint;
  if (!shell.terminal || shell.json) {
    throw new Failure(
      "usage",
      `This computer does not trust the certificate of ${url} (${untrusted}), and there is no terminal to confirm it`,
      {
        hint: "Add --fingerprint with the value that the server prints at startup; `lightsout doctor` on the server also shows it",
      },
    );
  }
  shell.say(
    `This computer does not trust the certificate of ${url} (${untrusted}). The fingerprint of its key is`,
    ...asIs(`  ${fingerprint}`),
    ...(before === undefined ? [] : ["THE KEY HAS CHANGED. The previous fingerprint was", ...asIs(`  ${before}`)]),
    "Compare it with the fingerprint that the server prints at startup. If they differ, someone is intercepting the connection.",
  );
  if (/^y(es)?$/i.test((await shell.terminal.ask("Do the fingerprints match? [y/N] ")).trim())) return fingerprint;
  throw new Failure("failed", "You are not logged in: the key is not trusted", { hint: "Nothing was sent" });
}

/** Tries the given token, or none, and asks for one if the server requires it. */
async function authenticate(
  shell: Shell,
  { url, fingerprint }: { url: string; fingerprint: string | undefined },
  file: string | undefined,
): Promise<{ token: string | undefined; who: Whoami }> {
  const as = (token: string | undefined): Client => createClient({ url, token, fingerprint });
  const given = file === undefined ? (shell.globals.token ?? (shell.hooks.env.LIGHTSOUT_TOKEN || undefined)) : readToken(file);
  try {
    return { token: given, who: await as(given).get<Whoami>("/v1/whoami") };
  } catch (error) {
    const asks = error instanceof Failure && error.exit === "unauthorised" && given === undefined;
    if (!asks) throw error;
    const hint = "Add --token-file <file>, or --token-file - to read the token from standard input";
    if (!shell.terminal || shell.json) throw new Failure(error.exit, error.message, { code: error.code, hint });
  }
  const token = (await shell.terminal.askSecret("Token: ")).trim();
  return { token, who: await as(token).get<Whoami>("/v1/whoami") };
}

function readToken(file: string): string {
  const text = orFileError(() => readTextSync(file === "-" ? 0 : file, "secret"));
  if (typeof text === "string") return text.trim();
  throw new Failure("usage", `The token cannot be read: ${text.message}`, { hint: text.hint });
}
