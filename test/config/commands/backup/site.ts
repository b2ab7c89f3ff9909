import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { onTestFinished } from "vitest";
import { createCli } from "#adapters/cli/mod.ts";
import { backup } from "#config/commands/backup/backup.ts";
import { loadForStore } from "#config/commands/backup/load.ts";
import { restore } from "#config/commands/backup/restore.ts";
import { openStore } from "#config/wire/stores.ts";
import { systemClock } from "#events";
import { newPlace } from "#test/adapters/embedded/place.ts";
import { freePort } from "#test/peers/free-port.ts";

/** Gives the `store` of a configuration, for a store that does not exist yet, and the variables that it names. */
export type NewStore = () => Promise<{ store: string; env?: Record<string, string> }>;

export const embedded: NewStore = async () => ({ store: "embedded" });

/** A folder with a configuration, and the command line in it. */
export async function newSite(newStore: NewStore, { more = "", name = "home" } = {}) {
  const folder = dirname(await newPlace());
  const { store, env: secrets } = await newStore();
  const env: Record<string, string> = { ...secrets, LIGHTSOUT_LISTEN: `127.0.0.1:${await freePort()}` };
  const file = join(folder, "lightsout.yaml");
  writeFileSync(file, `site: ${name}\nstore: ${store}\n${more}\n`);
  const config = loadForStore(file, env);
  const run = async (...argv: string[]) => {
    const lines: string[] = [];
    const hooks = { backup: (asked) => backup(asked, env), restore: (asked) => restore(asked, env) };
    const print = (line: string) => void lines.push(line);
    const exit = await createCli({ out: print, err: print, env, store: hooks }).run(["--json", "store", ...argv]);
    return { exit, ...JSON.parse(lines.join("\n")) };
  };
  return {
    folder,
    file,
    config,
    env,
    run,
    backup: (to = join(folder, "backup"), ...flags: string[]) => run("backup", to, "--config", file, ...flags),
    restore: (from: string, ...flags: string[]) => run("restore", from, "--config", file, ...flags),
    async open(clock = systemClock) {
      const opened = await openStore(config.store, config.site, clock, undefined, config.keep);
      onTestFinished(() => opened.close());
      return opened;
    },
  };
}
