import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { explain } from "#events";
import { type Options, readOptions, usage } from "./options.ts";
import { runSuite } from "./suite.ts";

const say = (line: string): void => void process.stdout.write(`${new Date().toISOString().slice(11, 19)} ${line}\n`);

function optionsOrExit(args: string[]): Options {
  if (args.includes("--help")) {
    process.stdout.write(`${usage}\n`);
    process.exit(0);
  }
  try {
    // npm runs scripts in the package's folder, and passes the caller's.
    return readOptions(args, process.env.INIT_CWD ?? ".");
  } catch (error) {
    process.stderr.write(`${explain(error)}\n\n${usage}\n`);
    process.exit(2);
  }
}

const options = optionsOrExit(process.argv.slice(2));
const folder = mkdtempSync(join(tmpdir(), "lightsout-talos-"));
say(`Logs, the store and the cluster's keys are kept in ${folder}`);
try {
  await runSuite(options, folder, say);
} catch (error) {
  say(`FAILED ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}
