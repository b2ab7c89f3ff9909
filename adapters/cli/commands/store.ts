import type { Command } from "commander";
import { Failure } from "../failure.ts";
import { type Login, targetOf } from "../logins.ts";
import type { Shell } from "../shell.ts";
import type { StoreHooks } from "../store-hooks.ts";

/** `store backup` and `store restore`. */
export function storeCommand(program: Command, shell: Shell): void {
  const store = program.command("store").description("back up Lightsout's own store, restore it, or move it to another kind of store");
  const isRemote = (): boolean => (shell.globals.url ?? shell.globals.site) !== undefined;
  const hooks = (): StoreHooks => {
    if (shell.hooks.store) return shell.hooks.store;
    throw new Failure("usage", "This program has no access to stores", { hint: "Use the lightsout command" });
  };
  // Warnings go to standard error, so that they reach the user of a script that discards the output.
  const warn = (warnings: readonly string[] = []): void => {
    if (!shell.json) for (const warning of warnings) shell.hooks.err(`Warning: ${warning}`);
  };
  store
    .command("backup")
    .argument("<file>", "a new file; only you can read it")
    .description("back up the whole store to one file, whether or not Lightsout is running")
    .option("--config <file>", "the configuration (default: lightsout.yaml; if there is none, the running server makes the backup)")
    .action(
      shell.action(async (file: string, { config }: { config?: string }) => {
        if (config !== undefined && isRemote())
          throw new Failure("usage", "--config cannot be used with --url or --site: each selects a store", {
            hint: "Use only one of them",
          });
        const target = (): Login => targetOf(shell.hooks.env, shell.globals);
        const made = await hooks().backup({ file, config, isRemote: isRemote(), token: shell.globals.token, target });
        shell.show(made, () => [
          `Wrote ${made.file}: ${made.records} records of the site ${made.site}, from ${made.from} (${made.bytes} bytes)`,
          ...(made.foreign > 0 ? [`Records skipped because no Lightsout instance of this site signed them: ${made.foreign}`] : []),
        ]);
        warn(made.warnings);
        return "ok";
      }),
    );
  store
    .command("restore")
    .argument("<file>", "a backup of either kind of store")
    .description("restore a backup into an empty store; stop Lightsout first, and it will start frozen")
    .option("--config <file>", "the configuration", "lightsout.yaml")
    .option("--stopped", "confirm that the backed-up Lightsout is no longer running, if this host cannot verify that")
    .action(
      shell.action(async (file: string, { config, stopped = false }: { config: string; stopped?: boolean }) => {
        if (isRemote()) {
          const hint = "Remove --url and --site, and run the command on Lightsout's host with --config";
          throw new Failure("usage", "A backup cannot be restored through a running server", { hint });
        }
        const done = await hooks().restore({ file, config, stopped });
        shell.show(done, () => [
          `Restored ${done.records} records of the site ${done.site} into ${done.into}, as of ${done.at}`,
          `Lightsout starts frozen. Network boot permissions, approvals, power-off confirmations and logins were revoked. Unfinished runs that need your decision: ${done.openRuns}`,
          "Start Lightsout, check `lightsout attention`, reapply hold and trust changes made since the backup, then run: lightsout unfreeze",
        ]);
        warn(done.warnings);
        return "ok";
      }),
    );
}
