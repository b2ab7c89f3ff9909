import { execFile, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";

// The whole check in one command: formatting, lint and import directions, types, unused code, then every ring of tests. Ends with
// one line that counts. With --quick only what takes less than a minute: formatting, types, and the core tests of runtime, runbooks and API.

const { values, positionals: named } = parseArgs({
  options: { "peers-required": { type: "boolean", default: false }, quick: { type: "boolean", default: false } },
  allowPositionals: true,
});
/** The beginnings of the names of the quick tests. New tests are not among them unless they are named here, so the time stays short. */
const core = Object.entries({
  events: "attention desired-power identity mirror runs settings",
  "events/runtime": "approvals claims ends gate guards incidents intake journal ownership permits waiting",
  functions:
    "approvals devices drain drift/drift. drill/ etcd good-path guards holds identity kube orders precedence preflight quorum. " +
    "recovery/lost scaling/limits scaling/placement switch-off talos-answers without-",
  "functions/install": "bootstrap install rebuild. restore-fails",
  "functions/upgrade": "kubernetes never-backwards upgrade",
  "adapters/http": "events machines sessions",
}).flatMap(([folder, names]) => names.split(" ").map((name) => `test/${folder}/${name}`));
const positionals = values.quick ? [...core, "--maxWorkers=2"] : named;
const folder = mkdtempSync(join(tmpdir(), "lightsout-test-"));
// Tests start Lightsout hundreds of times. With the cache, each start takes half as long.
const env = { ...process.env, NODE_COMPILE_CACHE: join(folder, "compiled"), ...(values["peers-required"] ? { PEERS_REQUIRED: "1" } : {}) };

/** Runs a program beside others, and prints its output when it has ended. Returns whether it has passed. */
const check = (name: string, command: string, args: readonly string[]) =>
  new Promise<boolean>((resolve) =>
    execFile(command, args, { env, maxBuffer: 2 ** 26 }, (error, stdout, stderr) => {
      process.stdout.write(`\n▶ ${name}\n${stdout}${stderr}${error ? `✘ ${name} failed\n` : ""}`);
      resolve(!error);
    }),
  );

const checks = [
  ["format, lint and import directions", "biome", ["check", "--error-on-warnings", "."]],
  ["types", "tsc", []],
  ["types of the dashboard", "tsc", ["--project", "adapters/dashboard/page"]],
  ["unused code", "knip", []],
] as const;
const quickChecks = [["format", "biome", ["format", "."]] as const, ...checks.filter(([, command]) => command === "tsc")];
const chosen = named.length > 0 ? [] : values.quick ? quickChecks : checks;
// Node writes the cache when a process exits, and most that tests start are killed. So this one fills it.
const loaded = ["#config/serve/serve.ts", "#config/demo/demo.ts", "#functions/testing/mod.ts"];
if (positionals.length === 0) execFile(process.execPath, ["--eval", loaded.map((name) => `import "${name}";`).join("")], { env });
const statics = await Promise.all(chosen.map(([name, command, args]) => check(name, command, args)));

const report = join(folder, "report.json");
const reporters = ["--reporter=default", "--reporter=json", `--outputFile.json=${report}`, "--reporter=./test/retries.ts"];
process.stdout.write("\n▶ tests\n");
const passedAll = spawnSync("vitest", ["run", ...reporters, ...positionals], { stdio: "inherit", env }).status === 0;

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
