import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { files, read, root } from "#test/docs/pages.ts";
import { volumeStories } from "#test/rack/volume-stories.ts";

const ci = parse(read(".github/workflows/ci.yaml"));
const nightly = parse(read(".github/workflows/nightly.yaml"));
const commandsOf = (job) => job.strategy.matrix.include.map(({ command }) => command);
const { scripts } = JSON.parse(read("package.json"));

test("CI runs the fast, slow and peer tests as three jobs on Debian 12, and only the last installs peers", () => {
  const { container, steps } = ci.jobs.test;
  expect(commandsOf(ci.jobs.test)).toEqual(["npm test -- --fast", "npm test -- --slow", ".ci/run --peers"]);
  expect(container.image).toMatch(/bookworm$/);
  expect(steps.map(({ run, uses }) => uses ?? run).join(" ")).toMatch(/checkout.*setup-go.*setup-micromamba.* matrix\.command }}$/);
  for (const step of steps.filter(({ uses }) => uses?.includes("setup-"))) expect(step.if).toBe("matrix.name == 'peers'");
});

test("no workflow can write to the repository", () => {
  for (const file of files(".github/workflows/*")) expect(parse(read(file)).permissions, file).toEqual({ contents: "read" });
});

test.each([...commandsOf(ci.jobs.test), ...commandsOf(nightly.jobs.seeds)])("the script and the flags of `%s` exist", (command) => {
  const [, script, args] = /^npm (?:run )?(\S+) -- (.*)$/.exec(command.replace(".ci/run", "npm test --"));
  const [, program] = scripts[script].split(" ");
  const help = execFileSync(process.execPath, [program, "--help"], {
    cwd: fileURLToPath(root),
    env: { ...process.env, PEERS_REQUIRED: "" },
    encoding: "utf8",
    stdio: "pipe",
  });
  for (const flag of args.match(/--\S+/g)) expect(help).toContain(`\n  ${flag} `);
});

test.each([
  [[], "--all"],
  [["--record"], "--all --record"],
  [["--peers", "nats"], "--peers nats"],
])(".ci/run %j calls npm test with the peers required and %s", (args, passed) => {
  const script = read(".ci/run");
  const ending = `npm() { echo "$PEERS_REQUIRED $*"; }\n${script.slice(script.lastIndexOf("\ncase "))}`;
  expect(execFileSync("bash", ["-euc", ending, "run", ...args], { encoding: "utf8" })).toBe(`1 test --silent -- ${passed}\n`);
});

test("the nightly workflow draws fresh seeds for the simulator, fuzz, real-time, chaos and soak tests, with CI's nats-server", () => {
  const commands = commandsOf(nightly.jobs.seeds);
  expect(nightly.on.schedule).toHaveLength(1);
  expect(new Set(commands.join(" ").match(/(?<=npm run )\S+/g))).toEqual(new Set(["simulate", "fuzz", "test:real-time", "chaos", "soak"]));
  expect(commands).toContain("npm test -- --fast --shuffle");
  expect(commands.join(" ")).not.toContain("--seed ");
  const [, version] = /nats-server\/v2 (v[\d.]+)/.exec(read(".ci/run"));
  expect(read(".github/workflows/nightly.yaml")).toContain(`nats-server/v2@${version}\n`);
});

test("the nightly workflow plays every story with volumes", () => {
  const { run } = nightly.jobs.volumes.steps.find(({ name }) => name === "Test");
  expect(run).toBe(`HOME=/root npm run test:rack ${Object.keys(volumeStories).join(" ")}`);
});

test("without --seed, the simulator draws from a range that has every kind of happening", () => {
  const numbers = (text, pattern) => [...text.matchAll(pattern)].map(([, number]) => Number(number.replaceAll("_", "")));
  const firstSeeds = files("test/simulate/*.ts").flatMap((file) => numbers(read(file), /const firstWith\w+ = ([\d_]+);/g));
  expect(numbers(read("test/simulate/run.ts"), /const newestSeeds = ([\d_]+);/g)).toEqual([Math.max(...firstSeeds)]);
});
