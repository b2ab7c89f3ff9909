// @module-tag peer

import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { files, read } from "#test/docs/pages.ts";
import { missing } from "./peer.ts";

const actionlint = process.env.ACTIONLINT ?? missing("actionlint", "conda-forge: install actionlint=1.7.12, and name it in ACTIONLINT");
const workflow = read(".github/workflows/ci.yaml");
const lint = (input: string) => spawnSync(actionlint, ["-"], { input, encoding: "utf8" });

test.skipIf(!actionlint)("actionlint accepts every workflow, and rejects a misspelled input", () => {
  for (const file of files(".github/workflows/*")) expect(lint(read(file)), file).toMatchObject({ status: 0, stdout: "" });
  expect(lint(workflow.replace("go-version", "go-vers"))).toMatchObject({ status: 1, stdout: expect.stringContaining("go-vers") });
});

test("the workflow calls .ci/run on Debian 12 with Go and micromamba, and cannot write to the repository", () => {
  const { jobs, permissions } = parse(workflow);
  expect(permissions).toEqual({ contents: "read" });
  expect(jobs.test.container.image).toMatch(/bookworm$/);
  expect(jobs.test.steps.map(({ run, uses }) => uses ?? run).join(" ")).toMatch(/checkout.*setup-go.*setup-micromamba.* \.ci\/run$/);
});
