import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Argument, Command } from "commander";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { describeCommands } from "./commands.ts";
import { breaksOf } from "./compare.ts";
import { type JsonSchema, shapeOfSchema } from "./json-schema.ts";
import type { Part } from "./shape.ts";
import { describeExports } from "./types.ts";

const said = (then: Part, now: Part) => breaksOf(then, now).map(({ at, what }) => `${at} ${what}`);

const partOf = (flow: "gives" | "takes", schema: z.ZodType): Part => ({
  gives: {},
  takes: {},
  shapes: {},
  [flow]: { it: shapeOfSchema(z.toJSONSchema(schema) as JsonSchema) },
});

const text = z.string();

test.each([
  ["takes", z.object({ a: text }), z.object({ a: text.optional(), b: text.optional() }), []],
  ["takes", z.enum(["a"]), text.max(3), []],
  ["takes", z.int().max(5), z.number().max(6), []],
  ["gives", z.object({ a: text.optional() }), z.object({ a: text, b: text }), []],
  ["gives", z.enum(["a"]), z.enum(["a", "b"]), []],
  ["takes", z.object({ a: text.optional() }), z.object({}), ["it.a is gone"]],
  ["takes", z.object({ a: text.optional() }), z.object({ a: text, b: text }), ["it.a is now required", "it.b is now required"]],
  ["takes", z.array(z.enum(["a", "b"])), z.array(z.enum(["a"])), ['it[] can no longer be "b"']],
  ["takes", z.int().max(5), z.int().min(1).max(4), ["it has the minimum 1", "it has the maximum 4 instead of 5"]],
  ["takes", z.number(), z.int(), ["it can no longer be number"]],
  ["gives", z.object({ a: text }), z.object({ a: text.optional() }), ["it.a is no longer always there"]],
  ["gives", text, text.nullable(), ["it may now be null"]],
  [
    "gives",
    z.union([z.object({ is: z.literal("x"), a: text }), z.object({ is: z.literal("y") })]),
    z.union([z.object({ is: z.literal("x") }), z.object({ is: z.literal("y"), a: text })]),
    ["it<x>.a is gone"],
  ],
] as const)("additions to a schema pass, and narrowings are named (%#)", (flow, then, now, breaks) => {
  expect(said(partOf(flow, then), partOf(flow, now))).toEqual(breaks);
});

function exportsOf(code: string): Part {
  const root = mkdtempSync(join(tmpdir(), "lightsout-surface-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  mkdirSync(join(root, "functions/testing"), { recursive: true });
  writeFileSync(join(root, "tsconfig.json"), '{ "compilerOptions": { "strict": true, "types": [], "lib": ["es2015"] } }');
  writeFileSync(join(root, "functions/mod.ts"), code);
  writeFileSync(join(root, "functions/testing/mod.ts"), "export {};");
  return describeExports(root);
}

test("of exports, what is gone, newly demanded or changed is named, and nothing that was added", () => {
  const then = exportsOf(`
    interface Cluster { room(name: string): Promise<boolean>; node(name: string): string }
    export interface Ports { cluster: Cluster }
    export type Word = "yes";
    export interface Tree { below: Tree[] }
    export const gone = 1;
    export declare function drain(cluster: Cluster, options?: { hard?: boolean; reads?: boolean }): Promise<string>;
    export declare function wait(ms: number): void;`);
  const now = exportsOf(`
    interface Cluster { node(name: string, signal?: string): string; load(): void; seen?(): void }
    export interface Ports { cluster: Cluster; more: string }
    export interface Tree { below: Tree[]; name: string }
    export const added = 1;
    export declare function drain(cluster: Cluster, options?: { hard: boolean; soft?: boolean }): Promise<{ power: string }>;
    export declare function wait(ms: number, why: string): number;`);
  expect(said(then, now).sort()).toEqual([
    "Cluster.load is a new method that programs would have to implement",
    "Cluster.room is gone",
    "lightsout: drain() can no longer be string",
    "lightsout: drain(2).hard is now required",
    "lightsout: drain(2).reads is gone",
    "lightsout: gone is gone",
    "lightsout: type Word is gone",
    "lightsout: wait needs 2 arguments instead of 1",
  ]);
});

const commandsOf = (add: (program: Command) => void) =>
  describeCommands(({ out }) => ({
    async run(argv) {
      const program = new Command("lightsout").configureOutput({ writeOut: out }).exitOverride();
      add(program);
      await program.parseAsync([...argv], { from: "user" }).catch(() => undefined);
      return 0;
    },
  }));

test("of commands, what is gone or newly demanded is named, and nothing that was added", async () => {
  const action = (choices: string[]) => new Argument("<action>", "what to do").choices(choices);
  const then = await commandsOf((program) => {
    program
      .command("power")
      .addArgument(action(["on", "off"]))
      .argument("[machine]")
      .option("-w, --wait")
      .option("--hard");
    program.command("dead").command("list");
  });
  const now = await commandsOf((program) => {
    program
      .command("power")
      .addArgument(action(["on", "cycle"]))
      .argument("<machines...>")
      .option("--wait")
      .option("--hard <how>")
      .option("--plan");
    program.command("dead").command("replay");
  });
  expect(said(then, now).sort()).toEqual([
    "lightsout dead list is gone",
    "lightsout power.--hard can no longer be alone",
    "lightsout power.-w is gone",
    'lightsout power.argument 1 can no longer be "off"',
    "lightsout power.argument 2 is now required",
  ]);
});
