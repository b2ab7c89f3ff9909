import { existsSync } from "node:fs";
import type { Command } from "commander";
import { findConfig, printWarnings, siteDefault, useConfig, warningTexts } from "../config-choice.ts";
import type { ConfigChoice } from "../config-hooks.ts";
import { Failure } from "../failure.ts";
import { type Login, targetOf } from "../logins.ts";
import type { Shell } from "../shell.ts";
import type { StoreHooks } from "../store-hooks.ts";

const withWarnings = (result: object, choice: ConfigChoice | undefined): object =>
  choice?.warnings.length ? { ...result, warnings: warningTexts(choice) } : result;

/** `store backup` and `store restore`. */
export function storeCommand(program: Command, shell: Shell): void {
  const store = program.command("store").description("back up Lightsout's own store, restore it, or move it to another kind of store");
  const isRemote = (): boolean => (shell.globals.url ?? shell.globals.site) !== undefined;
  const hooks = (): StoreHooks => {
    if (shell.hooks.store) return shell.hooks.store;
    throw new Failure("usage", "This program has no access to stores", { hint: "Use the lightsout command" });
  };
  store
    .command("backup")
    .argument("<file>", "a new file; only you can read it")
    .description("back up the whole store to one file, whether or not Lightsout is running")
    .option("--config <file>", `the configuration ${siteDefault}; without one, the running server makes the backup`)
    .action(
      shell.action(async (file: string, { config }: { config?: string }) => {
        if (config !== undefined && isRemote())
          throw new Failure("usage", "--config cannot be used with --url or --site: each selects a store", {
            hint: "Use only one of them",
          });
        const target = (): Login => targetOf(shell.hooks.env, shell.globals);
        const choice = isRemote() ? undefined : await findConfig(shell, { given: config, use: "optional" });
        if (choice) printWarnings(shell, choice);
        const source = choice && !choice.denied && existsSync(choice.file) ? choice.file : config;
        const made = await hooks().backup({ file, config: source, denied: choice?.denied, token: shell.globals.token, target });
        shell.show(withWarnings(made, choice), () => [
          `Wrote ${made.file}: ${made.records} records of the site ${made.site}, from ${made.from} (${made.bytes} bytes)`,
          ...(made.foreign > 0 ? [`Records skipped because no Lightsout instance of this site signed them: ${made.foreign}`] : []),
        ]);
        return "ok";
      }),
    );
  store
    .command("restore")
    .argument("<file>", "a backup of either kind of store")
    .description("restore a backup into an empty store; stop Lightsout first, and it will start frozen")
    .option("--config <file>", `the configuration ${siteDefault}`)
    .option("--stopped", "confirm that the backed-up Lightsout is no longer running, if this host cannot verify that")
    .action(
      shell.action(async (file: string, { config, stopped = false }: { config?: string; stopped?: boolean }) => {
        if (isRemote()) {
          const hint = "Remove --url and --site, and run the command on Lightsout's host with --config";
          throw new Failure("usage", "A backup cannot be restored through a running server", { hint });
        }
        const choice = await useConfig(shell, { given: config, use: "site" });
        const done = await hooks().restore({ file, config: choice.file, stopped, dropRoot: choice.dropRoot });
        shell.show(withWarnings(done, choice), () => [
          `Restored ${done.records} records of the site ${done.site} into ${done.into}, as of ${done.at}`,
          `Lightsout starts frozen. Network boot permissions, approvals, power-off confirmations and logins were revoked. Unfinished runs that need your decision: ${done.openRuns}`,
          "Start Lightsout, check `lightsout attention`, reapply hold and trust changes made since the backup, then run: lightsout unfreeze",
        ]);
        return "ok";
      }),
    );
}
