import { expect, test } from "vitest";
import { createCli } from "#adapters/cli/mod.ts";
import { createRig } from "./rig.ts";

const globalFlags = ["--version", "--url", "--site", "--token", "--json", "--help"];
const longOf = (flags: string) => /--[\w-]+/.exec(flags)[0];

test("no global option takes an argument from any command", async () => {
  const { run } = await createRig();
  const listed = (await run("help", "--all")).out.match(/(?<=^ {2}(-h, )?)--[\w-]+/gm);
  expect(listed).toEqual(globalFlags);
  const commands = await createCli({ env: {} }).commands();
  expect(commands.length).toBeGreaterThan(80);
  for (const { options, usage } of commands) {
    const expectRefusal = async (words: string[], message: string) => {
      const { err, exit, out } = await run(...usage.replace(/ [<[].*/, "").split(" "), ...words);
      expect([exit, out + err], `${usage} ${words}`).toEqual([2, expect.stringContaining(message)]);
    };
    await expectRefusal(["--version", "v1.14.0"], "--version only prints");
    await expectRefusal(["r740-01", "--version"], "--version only prints");
    for (const { flags } of options) {
      const own = longOf(flags);
      expect(globalFlags, usage).not.toContain(own);
      for (const flag of ["--url", "--site", "--token"]) await expectRefusal([flag, own], `${flag} needs a value`);
      for (const flag of flags.includes("<") ? globalFlags : []) await expectRefusal([own, flag, "r740-01"], `${own} needs a value`);
    }
  }
});

test.each(["--version", "--json --version", "serve --version"])("%s prints the version", async (line) => {
  expect(await (await createRig()).run(...line.split(" "))).toMatchObject({ exit: 0, out: expect.stringMatching(/^\d+\.\d+\.\d+$/) });
});

test("a command that uses no server says that it has ignored the server's options", async () => {
  const { run, served } = await createRig();
  expect(await run("demo", "--site", "home")).toMatchObject({ exit: 0, err: expect.stringContaining("--site was ignored") });
  expect(await run("machines", "--url", served.url)).toMatchObject({ exit: 0, err: "" });
  expect((await run("demo", "--help")).out).toContain("LIGHTSOUT_LISTEN");
});

test.each([
  ["upgrade r740-01 --version v1.14.0", "use --to <version>"],
  ["--version v1.14.0 upgrade r740-01", "the command was not run"],
  ["upgrade r740-01 --version=v1.14.0", "Did you mean --to?"],
  ["kubernetes-upgrade --version", "use --to <version>"],
  ["upgrade r740-01 1.14.0", "Use --to 1.14.0"],
  ["kubernetes-upgrade 1.37.0", "--to"],
  ["power-cycle r740-01", "Did you mean power cycle?"],
  ["drain r740-01", "kubectl drain"],
  ["token revoke kim", "Delete the token from http.tokens"],
  ["service restart", "Use systemctl"],
  ["service uninstall", "Remove Lightsout"],
  ["power off r740-01 --dry-run=client", "Did you mean --plan?"],
  ["machines -o json", "Did you mean --json?"],
  ["scale gpu 2", "Did you mean scale pool <pool> <count> or"],
])("%s fails with the hint: %s", async (line, hint) => {
  expect(await (await createRig()).run(...line.split(" "))).toMatchObject({ exit: 2, out: "", err: expect.stringContaining(hint) });
});
