import { accessSync, constants, lstatSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { Transcript } from "#adapters/power/transcript.ts";
import { explain } from "#plain";
import { Failure } from "./failure.ts";

/** Fails before the machine is switched. */
export function requireNewFile(file: string): void {
  try {
    accessSync(dirname(file), constants.W_OK);
    if (!lstatSync(file, { throwIfNoEntry: false })) return;
  } catch (error) {
    throw new Failure("usage", `${file} cannot be written: ${explain(error)}`, {
      hint: "Specify a file in a folder that you can write to",
    });
  }
  throw new Failure("usage", `${file} already exists`, { hint: "Specify a new file" });
}

/** Writes JSON with one step or request on each line, so that a person can read it. Replaces no file. Returns what to tell the person. */
export function writeTranscript(file: string, transcript: Transcript): string[] {
  const fields = Object.entries(transcript).map(([name, value]) => {
    const text = Array.isArray(value) ? `[${value.map((item) => `\n    ${JSON.stringify(item)}`).join(",")}\n  ]` : JSON.stringify(value);
    return `  "${name}": ${text}`;
  });
  try {
    writeFileSync(file, `{\n${fields.join(",\n")}\n}\n`, { flag: "wx" });
  } catch (error) {
    throw new Failure("failed", `The transcript could not be written to ${file}: ${explain(error)}`, { hint: "Specify another file" });
  }
  return [
    `Wrote ${file}, without passwords, names, addresses, serials, UUIDs and MAC addresses. Nothing was uploaded.`,
    'To add your BMC to Lightsout\'s tests, read the file and attach it to a "Hardware report" issue.',
  ];
}
