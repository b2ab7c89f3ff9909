import type { Command } from "commander";
import type { MachineList } from "#adapters/operator/port.ts";
import { shellWord } from "#plain";
import { siteDefault, useConfig } from "../config-choice.ts";
import { type Exit, Failure } from "../failure.ts";
import { type Line, withHashes } from "../layout.ts";
import type { Board, NewCertificate, Replacement } from "../replace-hooks.ts";
import { readMachine } from "../scope.ts";
import type { Shell, Terminal } from "../shell.ts";
import { paint } from "../text.ts";

interface Flags {
  readonly config?: string;
  readonly pin?: string;
  readonly macs?: readonly string[];
  readonly plan?: boolean;
  readonly yes?: boolean;
}

/** `replace`: accepts the identity of a machine's new mainboard. */
export function replaceCommand(program: Command, shell: Shell): void {
  program
    .command("replace")
    .description("after a new mainboard: show a machine's old and new uuid, serial, MACs and certificate, and accept them")
    .argument("<machine>")
    .option("--config <file>", `the configuration to update ${siteDefault}`)
    .option("--pin <sha256>", "the fingerprint of the BMC's new certificate; if omitted, you are asked to confirm it")
    .option("--macs <mac...>", "the machine's MAC addresses, if its BMC does not list them all")
    .option("--plan", "show the differences, and change nothing")
    .option("--yes", "accept the new identity without asking; a new certificate still needs --pin")
    .action(shell.action((machine: string, flags: Flags) => replace(shell, readMachine(machine), flags)));
}

async function replace(shell: Shell, machine: string, { config: given, macs, pin, plan, yes }: Flags): Promise<Exit> {
  if (!shell.hooks.replace) throw new Failure("failed", "This program cannot edit the inventory", { hint: "Use the lightsout command" });
  const { file: config } = await useConfig(shell, { given, use: "site" });
  const site = await requireAdmin(shell);
  const { machines: fleet } = await shell.client.get<MachineList>("/v1/machines");
  const replacement = await shell.hooks.replace({
    config,
    machine,
    macs,
    pin,
    site,
    fleet,
    confirmCertificate: (certificate) => confirmCertificate(shell, certificate),
    askSecret: terminalOf(shell)?.askSecret,
  });
  const { after, before, changed, file, isPinStored, notes } = replacement;
  const finish = (accepted: boolean, ...lines: readonly string[]): Exit => {
    shell.show({ machine, file, before, after, changed, notes, accepted }, () => lines);
    return "ok";
  };
  shell.say(paint("bold", machine), ...differences(replacement));
  if (changed.length === 0) return finish(false, "Nothing has changed, so there is nothing to accept");
  if (plan) return finish(false, `Without --plan, this accepts the new values for ${file} and invalidates the last drill`);
  if (!yes && !(await agrees(shell, `Accept this as ${machine}? It will need a new drill.`)))
    throw new Failure("failed", "The new identity was not confirmed. Nothing was changed", {
      hint: "Check the values, then answer y or add --yes",
    });
  // The drill is voided first, so that an interruption never leaves a new board with the old one's drill.
  const data = { machine, before, after, ...(isPinStored && { pin: after.certificate }) };
  await shell.client.post("/v1/events", { type: "replacement-accepted", data });
  await replacement.save();
  return finish(
    true,
    `${paint("green", "✔")} Accepted. ${file} is up to date; if it is a copy or an export, update the original too`,
    `  Next, when the machine is back in service: lightsout drill ${machine}`,
  );
}

/** Returns the site. The server checks the role again, but by then the BMC has had its password. */
async function requireAdmin({ client }: Shell): Promise<string> {
  const { name, program, role, site } = await client.get<{ name: string; role: string; program?: true; site: string }>("/v1/whoami");
  if (role === "admin" && !program) return site;
  throw new Failure(
    "unauthorised",
    `Accepting a new mainboard needs an admin, but ${name} ${program ? "is a program" : `has the role ${role}`}`,
    {
      hint: "Ask an admin to run this command",
    },
  );
}

async function confirmCertificate(shell: Shell, { address, fingerprint, pinned, subject }: NewCertificate): Promise<void> {
  shell.say(`The BMC at ${address} has a new certificate (${subject || "without a name"})`, ...oldAndNew(pinned, fingerprint));
  if (await agrees(shell, "Does the BMC's own console or web page show the new fingerprint? If so, its password is sent.")) return;
  throw new Failure("failed", `The new certificate of ${address} was not confirmed. No password was sent`, {
    hint: `Verify the fingerprint on the BMC, then add --pin ${shellWord(fingerprint)}`,
  });
}

const terminalOf = ({ json, terminal }: Shell): Terminal | undefined => (json ? undefined : terminal);

const agrees = async (shell: Shell, question: string): Promise<boolean> =>
  /^y(es)?$/i.test((await terminalOf(shell)?.ask(`${question} [y/N] `))?.trim() ?? "");

const textOf = (value: Board[keyof Board]): string => [value ?? []].flat().join(" ") || "(none)";

const oldAndNew = (before: Board[keyof Board], after: Board[keyof Board]): Line[] =>
  [`    old  ${textOf(before)}`, `    new  ${textOf(after)}`].map(withHashes);

const differences = ({ after, before, changed, notes }: Replacement): Line[] => [
  ...(["uuid", "serial", "macs", "certificate"] as const).flatMap((key) =>
    changed.includes(key) ? [`  ${key}`, ...oldAndNew(before[key], after[key])] : [`  ${key} (unchanged): ${textOf(before[key])}`],
  ),
  ...notes.map((note) => `  ${paint("yellow", "!")} ${note}`),
];
