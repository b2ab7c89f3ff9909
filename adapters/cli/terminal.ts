import { once } from "node:events";
import { Writable } from "node:stream";
import { styleText } from "node:util";
import { Failure } from "./failure.ts";
import type { Terminal } from "./shell.ts";
import { printable } from "./text.ts";

/**
 * Returns a function that prints lines to a stream. All output of this program goes through it, so that no text in a line can start a new
 * line or control the terminal.
 */
export function createPrinter(stream: NodeJS.WritableStream): (line: string) => void {
  // The program that reads the output may exit (`| head`), but work on machines must continue.
  stream.on("error", () => undefined);
  const coloured = styleText("bold", "x", { stream }) !== "x";
  return (line) => void stream.write(`${printable(line, { coloured })}\n`);
}

/** The process's own terminal; `undefined` if the input or the output is not a terminal. */
export function processTerminal(): Terminal | undefined {
  const { stdin: input, stdout: output } = process;
  if (!input.isTTY || !output.isTTY) return undefined;
  const read = async (question: string, shown: NodeJS.WritableStream) => {
    const { createInterface } = await import("node:readline/promises");
    const lines = createInterface({ input, output: shown, terminal: true });
    try {
      const closed = once(lines, "close").then(() => undefined);
      const answer = await Promise.race([lines.question(printable(question, { coloured: false })).catch(() => undefined), closed]);
      if (answer !== undefined) return answer;
      // Ctrl+C and the end of the input must not count as an empty answer, which accepts a default.
      output.write("\n");
      throw new Failure("failed", "Interrupted", { code: "LO_CLI_INTERRUPTED" });
    } finally {
      lines.close();
    }
  };
  return {
    ask: (question) => read(question, output),
    async askSecret(question) {
      output.write(printable(question, { coloured: false }));
      const answer = await read("", new Writable({ write: (_chunk, _encoding, done) => done() }));
      output.write("\n");
      return answer;
    },
    raw(onKeys) {
      input.setRawMode(true).on("data", onKeys).resume();
      return { write: (text) => void output.write(text), restore: () => void input.off("data", onKeys).setRawMode(false).pause() };
    },
  };
}
