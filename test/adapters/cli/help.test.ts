import { expect, test } from "vitest";
import { groups } from "#adapters/cli/groups.ts";
import { createRig } from "./rig.ts";

const commandsIn = (help: string): string[] => help.match(/(?<=^ {2})[a-z][\w-]+/gm) ?? [];
const all = Object.values(groups)
  .flatMap((rows) => Object.keys(rows).flatMap((names) => names.split(" ")))
  .filter((name) => name !== "complete");

test.each(["--help", "-h", "help"])("%s fits a screen of 80 by 24, and leads to the other commands", async (word) => {
  const { run } = await createRig({ hooks: { columns: 80 } });
  const { exit, out } = await run(word);
  expect(exit).toBe(0);
  expect(out.split("\n").length).toBeLessThan(24);
  expect(commandsIn(out)).toEqual(expect.arrayContaining(["status", "why", "approve", "freeze"]));
  expect(all).toEqual(expect.arrayContaining(commandsIn(out)));
  expect(out).toContain("lightsout help --all");
  expect((await run()).err).toContain(out);
});

test("--help shows the commands of the README and of the first guides", async () => {
  const { run } = await createRig();
  const shown = commandsIn((await run("--help")).out);
  expect(shown).toEqual(
    expect.arrayContaining(["test-bmc", "functions", "init", "serve", "trust", "drill", "approve", "capacity", "wake"]),
  );
});

test("help --all, completion and suggestions know every command", async () => {
  const { run } = await createRig();
  expect(commandsIn((await run("help", "--all")).out)).toEqual([...all, "help"]);
  expect((await run("complete", "--", "")).out.split("\n")).toEqual([...all, "help"]);
  expect((await run("dnsmask")).err).toContain("Did you mean dnsmasq?");
  expect((await run("help", "dnsmasq")).out).toContain("Usage: lightsout dnsmasq");
});
