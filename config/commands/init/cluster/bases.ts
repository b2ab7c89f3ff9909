import { existsSync } from "node:fs";
import { link, mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { InitOptions } from "#adapters/cli/mod.ts";
import type { TalosMachines } from "#adapters/os/port.ts";
import { writeFresh } from "#adapters/private-file.ts";
import { counted, explain, forEachConcurrently, listed } from "#events";
import { ignoreInGit } from "./git-ignore.ts";

export interface BasesTask {
  readonly asked: Pick<InitOptions, "terminal" | "say">;
  /** A flag has answered the question with yes. */
  readonly agreed?: boolean;
  /** The folder of `lightsout.yaml`. */
  readonly folder: string;
  /** With the role os:admin. */
  readonly talos: Pick<TalosMachines, "of">;
  /** The machines that have no base yet. `node` is the name of the Node, if that is another one. */
  readonly machines: readonly { readonly name: string; readonly node?: string }[];
}

export interface Bases {
  /** The value of `talos.config`, by machine. Also for the files of an earlier run. */
  readonly files: ReadonlyMap<string, string>;
  /** The machines whose configuration could not be saved. This has been said already. */
  readonly failed: readonly { readonly machine: string; readonly why: string }[];
  /** The answer was to keep following the machines. */
  readonly follows?: true;
}

export const basesFolder = "machine-configs";
const atOnce = 16;
const answerMs = 20_000;

/** Asks, and then saves what each machine runs as the base for its rebuilds. Changes no machine, and overwrites no file. */
export async function saveBases(task: BasesTask): Promise<Bases> {
  const { asked, machines } = task;
  const folder = join(task.folder, basesFolder);
  const fileOf = (name: string): string => join(folder, `${name}.yaml`);
  const missing = machines.filter(({ name }) => !existsSync(fileOf(name)));
  const failed: { machine: string; why: string }[] = [];
  const answer = missing.length > 0 ? await askToSave(task, missing.length, folder) : "no";
  if (answer !== "no") {
    let prepared: Promise<void> | undefined;
    await forEachConcurrently(missing, atOnce, async ({ name, node = name }) => {
      try {
        const text = await readRunning(task.talos, name, node);
        prepared ??= mkdir(folder, { recursive: true, mode: 0o700 }).then(() => ignoreInGit(folder, "*"));
        await prepared;
        await writeOnce(fileOf(name), text);
      } catch (error) {
        failed.push({ machine: name, why: explain(error) });
        asked.say(`  The configuration of ${name} was not saved: ${explain(error)}`);
      }
    });
    const rest = failed.length === 0 ? "" : `. For ${listed(failed.map(({ machine }) => machine))}, run this command again`;
    asked.say(`  Saved ${missing.length - failed.length} of ${missing.length} in ${folder}${rest}`);
  }
  const saved = machines.filter(({ name }) => existsSync(fileOf(name)));
  return {
    files: new Map(saved.map(({ name }) => [name, `./${basesFolder}/${name}.yaml`])),
    failed,
    ...(answer === "follow" && { follows: true }),
  };
}

async function askToSave({ agreed, asked }: BasesTask, count: number, folder: string): Promise<"yes" | "follow" | "no"> {
  const whose = counted(count, "machine");
  asked.say(`To rebuild a machine, Lightsout needs its configuration. It can save the running configuration of ${whose} in ${folder}.`);
  const warning = "These files hold the cluster's keys. Only you can read them, and git ignores their folder.";
  if (agreed) {
    asked.say(warning);
    return "yes";
  }
  const offer = asked.terminal ? "answer f" : "add --follow";
  asked.say(
    `If another tool such as tuppr or topf changes the machines, ${offer}: Lightsout then follows their configuration and versions.`,
  );
  const answer = (await asked.terminal?.ask(`${warning} Save them (f: save and follow)? [y/N] `))?.trim() ?? "";
  if (/^y(es)?$/i.test(answer)) return "yes";
  if (/^f(ollow)?$/i.test(answer)) return "follow";
  asked.say("  Nothing was saved. Without these files, Lightsout can recover and upgrade machines, but cannot rebuild them");
  return "no";
}

async function readRunning(talos: BasesTask["talos"], name: string, node: string): Promise<string> {
  const signal = AbortSignal.timeout(answerMs);
  const [text, is] = await Promise.all([talos.of(name).configuration(signal), talos.of(name).node(signal)]);
  // All machines of a cluster accept its talosconfig, so an address that has moved would give this one the configuration of another.
  if (is && is.name !== node) throw new Error(`the Node at its address is ${is.name}. Correct the address`);
  return text;
}

/** The file appears whole or not at all. A link, unlike a rename, replaces nothing. */
async function writeOnce(file: string, text: string): Promise<void> {
  const fresh = `${file}.new-${process.pid}`;
  try {
    await rm(fresh, { force: true });
    await writeFresh(fresh, text);
    await link(fresh, file);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  } finally {
    await rm(fresh, { force: true });
  }
}
