import { DeviceError } from "#events";
import type { Reader, Writer } from "./link.ts";
import type { ClassName } from "./messages.ts";
import { child, type Element, escaped, text } from "./xml.ts";

/** The most pages of one list. AMT's longest lists have a few. */
const maxPages = 12;

/** The error for a response that does not hold what was asked for. */
export const unexpected = ({ machine }: Reader, operation: string, what: string): DeviceError =>
  new DeviceError("LO_BMC_PROTOCOL", { target: machine, operation, effect: "none" }, what, { hint: "Update the machine's firmware" });

/** Reads the only instance of a class. */
export async function get(reader: Reader, className: ClassName): Promise<Element> {
  const operation = `read ${className}`;
  const found = await reader.read(operation, reader.messages.of(className).Get());
  if (found.name !== className) throw unexpected(reader, operation, `AMT answered with ${found.name}`);
  return found;
}

/** Reads all instances of a class and of its subclasses. */
export async function list(reader: Reader, className: ClassName): Promise<Element[]> {
  const operation = `list ${className}`;
  const messages = reader.messages.of(className);
  let context = text(await reader.read(operation, messages.Enumerate()), "EnumerationContext");
  let items: Element[] = [];
  for (let pages = 0; context !== undefined && pages < maxPages; pages += 1) {
    const page = await reader.read(operation, messages.Pull(escaped(context)));
    items = items.concat(child(page, "Items")?.children ?? []);
    if (child(page, "EndOfSequence")) return items;
    context = text(page, "EnumerationContext") ?? context;
  }
  throw unexpected(reader, operation, "the list has too many pages");
}

/** `undefined` if this firmware lacks the class or does not show it to this user. */
export const optional = <Result>(reading: Promise<Result>): Promise<Result | undefined> =>
  reading.catch((error: unknown) => (error instanceof DeviceError && error.code === "LO_BMC_REFUSED" ? undefined : Promise.reject(error)));

/** 4096: a job was started. */
const accepted = ["0", "4096"];

/** Return values that say that nothing was done (DSP1027, and AMT's own status codes). After any other, the effect is unknown. */
const refusals: ReadonlyMap<string | undefined, string> = new Map([
  ["2", "not ready"],
  ["5", "invalid parameter"],
  ["6", "in use"],
  ["16", "not permitted"],
  ["36", "invalid parameter"],
  ["4097", "invalid state transition"],
  ["4099", "busy"],
]);

/** Those that depend on the machine's present state. */
const temporary: readonly (string | undefined)[] = ["2", "6", "4097", "4099"];

/** Calls a method that changes something, and returns what AMT answered. Status 200 does not mean that AMT has accepted it. */
export async function invoke(writer: Writer, operation: string, message: string, hint: string): Promise<string> {
  const value = text(await writer.write(operation, message), "ReturnValue");
  if (accepted.includes(value ?? "")) return `${operation}: ReturnValue ${value}`;
  const refusal = refusals.get(value);
  const about = { target: writer.machine, operation, effect: refusal ? "none" : "unknown" } as const;
  throw new DeviceError("LO_BMC_REFUSED", about, `AMT returned ${value ?? "no value"}${refusal ? ` (${refusal})` : ""}`, {
    hint,
    isTemporary: temporary.includes(value),
  });
}
