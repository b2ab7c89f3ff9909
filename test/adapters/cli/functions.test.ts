import { expect, test } from "vitest";
import { createCli } from "#adapters/cli/mod.ts";

const builtin = (id, more = {}) => ({ id, builtin: true, description: `Does ${id}.`, trigger: id, open: 0, recent: [], ...more });
const warnings = [{ at: "/own/lost.ts:2", text: "its id is built in", fix: "Set replaces" }];
const recent = [{ run: "0123456789abcdef", at: "2027-01-01T00:00:00.000Z", outcome: { status: "ok", detail: "opened a ticket" } }];
const functions = [
  { id: "node-lost", builtin: false, replaces: true, warnings, trigger: "node-lost", open: 0, recent },
  builtin("drill", { open: 1 }),
  builtin("sleep"),
  builtin("wake"),
];

async function list(columns: number, ...more: string[]) {
  const lines: string[] = [];
  const out = (line: string) => lines.push(line.replace(/ +/g, " "));
  const env = { LIGHTSOUT_URL: "http://127.0.0.1" };
  await createCli({ out, err: out, env, columns, fetch: async () => Response.json({ functions }) }).run(["functions", ...more]);
  return lines;
}

test("a terminal collapses the idle built-in functions, and a pipe or --all gets every row", async () => {
  const rows = [
    "FUNCTION KIND TRIGGER STATE LAST RUN RECENT SUMMARY",
    "node-lost own node-lost active 0123456789ab 1 ok replaces the built-in function; last run ok: opened a ticket",
    "drill built-in drill active 1 open Does drill.",
  ];
  const warning = "warning: /own/lost.ts:2: its id is built in. Set replaces";
  expect(await list(200)).toEqual([...rows, "To list 2 more built-in functions: lightsout functions --all", warning]);
  const whole = [...rows, "sleep built-in sleep active Does sleep.", "wake built-in wake active Does wake.", warning];
  expect(await list(Number.POSITIVE_INFINITY)).toEqual(whole);
  expect(await list(200, "--all")).toEqual(whole);
});
