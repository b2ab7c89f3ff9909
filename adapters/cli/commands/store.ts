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
  store
    .command("backup")
    .argument("<file>", "a new file; only you can read it")
    .description("write all of the store to one file, whether Lightsout serves or not")
    .option("--config <file>", "the configuration (default: lightsout.yaml; without one, the running Lightsout is asked)")
    .action(
      shell.action(async (file: string, { config }: { config?: string }) => {
        if (config !== undefined && isRemote())
          throw new Failure("usage", "--config excludes --url and --site: each names a store", { hint: "Leave one out" });
        const target = (): Login => targetOf(shell.hooks.env, shell.globals);
        const made = await hooks().backup({ file, config, isRemote: isRemote(), token: shell.globals.token, target });
        shell.show(made, () => [
          `Wrote ${made.file}: ${made.records} records of the site ${made.site}, from ${made.from} (${made.bytes} bytes)`,
          ...(made.foreign > 0 ? [`Left out, because they lack the signature of this site's workers: ${made.foreign}`] : []),
        ]);
        return "ok";
      }),
    );
  store
    .command("restore")
    .argument("<file>", "a backup of either kind of store")
    .description("fill the empty store of a configuration from a backup; Lightsout must be stopped, and then starts frozen")
    .option("--config <file>", "the configuration", "lightsout.yaml")
    .option("--stopped", "you have made sure that the Lightsout of the backup no longer runs, where this host cannot see that")
    .action(
      shell.action(async (file: string, { config, stopped = false }: { config: string; stopped?: boolean }) => {
        if (isRemote()) {
          const hint = "Leave out --url and --site, and run it on the host of Lightsout with --config";
          throw new Failure("usage", "A restore does not go through a running Lightsout", { hint });
        }
        const done = await hooks().restore({ file, config, stopped });
        shell.show(done, () => [
          `Restored ${done.records} records of the site ${done.site} into ${done.into}, as of ${done.at}`,
          `Lightsout starts frozen. Arms, approvals, attestations and logins are void. Open runs, which wait for your word: ${done.openRuns}`,
          "Start it, look at `lightsout attention`, set again the holds and the trust that have changed since, then: lightsout unfreeze",
        ]);
        return "ok";
      }),
    );
}
