import type { Command } from "commander";
import { counted } from "#plain";
import { findConfig, siteDefault, useConfig } from "../config-choice.ts";
import type { Advice } from "../config-hooks.ts";
import { withHashes } from "../layout.ts";
import { recordBmc } from "../record.ts";
import type { GroupOptions } from "../scope.ts";
import type { Check, Shell } from "../shell.ts";
import { paint } from "../text.ts";

/** `doctor`: checks everything that the configuration names. Needs no server, and changes nothing. */
export function doctorCommand(program: Command, shell: Shell): void {
  program
    .command("doctor")
    .argument("[machines...]", "check only these machines; all other checks still run")
    .description("check the configuration, store, BMCs, cluster and certificates, and suggest fixes; changes nothing")
    .option("--pool <pool>", "check only the machines of this pool")
    .option("--rack <rack>", "check only the machines in this rack")
    .option("--record <file>", "instead of checking, record the responses of one machine's Redfish BMC, with private data removed")
    .option("--config <file>", `the configuration ${siteDefault}`)
    .action(
      shell.action(
        async (machines: readonly string[], { config, record, ...group }: GroupOptions & { config?: string; record?: string }) => {
          const request = { given: config, use: "site" } as const;
          if (record !== undefined) return recordBmc(shell, machines, record, { ...group, config: (await useConfig(shell, request)).file });
          const { denied, dropRoot, file, warnings } = await findConfig(shell, request);
          dropRoot?.();
          const checks = [
            ...warnings.map((warning) => serviceCheck("warning", warning)),
            ...(denied ? [serviceCheck("failure", denied)] : await shell.hooks.doctor({ ...group, config: file, machines })),
          ];
          const ok = checks.every(({ result }) => result !== "failure");
          shell.show({ ok, checks }, () => [...groups(checks).map(withHashes), "", summary(checks)]);
          return ok ? "ok" : "failed";
        },
      ),
    );
}

const serviceCheck = (result: Check["result"], { fix, message }: Advice): Check => ({
  subject: "configuration",
  name: "service",
  result,
  seen: message,
  todo: fix,
});

const marks = { ok: ["green", "✔"], warning: ["yellow", "!"], failure: ["red", "✘"] } as const;

const mark = (result: Check["result"]) => paint(marks[result][0], marks[result][1]);

/** Display titles for checks whose name is unclear. JSON output keeps the name, because scripts select checks by it. */
const titles: ReadonlyMap<string, string> = new Map([
  ["abilities", "capabilities"],
  ["abilities of mains", "outlet capabilities"],
  ["answers", "approvals"],
  ["life", "Node status"],
  ["mains", "outlets"],
  ["place", "location"],
  ["rights", "permissions"],
  ["sign of life", "liveness check"],
]);

/** Groups the checks by subject, in the order in which the subjects first appear. */
export function groups(checks: readonly Check[]): string[] {
  return [...Map.groupBy(checks, ({ subject }) => subject)].flatMap(([subject, its]) => [
    paint("bold", subject),
    ...its.flatMap(({ name, result, seen, todo }) => [
      `  ${mark(result)} ${titles.get(name) ?? name}: ${seen}`,
      ...(todo === undefined ? [] : [`      → ${todo}`]),
    ]),
  ]);
}

export function summary(checks: readonly Check[]): string {
  const count = (result: Check["result"]) => checks.filter((check) => check.result === result).length;
  const [warnings, failures] = [count("warning"), count("failure")];
  const parts = [`${count("ok")} ok`, counted(warnings, "warning"), counted(failures, "failure")];
  return paint(failures > 0 ? "red" : warnings > 0 ? "yellow" : "green", parts.join(", "));
}
