import { isIP } from "node:net";
import { edits } from "#adapters/inventory/nearest.ts";
import { Refused } from "#adapters/values.ts";
import { normaliseUuid } from "#events";
import { normaliseMac } from "./address.ts";
import { type Column, folded } from "./csv-columns.ts";
import { writtenMachine } from "./machine.ts";
import { macItems, nameItems, readSerial, unquoted, visible, wordItems } from "./spellings.ts";

/** A cell without what was put around it to keep it text: `="0012"`, `'0012`, and single or curly quotes. */
export function bare(cell: string): string {
  const text = unquoted(visible(cell).trim());
  if (text[0] !== "=" && text[0] !== "'") return text;
  const [, formula, quoted, marked] = /^(?:="([^"]*)"|'([^']*)'|'([^']*))$/.exec(text) ?? [];
  return (formula ?? quoted ?? marked ?? text).trim();
}

/** What programs write for no value: Nautobot, databases, Python, R and JavaScript, and the dash of a table. */
const nothing = /^(NoObject|NULL|\\N|\(null\)|<null>|<nil>|<none>|<NA>|None|NaN|nan|N\/A|undefined|[–—])$/;
/** What people write where they know no value. Elsewhere these words may mean something, as in `bmc.kind: none`. */
const unknown = /^(null|nil|none|n\.?a\.?|n\/a|tb[acd]|todo|unknown|unassigned|not set|\(none\)|\(blank\)|-+|\?+)$/i;
const identifying = /^(uuid|serial|macs|rack|domains|address|node|pool|watts|bmc\.address|talos\.disk\.\w+)$/;
const numeric = /(^|\.)(gpus|watts|port|outlet|vmid)$/;

function isEmpty(text: string, { kind, name }: Column): boolean {
  if (nothing.test(text)) return true;
  if (kind === "entry") return false;
  if (name.endsWith("address") && /^dhcp$/i.test(text)) return true;
  if (!unknown.test(text)) return false;
  // A rack in a grid may be NA, and a pool may have any name.
  if ((name === "rack" && text === "NA") || (name === "pool" && /^(?!null|tbd)[a-z]+$/.test(text))) return false;
  return identifying.test(name) || /^(null|n\/a|-+)$/i.test(text);
}

/** What spreadsheets write when they have lost a value. */
const lost: readonly (readonly [RegExp, Refused])[] = [
  [/^#(N\/A|NV|[A-ZÄÖÜ/0]+[!?])$/, new Refused("is the error of a formula", "Correct the formula, or leave the cell empty")],
  [/^#{3,}$/, new Refused("is what a spreadsheet shows in a narrow column", "Widen the column, and save the file again")],
  [/^=/, new Refused("is a formula", "Save the values of the sheet, not its formulas. If it is text, write ' before it")],
];

/** Reads a cell as the value of a key. `undefined` if it is empty, or a marker for that. */
export function readCell(cell: string, column: Column): string | string[] | Refused | undefined {
  const text = bare(cell);
  if (text === "None" && /^(bmc\.kind|repair|gpuFaults|trust)$/.test(column.name))
    return new Refused("may be a choice or no value", "Leave the cell empty, or write the choice in lower case");
  if (text === "" || isEmpty(text, column)) return undefined;
  if (/^\d([.,]\d+)?e\+\d+$/i.test(text) && !numeric.test(column.name)) return readSerial(text);
  // Racks that are named after IEC 81346 begin with =.
  const refused = cell.startsWith("'=") ? undefined : lost.find(([pattern]) => pattern.test(text))?.[1];
  if (refused || column.kind !== "list") return refused ?? text;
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

/** Whether a value can stand in this column. One with the form of another column's values has slipped, even where any text is valid. */
export function fits(value: string | string[], { name, path }: Column): boolean {
  const first = [value].flat()[0] ?? "";
  if (isIP(first.replace(/\/\d+$/, "")) > 0 && !name.endsWith("address")) return false;
  if (/[:-]/.test(first) && normaliseMac(first) && name !== "macs") return false;
  if (first.includes("-") && normaliseUuid(first) && /^(serial|rack|pool|address|domains)$/.test(name)) return false;
  const { shape } = writtenMachine;
  return path.length > 1 || first.includes("<") || shape[name as keyof typeof shape].safeParse(value).success;
}
