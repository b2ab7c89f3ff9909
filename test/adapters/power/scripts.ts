import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";

/** A program for a `command` outlet, in a folder that is removed when the test ends. */
export interface Script {
  readonly program: string;
  /** The path of a file in its folder. */
  at(name: string): string;
  /** The lines of such a file; none if it does not exist. */
  lines(name: string): string[];
}

/** Writes an executable file. `$HERE` in its text stands for its folder. */
export function writeProgram(text: string): Script {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-outlet-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const at = (name: string): string => join(folder, name);
  writeFileSync(at("switch"), text.replaceAll("$HERE", folder), { mode: 0o755 });
  return {
    program: at("switch"),
    at,
    lines: (name) => (existsSync(at(name)) ? readFileSync(at(name), "utf8").split("\n").slice(0, -1) : []),
  };
}

/** Writes a shell script that appends its input to the file `input`, and has each line of it as a variable. */
export const writeScript = (body: string): Script =>
  writeProgram(`#!/bin/sh\nwhile IFS= read -r line; do printf '%s\\n' "$line" >> $HERE/input; export "$line"; done\n${body}\n`);

/** A script that reads on, and runs `body` for any other action. */
export const whileOn = (body: string): Script => writeScript(`[ $action = status ] && echo "Status: ON" && exit\n${body}`);
