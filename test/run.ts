import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";

// The whole check in one command: formatting, lint and import directions, types, unused code, then every ring of tests. Ends with
// one line that counts. With --quick only what takes less than a minute: no programs are started, and no function is killed at every point.

const { values, positionals: named } = parseArgs({
  options: { "peers-required": { type: "boolean", default: false }, quick: { type: "boolean", default: false } },
  allowPositionals: true,
});
const folders = ["test/events", "test/functions", "test/adapters/cli", "test/adapters/http"];
const slow = [
  "adapters/cli/following",
  "adapters/cli/scale",
  "events/runtime/act",
  "events/runtime/everything",
  "events/runtime/faults",
  "functions/again",
  "functions/everywhere-*",
  "functions/operator/why",
  "functions/outages",
  "functions/quorum-histories",
  "functions/recover",
  "functions/rounds",
  "functions/scaling/{autoscaler,everywhere,faults,maintenance,restraint,stuck}",
  "functions/storm",
  "functions/ups/*",
].map((name) => `--exclude=test/${name}.test.ts`);
const positionals = values.quick ? [...folders, ...slow, "--no-isolate", "--maxWorkers=2"] : named;
const folder = mkdtempSync(join(tmpdir(), "lightsout-test-"));
// Tests start Lightsout hundreds of times. With the cache, each start takes half as long.
const env = { ...process.env, NODE_COMPILE_CACHE: join(folder, "compiled"), ...(values["peers-required"] ? { PEERS_REQUIRED: "1" } : {}) };

function run(name: string, command: string, args: readonly string[]): boolean {
  process.stdout.write(`\n▶ ${name}\n`);
  const { status } = spawnSync(command, args, { stdio: "inherit", env });
  if (status !== 0) process.stdout.write(`✘ ${name} failed\n`);
  return status === 0;
}

const checks = [
  ["format, lint and import directions", "biome", ["check", "--error-on-warnings", "."]],
  ["types", "tsc", []],
  ["types of the dashboard", "tsc", ["--project", "adapters/dashboard/page"]],
  ["unused code", "knip", []],
] as const;
const statics = named.length > 0 ? [] : checks.map(([name, command, args]) => run(name, command, args));

const report = join(folder, "report.json");
const passedAll = run("tests", "vitest", ["run", "--reporter=default", "--reporter=json", `--outputFile.json=${report}`, ...positionals]);

interface Report {
  readonly numPassedTests: number;
  readonly numFailedTests: number;
  readonly numPendingTests: number;
  readonly numFailedTestSuites: number;
}
let counts: Report = { numPassedTests: 0, numFailedTests: 1, numPendingTests: 0, numFailedTestSuites: 1 };
try {
  counts = JSON.parse(readFileSync(report, "utf8")) as Report;
} catch {
  process.stdout.write("✘ the tests left no report\n");
}
rmSync(folder, { recursive: true, force: true });

// A file that cannot even be loaded holds no failed test, and is a failure all the same.
const unloaded = counts.numFailedTests === 0 && !passedAll ? 1 : 0;
const failed = counts.numFailedTests + unloaded + statics.filter((ok) => !ok).length;
const passed = counts.numPassedTests + statics.filter((ok) => ok).length;
process.stdout.write(`\n${passed} passed, ${failed} failed, ${counts.numPendingTests} skipped\n`);
process.exitCode = failed > 0 ? 1 : 0;
