// @module-tag peer

import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { files, read } from "#test/docs/pages.ts";
import { missing, namedPeer } from "./peer.ts";

const actionlint = namedPeer("ACTIONLINT") ?? missing("actionlint", "conda-forge: install actionlint=1.7.12, and name it in ACTIONLINT");
const workflow = read(".github/workflows/ci.yaml");
const lint = (input: string) => spawnSync(actionlint, ["-"], { input, encoding: "utf8" });

test.skipIf(!actionlint)("actionlint accepts every workflow, and rejects a misspelled input", () => {
  for (const file of files(".github/workflows/*")) expect(lint(read(file)), file).toMatchObject({ status: 0, stdout: "" });
  expect(lint(workflow.replace("go-version", "go-vers"))).toMatchObject({ status: 1, stdout: expect.stringContaining("go-vers") });
});
