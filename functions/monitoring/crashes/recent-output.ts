import type { Clock } from "#events";
import { bytesOfLine, plainLine } from "./rules/lines.ts";
import { isFatal } from "./rules/telling-line.ts";

/** How much output is kept for a running machine (`tailBytes`), and for a machine that has printed a fatal line (`crashBytes`). */
const tailBytes = 8 * 1024;
const crashBytes = 20 * 1024;
/** How long a fatal line is protected from being pushed out by later output. The outage is noticed well within this time. */
const protectedMs = 15 * 60_000;

interface Output {
  readonly lines: { readonly at: number; readonly text: string }[];
  bytes: number;
  fatalAt?: number | undefined;
}

/** The last lines of each machine, in memory. They are stored only if the machine has an outage. */
export interface RecentOutput {
  add(machine: string, line: string): void;
  since(machine: string, time: number): string[];
  forget(machine: string): void;
}

export function createRecentOutput(clock: Clock): RecentOutput {
  const outputs = new Map<string, Output>();
  return {
    add(machine, line): void {
      const text = plainLine(line);
      if (text === "") return;
      const at = clock.now();
      const output = outputs.get(machine) ?? { lines: [], bytes: 0 };
      outputs.set(machine, output);
      // The next boot prints enough output to push a kernel panic out of the buffer.
      const isProtected = output.fatalAt !== undefined && at - output.fatalAt < protectedMs;
      if (isProtected && output.bytes + bytesOfLine(text) > crashBytes) return;
      output.lines.push({ at, text });
      output.bytes += bytesOfLine(text);
      if (isProtected) return;
      while (output.bytes > tailBytes) output.bytes -= bytesOfLine(output.lines.shift()?.text ?? "");
      output.fatalAt = isFatal(text) ? at : undefined;
    },
    since: (machine, time) => outputs.get(machine)?.lines.flatMap(({ at, text }) => (at >= time ? text : [])) ?? [],
    forget: (machine) => void outputs.delete(machine),
  };
}
