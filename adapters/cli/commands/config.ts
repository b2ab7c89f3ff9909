import type { Command } from "commander";
import type { MachineProblems, NotChecked } from "#adapters/operator/port.ts";
import { listed } from "#plain";
import type { Accepted } from "../accepted.ts";
import { segment } from "../client.ts";
import { useConfig } from "../config-choice.ts";
import { type Exit, Failure } from "../failure.ts";
import { asIs, withHashes } from "../layout.ts";
import { addSendOptions, type SendOptions, send } from "../orders.ts";
import { readRolloutScope } from "../rollout-scope.ts";
import { readMachine } from "../scope.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";

/**
 * `config`: shows what machines are declared to run, what is wrong with it, and where a machine differs. `config accept` takes a file that
 * lacks many machines. `config schema` prints the JSON Schema for editors.
 */
export function configCommand(program: Command, shell: Shell): void {
  const config = program
    .command("config")
    .description(
      "check, compare, apply and print the declared configuration of machines; accept a changed list of machines; print the schema of lightsout.yaml",
    );
  config
    .command("schema")
    .description("print the JSON Schema of lightsout.yaml, for editors; needs no server")
    .action(
      shell.action(async () => {
        const schema = await shell.hooks.schema();
        shell.show(schema, () => asIs(JSON.stringify(schema, undefined, 2)));
        return "ok";
      }),
    );
  config
    .command("check")
    .description("list problems in machine configurations, and in a changed lightsout.yaml that could not be loaded")
    .argument("[machine]")
    .option("--config <file>", "check this file offline instead, without a server or secrets, for example in a pull request")
    .action(
      shell.action(async (machine: string | undefined, { config: file }: { config?: string }) => {
        await useConfig(shell, { given: file, use: file === undefined ? "api" : "file" });
        if (file !== undefined) return checkFile(shell, file, machine);
        const query = machine === undefined ? "" : `?machine=${segment(readMachine(machine))}`;
        const answer = await shell.client.get<{ file?: string; refused?: string; machines: MachineProblems[]; notChecked?: NotChecked[] }>(
          `/v1/config/check${query}`,
        );
        const { machines, notChecked = [], refused } = answer;
        shell.show(answer, () => [
          ...(refused === undefined ? [] : ["The newest lightsout.yaml is not in use:", ...refused.split("\n").map((line) => `  ${line}`)]),
          ...(machines.length === 0 && notChecked.length === 0
            ? ["No machine has a declared configuration: add talos to lightsout.yaml"]
            : machines.flatMap(problemLines).map(withHashes)),
          ...notCheckedLines(notChecked),
          ...(answer.file === undefined ? [] : [`Checked the server's configuration, ${answer.file}`]),
        ]);
        const wrong = refused !== undefined || machines.some(({ problems }) => problems.some(({ level }) => level === "error"));
        return wrong ? "failed" : "ok";
      }),
    );
  config
    .command("accept")
    .description("accept a new machine list that omits many known machines; `config check` shows them and the id")
    .argument("<id>", "the id of the file, as `config check` shows it")
    .action(
      shell.action(async (id: string) => {
        const accepted = await shell.client.post<Accepted>("/v1/config/accept", { id });
        shell.show(accepted, () => ["Accepted: the file takes effect within seconds, and Lightsout stops managing the missing machines"]);
        return "ok";
      }),
    );
  config
    .command("diff")
    .description("show how a machine's running configuration differs from the declared one")
    .argument("<machine>")
    .action(
      shell.action(async (machine: string) => {
        const answer = await shell.client.get<{ differences: string[] }>(`/v1/machines/${segment(readMachine(machine))}/config/diff`);
        shell.show(answer, () =>
          answer.differences.length === 0 ? [`${machine} runs its declared configuration`] : answer.differences.map(withHashes),
        );
        return answer.differences.length === 0 ? "ok" : "failed";
      }),
    );
  addApply(config, shell);
  addCopy(config, shell);
  config
    .command("show")
    .description("print the full configuration of a machine, with (hidden) in place of keys and tokens")
    .argument("<machine>")
    .action(
      shell.action(async (machine: string) => {
        const answer = await shell.client.get<{ text: string }>(`/v1/machines/${segment(readMachine(machine))}/config`);
        shell.show(answer, () => asIs(answer.text));
        return "ok";
      }),
    );
}

