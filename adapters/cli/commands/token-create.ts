import { existsSync } from "node:fs";
import { type Command, Option } from "commander";
import { createToken } from "#adapters/http/token.ts";
import { messageOf, shellWord } from "#plain";
import { siteDefault, useConfig } from "../config-choice.ts";
import { defaultConfig } from "../config-hooks.ts";
import { Failure } from "../failure.ts";
import { asIs, type Line, withHashes } from "../layout.ts";
import { readLogins, targetOf, writeLogins } from "../logins.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";
import type { AddedToken, TokenEntry } from "../token-hooks.ts";

type Options = Partial<Pick<TokenEntry, "expires" | "program" | "role">> & { readonly config?: string };

const asHeader = "The program sends it in the header Authorization: Bearer <token>";

/** `token create`: adds a named token to the configuration. Without a name or a file, it prints the line to add. */
export function createCommand(parent: Command, shell: Shell): void {
  parent
    .command("create", { isDefault: true })
    .description("create a token for the API; with a name, add its SHA-256 to the configuration")
    .argument("[name]", "who gets the token")
    .addOption(new Option("--role <role>", "what the token may do; required with a name").choices(["viewer", "operator", "admin"]))
    .option("--expires <date>", "its last valid day, such as 2030-06-30")
    .option("--program", "for a program: its restarts count against the budgets, and it cannot approve or override")
    .option("--config <file>", `the configuration ${siteDefault}`)
    .action(shell.action((name: string | undefined, options: Options) => create(shell, name, options)));
}

async function create(shell: Shell, name: string | undefined, { config, ...options }: Options): Promise<"ok"> {
  // `create` is the default, so a mistyped `token list` arrives here as a name.
  if (name === undefined ? config !== undefined : options.role === undefined)
    throw new Failure("usage", "Adding a token needs a name and --role", { hint: "For example: lightsout token create kim --role viewer" });
  const made = createToken();
  const entry: TokenEntry = { name: name ?? (options.program ? "my-program" : "me"), role: "operator", ...options, sha256: made.sha256 };
  const file = name === undefined ? defaultConfig : (await useConfig(shell, { given: config, use: "optional" })).file;
  if (name === undefined || !shell.hooks.addToken || (config === undefined && !existsSync(file))) {
    const notAdded =
      name === undefined ? [] : [`The token is not active yet: there is no ${file} here. Add the line above, or use --config`];
    shell.show({ ...made, ...(name !== undefined && { warnings: notAdded }) }, () => [
      ...manualSteps(made.token, entry),
      ...notAdded.map(warn),
    ]);
    return "ok";
  }
  const added = await shell.hooks.addToken(file, entry);
  const { owner, url } = added;
  const unsaved = owner && (await logInOwner(shell, added, owner.token).catch(messageOf));
  const login = `lightsout login ${shellWord(url)}`;
  const warnings = [...added.warnings, ...(unsaved ? [`${unsaved}. Log in with your admin token: ${login}`] : [])];
  shell.show({ ...entry, ...made, file, url, owner, warnings }, () => [
    `Added ${name} (${entry.role}) to ${file}. The token is shown only once:`,
    ...asIs(`  ${made.token}`),
    entry.program ? asHeader : `${name} can paste it into the dashboard, or run: ${login}`,
    ...(owner
      ? [
          "",
          `Also added ${owner.name} (admin), so that you keep your access.${unsaved ? "" : " Your commands now use it."} Do not share this token:`,
          ...asIs(`  ${owner.token}`),
        ]
      : []),
    ...warnings.map(warn),
  ]);
  return "ok";
}

const warn = (text: string): Line => paint("yellow", `Warning: ${text}`);

function manualSteps(token: string, entry: TokenEntry): Line[] {
  const keys = Object.entries(entry).map(([key, value]) => `${key}: ${/^\w[\w.-]*$/.test(String(value)) ? value : JSON.stringify(value)}`);
  return [
    ...asIs(`token   ${token}`),
    withHashes(`sha256  ${entry.sha256}`),
    "",
    "Keep the token: it is not shown again. In lightsout.yaml:",
    "  http:",
    "    tokens:",
    ...asIs(`      - { ${keys.join(", ")} }`),
    entry.program ? asHeader : "Then log in from your computer: lightsout login <url>",
    "Once http.tokens has an entry, root needs a token too. Make sure that you have one with the role admin.",
  ];
}

/** Saves the owner's login, and never replaces another token. Returns the reason if commands will not use it. */
async function logInOwner({ hooks: { env } }: Shell, { local, site }: AddedToken, token: string): Promise<string | undefined> {
  if (local.url.startsWith("https:") && local.fingerprint === undefined) return "The server's certificate is not known yet";
  const { current, sites } = readLogins(env);
  const name = Object.keys(sites).find((known) => sites[known]?.url === local.url) ?? site;
  const before = sites[name];
  if (before && (before.token !== undefined || before.url !== local.url)) return `You already have a login named ${name}`;
  await writeLogins(env, { current: current ?? name, sites: { ...sites, [name]: { ...local, token } } });
  if (env.SUDO_USER && env.SUDO_USER !== "root") return "Your commands without sudo have no token yet";
  return targetOf(env, {}).token === token ? undefined : "Your commands use another login";
}
