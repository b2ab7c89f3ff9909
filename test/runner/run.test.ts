import { execFile } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { budgetSeconds } from "./selection.ts";

const root = join(import.meta.dirname, "../..");
const copied = ["vitest.config.ts", "test/run.ts", "test/retries.ts", "test/peers/peer.ts", "test/runner"];
// Written in pieces, or this file would count as one with peers.
const moduleTag = ["// @module", "tag peer"].join("-");
const tagged = `{ ${"tags"}: ["peer"] }`;

/** A checkout with the real runner, these test files, and static checks that pass. */
function createCheckout(tests, times = {}) {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-runner-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const write = (file, text) => {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), text, { mode: 0o700 });
  };
  const filter = (file) => !file.endsWith(".test.ts");
  for (const file of copied) cpSync(join(root, file), join(folder, file), { recursive: true, filter });
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  write("package.json", '{ "type": "module" }');
  write("test/runner/times.json", JSON.stringify({ withoutPeers: times, withPeers: {} }));
  for (const program of ["biome", "tsc", "knip", "a-peer"]) write(`bin/${program}`, "#!/bin/sh\n");
  const imports = 'import { test } from "vitest";\nimport { peer, peerFor } from "./peers/peer.ts";';
  for (const [name, text] of Object.entries(tests)) write(`test/${name}.test.ts`, `${imports}\n${text}`);
  const PATH = [join(folder, "bin"), join(root, "node_modules/.bin"), dirname(process.execPath), process.env.PATH].join(delimiter);
  const env = { PATH, NO_COLOR: "1", VITEST_MAX_WORKERS: "1", NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE };
  const options = { cwd: folder, env };
  const run = (...args) =>
    new Promise((resolve) =>
      execFile(process.execPath, ["test/run.ts", ...args], options, (error, stdout, stderr) =>
        resolve({ status: error?.code ?? 0, output: stdout + stderr, last: stdout.trimEnd().split("\n").at(-1) }),
      ),
    );
  return { env, run, write, read: (file) => readFileSync(join(folder, file), "utf8") };
}

const passes = (name, options = "{}") =>
  `test("${name}", ${options}, () => process.getBuiltinModule("fs").appendFileSync("ran", "${name} "));\n`;

test("fast, slow and peers together run each test once, and count none of the others as skipped", async () => {
  const { read, run, write } = createCheckout(
    {
      new: passes("new"),
      slow: passes("slow"),
      mixed: passes("mixed") + passes("mixed-peer", tagged),
      program: `${moduleTag}\npeer("a-peer");\n${passes("program")}`,
    },
    { "test/slow.test.ts": budgetSeconds },
  );
  const ran = async (...args) => {
    write("ran", "");
    return { ...(await run(...args)), tests: read("ran").trim().split(" ").toSorted() };
  };
  const fast = await ran();
  expect(fast, fast.output).toMatchObject({ status: 0, tests: ["mixed", "new"], last: "6 passed, 0 failed, 0 skipped" });
  expect(fast.output).toContain("Left out 2 of 4 files, and some tests in 1 more.\nRun everything with `npm test -- --all`");
  expect(fast.output).toMatch(/slowest files\n( +\d+\.\d s {2}test\/(new|mixed)\.test\.ts\n){2}/);
  expect(await ran("--slow")).toMatchObject({ tests: ["slow"], last: "1 passed, 0 failed, 0 skipped" });
  expect(await ran("--peers")).toMatchObject({ tests: ["mixed-peer", "program"], last: "2 passed, 0 failed, 0 skipped" });
  expect(await ran("--all")).toMatchObject({ tests: ["mixed", "mixed-peer", "new", "program", "slow"], status: 0 });
  expect(await ran("slow", "./test/program.test.ts")).toMatchObject({ tests: ["program", "slow"], last: "2 passed, 0 failed, 0 skipped" });
});