function addCopy(parent: Command, shell: Shell): void {
  parent
    .command("copy")
    .description("copy lightsout.yaml, its files and its secrets into the folder of the systemd service; needs no server")
    .argument("<folder>")
    .option("--config <file>", "the configuration to copy", "lightsout.yaml")
    .action(
      shell.action(async (folder: string, { config }: { config: string }) => {
        if (!shell.hooks.copyConfig) throw new Failure("failed", "This program cannot copy files", { hint: "Use the lightsout command" });
        await useConfig(shell, { given: config, use: "file" });
        const copy = await shell.hooks.copyConfig({ config, folder });
        shell.show(copy, () => [
          `Written to ${folder}: ${listed(copy.files)}`,
          ...(copy.store === undefined
            ? []
            : [`The store ${copy.store} was not copied. To keep its holds and drills, run: lightsout service install`]),
          ...(copy.warnings ?? []).map((warning) => `Warning: ${warning}`),
        ]);
        return "ok";
      }),
    );
}

interface ApplyOptions extends SendOptions {
  readonly pool?: string;
  readonly all?: boolean;
  readonly reboot?: boolean;
  readonly skipBootTest?: boolean;
  readonly now?: boolean;
  readonly confirm?: string;
}

function addApply(config: Command, shell: Shell): void {
  const apply = config
    .command("apply")
    .description("roll out the declared configuration to machines, a pool, or all; shows the differences and asks for approval")
    .argument("[machines...]")
    .option("--pool <pool>", "every machine of a pool")
    .option("--all", "every machine")
    .option("--reboot", "drain and reboot each changed machine, even if Talos does not require it")
    .option("--skip-boot-test", "do not reboot a canary to test changes that take effect only at boot")
    .option("--now", "do not wait for the end of quiet hours")
    .option(
      "--confirm <machine>",
      "repeat the machine's name; required to reboot the machine that runs Lightsout, or the only control plane",
    );
  addSendOptions(apply).action(
    shell.action(async (names: readonly string[], { all, confirm, now, pool, reboot, skipBootTest, ...rest }: ApplyOptions) => {
      const { machines, what } = readRolloutScope("configure", names, { all, pool });
      const event = { type: "config-rollout-requested", data: { machines, pool, reboot, skipBootTest, now, confirm } };
      return send(shell, `configuration of ${what}`, event, {
        ...rest,
        asks: "The run shows any differences, and asks for approval first",
      });
    }),
  );
}

async function checkFile(shell: Shell, config: string, machine: string | undefined): Promise<Exit> {
  if (!shell.hooks.checkFile) throw new Failure("failed", "This program cannot check a file", { hint: "Use the lightsout command" });
  const found = await shell.hooks.checkFile({ config, ...(machine !== undefined && { machine: readMachine(machine) }) });
  const alike = Map.groupBy(found.machines, ({ problems }) => JSON.stringify(problems));
  const groups = [...alike.values()].map((some) => ({
    machine: listed(some.map((one) => one.machine)),
    problems: some[0]?.problems ?? [],
  }));
  shell.show(found, () => [
    ...found.problems.flatMap(({ column, file, fix, line, message, path }) => [
      `${file}:${line}:${column}: ${paint("red", "error")}: ${path === "" ? "" : `${path}: `}${message}`,
      `  → ${fix}`,
    ]),
    ...(found.warnings ?? []).flatMap(({ fix, message }) => [`${found.file}: ${paint("yellow", "warning")}: ${message}`, `  → ${fix}`]),
    ...groups.flatMap(problemLines).map(withHashes),
    ...notCheckedLines(found.notChecked),
    found.ok ? paint("green", `${config}: no errors found`) : paint("red", `${config} has errors`),
  ]);
  return found.ok ? "ok" : "failed";
}

const notCheckedLines = (gaps: readonly NotChecked[]): string[] => [
  ...(gaps.length > 0 ? ["Not checked:"] : []),
  ...gaps.map(({ machines, what, why }) => `  ${what}${machines.length > 0 ? ` of ${machines.join(", ")}` : ""}: ${why}`),
];

const problemLines = ({ machine, problems }: MachineProblems): string[] =>
  problems.length === 0
    ? [`${machine}: no known problems`]
    : [
        `${machine}:`,
        ...problems.flatMap(({ fix, level, message, path }) => [
          `  ${level === "error" ? paint("red", level) : paint("yellow", level)}  ${path === "" ? "" : `${path}: `}${message}`,
          `         ${fix}`,
        ]),
      ];
