import { Refused } from "#adapters/values.ts";
import { edits } from "#events";
import { type Column, folded } from "./csv-columns.ts";
import { isMarker } from "./csv-markers.ts";
import { changedToNumber, isSerialKey, isSheetNumber, macItems, nameItems, unquoted, visible, wordItems } from "./spellings.ts";

/** A cell without what was put around it to keep it text: `="0012"`, `'0012`, and single or curly quotes. */
export function bare(cell: string): string {
  const text = unquoted(visible(cell).trim());
  if (text[0] !== "=" && text[0] !== "'") return text;
  const [, formula, quoted, marked] = /^(?:="([^"]*)"|'([^']*)'|'([^']*))$/.exec(text) ?? [];
  return (formula ?? quoted ?? marked ?? text).trim();
}

/** Whether a cell is marked as text with a leading apostrophe, as in a spreadsheet. */
export const isMarkedText = (cell: string): boolean => /^'[^']*$/.test(cell);

const numeric = /(^|\.)(gpus|watts|port|outlet|vmid)$/;

/** Racks, switches and PDUs that are named after IEC 81346 begin with =, as in `=A1+R01`. */
const isDesignation = (text: string, { kind, name }: Column): boolean =>
  /^=[^()&!$*"]+$/.test(text) && (kind === "entry" || name === "rack" || name === "domains");

/** What spreadsheets write when they have lost a value. */
const lost: readonly (readonly [RegExp, Refused])[] = [
  [/^#(N\/A|NV|[A-ZÄÖÜ/0]+[!?])$/, new Refused("is a formula error", "Correct the formula, or leave the cell empty")],
  [/^#{3,}$/, new Refused("is what a spreadsheet shows in a narrow column", "Widen the column, and save the file again")],
  [/^=/, new Refused("is a formula", "Save the values of the sheet, not its formulas. If it is text, write ' before it")],
];

/** Reads a cell as the value of a key. `undefined` if it is empty, or a marker for that. */
export function readCell(cell: string, column: Column): string | string[] | Refused | undefined {
  const text = bare(cell);
  if (text === "None" && /^(bmc\.kind|repair|gpuFaults(\.upTo)?|trust)$/.test(column.name))
    return new Refused(
      "is ambiguous: it could be one of the allowed values, or mean that the cell is empty",
      "Leave the cell empty, or write the value in lower case",
    );
  if (text === "" || isMarker(text, column)) return undefined;
  const rewrite = "Digits may have been lost. Format the column as text, and enter the value again";
  if (isSerialKey(column.name) && isSheetNumber(text))
    return isMarkedText(cell) ? text : new Refused(changedToNumber, `${rewrite}. If it is right, write ' before it`);
  if (/^\d([.,]\d+)?e\+\d+$/i.test(text) && !numeric.test(column.name) && !isMarkedText(cell)) return new Refused(changedToNumber, rewrite);
  const refused = cell.startsWith("'=") || isDesignation(text, column) ? undefined : lost.find(([pattern]) => pattern.test(text))?.[1];
  if (refused || column.kind !== "list") return refused ?? text;
  // A kernel argument may contain commas.
  if (/kernelArgs$/i.test(column.name)) return text.split(/\s+/);
  const items = (column.name === "macs" ? macItems : column.name === "domains" ? nameItems : wordItems)(text);
  return items.length > 0 ? items : undefined;
}

/**
 * Our role for that of an inventory, whose roles are its own: "K8s Worker" is `worker`, and "Server" is none. One that nearly spells ours,
 * or that could be both, stays as it is, and is refused.
 */
export function roleIn(text: string): string | undefined {
  const word = folded(text);
  const isControl = /controlplane|^(k8s|kubernetes|kube|talos)?(master|cp)(node)?$/.test(word);
  const isWorker = word.includes("worker");
  if (isControl !== isWorker) return isControl ? "control-plane" : "worker";
  return isControl || edits(word.slice(0, 20), "worker") <= 1 || edits(word.slice(0, 20), "controlplane") <= 2 ? text : undefined;
}

export function resemblesHypervisor(text: string): boolean {
  const word = folded(text.normalize("NFKC"));
  return roleIn(text) === undefined && (word.includes("hypervisor") || edits(word.slice(0, 20), "hypervisor") <= 2);
}