test("--record updates the files that ran, even if they fail, keeps the others, and removes deleted ones", async () => {
  const { read, run } = createCheckout(
    { "a-fails": 'test("fails", () => Promise.reject(new Error("no")));', "a-skips": 'test.skip("skips");', other: passes("other") },
    { "test/a-fails.test.ts": 9999, "test/a-skips.test.ts": 20, "test/deleted.test.ts": 1, "test/other.test.ts": 30 },
  );
  expect(await run("--record", "--report", "report.jsonl", "a-")).toMatchObject({ status: 1, last: "0 passed, 1 failed, 1 skipped" });
  expect(JSON.parse(read("test/runner/times.json")).withoutPeers).toEqual({
    "test/a-fails.test.ts": expect.toSatisfy((seconds) => seconds < 9999),
    "test/a-skips.test.ts": 20,
    "test/other.test.ts": 30,
  });
  expect(read("report.jsonl").match(/"file":"[^"]+","seconds":\d/g)).toHaveLength(2);
});

test("an unmarked use of an installed peer, a hidden tag, a stale time, too much time and a static check each fail the run", async () => {
  const { run, write } = createCheckout(
    {
      file: `peer("a-peer");\n${passes("file")}`,
      single: 'test("single", (context) => void peerFor(context, "a-peer"));',
      hidden: `const tags = ["peer"];\n${passes("hidden", "{ tags }")}`,
    },
    { "test/deleted.test.ts": 13_001 },
  );
  write("bin/knip", "#!/bin/sh\necho an unused file; exit 1\n");
  const { last, output, status } = await run();
  expect(output).toContain('file.test.ts uses the peer a-peer, but lacks the module tag "peer"');
  expect(output).toContain("This test uses the peer a-peer. Give it the option");
  expect(output).toContain("--peers does not find the tests with peers in test/hidden.test.ts");
  expect(output).toContain("tests that are no longer in test/deleted.test.ts");
  expect(output).toContain("✘ time of all tests failed\nThe times in test/runner/times.json add up to 13001 s");
  expect(output).toContain("✘ unused code failed\nan unused file");
  expect({ last, status }).toEqual({ last: "3 passed, 5 failed, 0 skipped", status: 1 });
});

test("tests and their programs get neither the caller's colours nor its umask", async () => {
  const script = "echo $(umask) $FORCE_COLOR $NO_COLOR > seen";
  const { env, read, run } = createCheckout({
    one: `test("one", () => void process.getBuiltinModule("child_process").execSync('${script}'));`,
  });
  env.FORCE_COLOR = "1";
  const umask = process.umask(0o077);
  onTestFinished(() => void process.umask(umask));
  expect(await run("one")).toMatchObject({ status: 0 });
  expect(read("seen")).toBe("0022\n");
});

test("--shuffle prints a seed that repeats the order, also for fewer files", async () => {
  const { read, run, write } = createCheckout(Object.fromEntries([..."abcdef"].map((name) => [name, passes(name)])));
  const ran = async (...args) => {
    write("ran", "");
    return { ...(await run(...args)), order: read("ran") };
  };
  const first = await ran("--shuffle");
  const [, seed] = /--shuffle (\d+)/.exec(first.output);
  const again = await ran(...[..."abcde"].map((name) => `${name}.test`), "--shuffle", seed);
  expect(again).toMatchObject({ status: 0, order: first.order.replace("f ", "") });
  expect((await ran("--shuffle", "0")).order).toBe("d a f b c e ");
});

test("a file that cannot be loaded fails the run", async () => {
  const { run } = createCheckout({ broken: 'throw new Error("broken");' });
  expect(await run("broken")).toMatchObject({ status: 1, last: "0 passed, 1 failed, 0 skipped" });
});

test.each([
  [["--al"], "Did you mean --all?"],
  [["--fast", "--slow"], "cannot be used with"],
  [["one", "typo"], 'has "typo" in its path'],
  [["--shuffle", "one"], 'the seed "one" is not a whole number'],
  [["--slow"], "--slow selects no test file"],
])("refuses %j", async (args, why) => {
  const { output, status } = await createCheckout({ one: passes("one") }).run(...args);
  expect({ output, status }).toEqual({ output: expect.stringContaining(why), status: 1 });
});
