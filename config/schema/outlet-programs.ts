import { accessSync, constants, statSync } from "node:fs";
import { shellWord } from "#events";
import { isRawMap, type Raw } from "./document.ts";
import type { AccessTrouble } from "./file-access.ts";
import type { ConfigFinding } from "./problem.ts";

// Checks the programs of `command` outlets, which run with Lightsout's rights.

/** Reports a program that is missing or not executable. */
export function unrunnable(path: string): AccessTrouble | undefined {
  try {
    accessSync(path, constants.X_OK);
    if (statSync(path).isFile()) return undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EACCES")
      return { message: `${path} is not executable for this user`, fix: `chmod a+rx ${shellWord(path, "path")}` };
  }
  const fix = "Install it, or correct mains.program. Debian's package is fence-agents; arguments go into mains.options";
  return { message: `${path} does not exist or is not a file`, fix };
}

/**
 * Finds programs and options that come from a CSV file or from the store, and that the configuration file does not have too. An option
 * can name a program, as `password_script` does.
 *
 * @param own the configuration file; @param used the same with the machines and pools that are used
 */
export function foreignPrograms(own: Raw, used: Raw): ConfigFinding[] {
  const trusted = new Set(Array.from(programKeysIn(own), ({ setting }) => setting));
  const message = "A program and its options can be set only in the configuration file";
  const fix = "Move it to mains in a pool or in defaults";
  return [...programKeysIn(used)].flatMap(({ path, setting }) => (trusted.has(setting) ? [] : { path, message, fix }));
}

const entriesOf = (raw: Raw): [string | number, Raw][] =>
  Array.isArray(raw) ? [...raw.entries()] : isRawMap(raw) ? Object.entries(raw) : [];

function* programKeysIn(config: Raw): Generator<{ readonly path: ConfigFinding["path"]; readonly setting: string }> {
  const { defaults, machines, pools } = isRawMap(config) ? config : {};
  const levels = [
    { at: ["defaults"], level: defaults },
    ...entriesOf(pools).map(([name, level]) => ({ at: ["pools", name], level })),
    ...entriesOf(machines).map(([index, level]) => ({ at: ["machines", index], level })),
  ];
  for (const { at, level } of levels) {
    const mains = isRawMap(level) ? level.mains : undefined;
    for (const [index, outlet] of [mains].flat().entries()) {
      if (!isRawMap(outlet)) continue;
      const path = [...at, "mains", ...(Array.isArray(mains) ? [index] : [])];
      if (outlet.program !== undefined) yield { path: [...path, "program"], setting: JSON.stringify(outlet.program) };
      for (const option of entriesOf(outlet.options)) yield { path: [...path, "options", option[0]], setting: JSON.stringify(option) };
    }
  }
}
