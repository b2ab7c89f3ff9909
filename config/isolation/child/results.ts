// A step's result stays in the child. The server gets only the JSON that it stores, and only if that is within the limit.
import { TerminalError } from "#events";
import { storedText } from "#events/runs/journal.ts";
import { maxMessageBytes } from "../lines.ts";
import { AsJson } from "../values.ts";

type Call = (...args: unknown[]) => unknown;

/** The steps whose second argument is work that returns their result. */
const stepsWithWork: readonly string[] = ["read", "run", "until"];
/** The rest of the message that carries a result is shorter than this. */
const envelopeBytes = 256;

function resultToSend(step: string, result: unknown): unknown {
  const text = storedText(step, result) ?? "";
  const bytes = Buffer.byteLength(text);
  if (bytes + envelopeBytes > maxMessageBytes)
    throw new TerminalError(`the result of step "${step}" has ${bytes} bytes as JSON, and the limit is ${maxMessageBytes / 2 ** 20} MiB`, {
      hint: "Return only the fields that you need, or write the data to a file",
    });
  // The JSON of a `Date` or a `URL` is a string, which could not be sent back as the original.
  return text.startsWith("{") || text.startsWith("[") ? new AsJson(result as object) : result;
}

export function withJsonResults(step: object): object {
  const wrap =
    (method: Call): Call =>
    (name, work, ...options) => {
      const sending = async (...args: unknown[]): Promise<unknown> => resultToSend(String(name), await (work as Call)(...args));
      return method(name, typeof work === "function" ? sending : work, ...options);
    };
  return Object.fromEntries(Object.entries(step).map(([key, member]) => [key, stepsWithWork.includes(key) ? wrap(member) : member]));
}
