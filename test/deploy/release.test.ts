import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { read, root } from "#test/docs/pages.ts";
import { forge, version } from "./forge.ts";

// package.test.ts and test/peers/container.test.ts run the real builds.

/** Runs the script in an empty folder, with a `docker` that prints its arguments. */
function release(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const cwd = mkdtempSync(join(tmpdir(), "lightsout-release-"));
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  writeFileSync(join(cwd, "docker"), '#!/bin/sh\necho "$@"\n', { mode: 0o700 });
  const PATH = [cwd, dirname(process.execPath), process.env.PATH].join(delimiter);
  const script = fileURLToPath(new URL(".ci/release", root));
  return { cwd, ...spawnSync(script, args, { cwd, env: { PATH, ...forge, ...env }, encoding: "utf8" }) };
}

test.each(["check", "package", "image"])("the step %s refuses a tag that is not the version of package.json", (step) => {
  const { cwd, status, stderr } = release([step, "out"], { GITHUB_REF_NAME: `v${version}1` });
  expect([status, existsSync(join(cwd, "out"))]).toEqual([1, false]);
  expect(stderr).toMatch(new RegExp(`^The tag is v${version}1, but package.json has the version ${version}\\..*\n$`));
});

test("the image is built for both architectures, under the forge's owner in lower case", () => {
  const { status, stderr, stdout } = release(["image", "--push"]);
  expect([status, stdout]).toEqual([0, `ghcr.io/some-owner/lightsout:${version}\n`]);
  expect(stderr).toMatch(/^buildx build .*--platform linux\/amd64,linux\/arm64 --tag ghcr.io\/some-owner\/lightsout:.* --push \.\n$/);
});

test("the workflow builds only through the script, and publishes only after the tests", () => {
  const text = read(".github/workflows/release.yaml");
  expect(text.match(/(?<=\.ci\/release )\w+/g)).toEqual(["check", "package", "image"]);
  expect(parse(text).jobs).toMatchObject({ test: { needs: "tag", uses: "./.github/workflows/ci.yaml" }, publish: { needs: "test" } });
});

test("no dependency is specific to an architecture, so one package serves all", () => {
  const packages: Record<string, { dev?: true; cpu?: string[]; hasInstallScript?: true }> = JSON.parse(read("package-lock.json")).packages;
  expect(Object.entries(packages).filter(([name, one]) => name !== "" && !one.dev && (one.cpu || one.hasInstallScript))).toEqual([]);
});
