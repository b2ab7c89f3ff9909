import { expect, test } from "vitest";
import { longestText } from "#adapters/chat/port.ts";
import { createCli, exitCodes } from "#adapters/cli/mod.ts";
import { type ProblemKind, renderProblem } from "#events";
import { helpLines, problemHelp } from "#events/problems/help/mod.ts";
import { createRig } from "#test/adapters/http/rig.ts";
import { startPeople, textOf } from "#test/adapters/notify/site.ts";
import { words } from "#test/docs/transcript.ts";

const entries = Object.entries(problemHelp);
const entryOf = (kind: string) =>
  renderProblem({ kind: kind as ProblemKind, severity: "urgent", what: "It fails", machines: [], commands: [] });

const stop = async (): Promise<never> => {
  throw new Error("there is no server");
};

/** Runs a command line. Without `response`, there is no server. */
async function run(command: string, response?: object) {
  const lines: string[] = [];
  const say = (line: string) => void lines.push(line);
  const fetch = response ? async () => Response.json(response) : stop;
  const hooks = { serve: stop, demo: stop, schema: stop, doctor: stop, init: stop, support: stop, replace: stop };
  const cli = createCli({ ...hooks, out: say, err: say, env: { HOME: "/nowhere" }, terminal: undefined, columns: 1000, fetch });
  return { code: await cli.run(words(command).slice(1)), text: lines.join("\n") };
}

test("the command that each problem points to prints its entry without a server", async () => {
  for (const [kind, { meaning }] of entries)
    expect(await run(entryOf(kind).help ?? "")).toEqual({ code: 0, text: expect.stringContaining(meaning) });
  expect(entryOf("a-kind-of-a-site")).not.toHaveProperty("help");
});

test("help takes a problem's id, lists the kinds, and still explains a command with a kind's name", async () => {
  expect(JSON.parse((await run("lightsout --json help problem etcd/no-space")).text)).toEqual(problemHelp.etcd);
  expect((await run("lightsout help problem")).text.split(/[\s,]+/)).toEqual(expect.arrayContaining(Object.keys(problemHelp)));
  expect(await run("lightsout help problem constructor")).toMatchObject({ code: exitCodes.usage.code });
  expect((await run("lightsout help hold")).text).toMatch(/^Usage: lightsout hold/);
});

test("attention prints the pointer", async () => {
  const now = "2026-01-01T00:00:00Z";
  const { text } = await run("lightsout attention", { now, attention: [{ ...entryOf("lost"), since: now }] });
  expect(text).toContain("Help: lightsout help problem lost");
});

test("the CLI understands every command in the entries", async () => {
  const commands = new Set(entries.flatMap(([, { steps }]) => steps.flatMap(({ command }) => command ?? [])));
  for (const command of commands) {
    if (!command.startsWith("lightsout ")) continue;
    const { code, text } = await run(
      command
        .replace(/ \| .*/, "")
        .replace("<version>", "v1.34.1")
        .replace(/<\w+>/g, "abcdef012345"),
    );
    expect.soft(code, `${command}: ${text}`).not.toBe(exitCodes.usage.code);
  }
});

test("every entry fits into one chat message", () => {
  expect(entries.filter(([, help]) => helpLines(help, String).join("\n").length > longestText)).toEqual([]);
});

test("the API serves an entry, and 404 for an unknown kind", async () => {
  const { send } = createRig();
  expect(await send("GET", "/v1/problem-kinds/etcd")).toMatchObject({ status: 200, body: problemHelp.etcd });
  expect(await send("GET", "/v1/problem-kinds/constructor")).toMatchObject({ status: 404 });
});

test("a viewer sends the last line of a notification back and gets the entry; a resolved message has no pointer", async () => {
  const { attention, pass, phones, raise } = await startPeople();
  await raise("etcd", entryOf("etcd"));
  const [message] = phones.of("sam");
  expect(message?.help).toBe("lightsout help problem etcd");
  expect(await phones.write("vic", message?.lines.at(-1) ?? "")).toBe(helpLines(problemHelp.etcd, String).join("\n"));
  expect(await phones.write("vic", "help problem nothing")).toMatch(/^Usage: help problem <kind>/);
  await attention.end("etcd");
  await pass(10);
  expect(phones.of("sam").map(textOf)).toEqual(["No longer needs attention: It fails"]);
});
