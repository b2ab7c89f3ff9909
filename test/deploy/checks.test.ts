import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";

/** Runs the script of an example, with shell scripts in place of some programs. */
function run(example: string, programs: Record<string, string>, settings: Record<string, string> = {}) {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-example-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, body] of Object.entries(programs)) writeFileSync(join(folder, name), `#!/bin/sh\n${body}`, { mode: 0o755 });
  const job = parse(readFileSync(new URL(`../../deploy/checks/${example}`, import.meta.url), "utf8"));
  const [{ args, command, env }] = job.spec.template.spec.containers;
  const script = args[0].replaceAll("/tmp/report", "report").replaceAll("/dev/termination-log", "log");
  const written = Object.fromEntries(env.map(({ name, value }: Record<string, string>) => [name, value]));
  const { status } = spawnSync(command[0], [command[1], script], {
    cwd: folder,
    env: { ...written, ...settings, PATH: `${folder}:${process.env.PATH}` },
  });
  return { status, log: () => readFileSync(join(folder, "log"), "utf8") };
}

const rows = (name: string, all = "Pass", second = all): string =>
  `| ${name}  | ${all}  |\n|   | GPU0: ${all}  |\n|   | GPU1: ${second}  |\n`;
const others = `${rows("software")}+-----  Hardware  ---+------+\n${rows("memory")}${rows("nvbandwidth", "Skip")}${rows("pcie")}`;

test.each([
  ["passes", rows("targeted_stress"), 0, 0, /^$/],
  ["is skipped", rows("targeted_stress", "Skip"), 0, 1, /GPUs: targeted_stress/],
  ["is skipped on one GPU", rows("targeted_stress", "Pass", "Skip"), 0, 1, /GPUs: targeted_stress/],
  ["is not listed", "", 0, 1, /GPUs: targeted_stress/],
  ["fails", rows("targeted_stress", "Fail"), 226, 226, /GPU1: Fail/],
])("gpu-load.yaml reports a stress test that %s", (_, stress, code, expected, message) => {
  const { log, status } = run("gpu-load.yaml", { "nv-hostengine": "", dcgmi: `echo '${others}${stress}'; exit ${code}` });
  expect([status, log()]).toEqual([expected, expect.stringMatching(message)]);
});

test.each([
  [59, 0],
  [61, 1],
])("cpu-speed.yaml, after %i s, exits with %i", (seconds, status) => {
  const date = `if [ -e started ]; then echo ${seconds}; else touch started; echo 0; fi`;
  expect(run("cpu-speed.yaml", { date }, { MEBIBYTES: "1" }).status).toBe(status);
});
