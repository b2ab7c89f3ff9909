import { spawnSync } from "node:child_process";
import { Command } from "commander";
import { expect, test } from "vitest";
import { groups } from "#adapters/cli/groups.ts";

test("each command is listed under its own name, so that it is loaded alone", async () => {
  for (const [names, load] of Object.values(groups).flatMap((rows) => Object.entries(rows))) {
    const program = new Command();
    (await load())(program, { action: (work: unknown) => work, hooks: {} } as never);
    expect(program.commands.flatMap((command) => [command.name(), ...command.aliases()]).join(" ")).toBe(names);
  }
});

test("no command loads a package but commander before it runs", () => {
  const tell = `import { registerHooks } from "node:module"; registerHooks({ load: (url, about, next) => (process._rawDebug(url), next(url, about)) })`;
  const { stderr } = spawnSync(process.execPath, ["--import", `data:text/javascript,${tell}`, "config/main.ts", "--help"], {
    encoding: "utf8",
  });
  expect([...new Set(stderr.match(/node_modules\/[^/]+|events\/mod\.ts/g))]).toEqual(["node_modules/commander"]);
});
