import { createHash } from "node:crypto";
import { dirname, join } from "node:path";
import { shown } from "#adapters/values.ts";
import { listed, nearest } from "#events";
import { type Document, isRawMap, type Raw } from "./schema/document.ts";
import { isPipe, readTrusted } from "./schema/file-access.ts";
import { type Readings, readMachinesCsv, type Table } from "./schema/machines-csv.ts";
import type { ConfigFinding, FileProblem } from "./schema/problem.ts";
import { absolute, type Environment } from "./schema/secret.ts";

/** The machines as they are written, and the pools that they may need. Secrets are still references. */
export interface WrittenInventory {
  readonly machines: readonly Raw[];
  readonly pools: Raw;
}

/** The file in which the machines are written: the configuration itself, or the CSV file that it names. */
export interface InventoryFile {
  readonly file: string;
  /** The first digits of the file's SHA-256. */
  readonly id: string;
  readonly written: WrittenInventory;
}

interface ReadInventory {
  readonly inventory: InventoryFile;
  /** The list of machines, or what is written in its place. */
  readonly machines: Raw;
  readonly problems: readonly FileProblem[];
  readonly warnings: readonly FileProblem[];
  /** The columns of the CSV file that are not read. */
  readonly unread: readonly string[];
  /** Adds its place to a finding about the configuration or a machine. */
  locate(finding: ConfigFinding): FileProblem;
}

interface From {
  /** The name of the configuration in messages. */
  readonly file: string;
  readonly folder: string;
  readonly env: Environment;
  readonly onFile?: (file: string) => void;
  readonly csv?: Uint8Array;
  readonly offline?: object;
  readonly readings?: Readings;
}

const maxUnknownPools = 20;

/** Reads `machines` of a configuration: a list, a map by name, or the path of a CSV file. */
export function readInventory(document: Document, bytes: Uint8Array, from: From): ReadInventory {
  const { machines, pools } = isRawMap(document.value) ? document.value : {};
  const inventoryOf = (file: string, content: Uint8Array, list: Raw): InventoryFile => ({
    file,
    id: createHash("sha256").update(content).digest("hex").slice(0, 12),
    written: { machines: Array.isArray(list) ? list : [], pools },
  });
  if (typeof machines === "string") {
    const { content, name, table } = openTable(machines, document, from);
    return {
      inventory: inventoryOf(name, content, table.value),
      machines: table.value,
      problems: table.problems,
      warnings: [...table.warnings, ...unknownPools(table.value, document.value, "all").map(table.locate)],
      unread: table.unread,
      locate: (finding) => (typeof finding.path[1] === "number" && finding.path[0] === "machines" ? table : document).locate(finding),
    };
  }
  const names = isRawMap(machines) ? Object.keys(machines) : [];
  const renamed: ConfigFinding[] = [];
  const list = isRawMap(machines)
    ? names.map((name): Raw => {
        const machine = machines[name];
        if (!isRawMap(machine)) return machine ?? { name };
        if (machine.name !== undefined && machine.name !== name) {
          const message = "This name differs from the machine's key";
          renamed.push({ path: ["machines", name, "name"], message, fix: "Remove this line, or rename the key" });
        }
        return { ...machine, name };
      })
    : machines;
  const locate = (finding: ConfigFinding): FileProblem => {
    const [first, second, ...rest] = finding.path;
    const name = first === "machines" && typeof second === "number" ? names[second] : undefined;
    return document.locate(name === undefined ? finding : { ...finding, path: ["machines", name, ...rest] });
  };
  return {
    inventory: inventoryOf(from.file, bytes, list),
    machines: list,
    problems: renamed.map(document.locate),
    warnings: unknownPools(list, document.value, "misspelled").map(locate),
    unread: [],
    locate,
  };
}

/**
 * Finds pools of machines that `pools` lacks, each once. A pool needs no entry there, so a file without `pools` knows them all.
 *
 * @param which in the configuration itself a person sees both lists, so only a name that is close to another one counts
 */
function unknownPools(machines: Raw, config: Raw, which: "all" | "misspelled"): ConfigFinding[] {
  const { defaults, pools } = isRawMap(config) ? config : {};
  const known = isRawMap(pools) ? Object.keys(pools) : [];
  if (known.length === 0 || !Array.isArray(machines)) return [];
  const seen = new Set([...known, "default", isRawMap(defaults) ? defaults.pool : undefined]);
  const found: ConfigFinding[] = [];
  for (const [index, machine] of machines.entries()) {
    const pool = isRawMap(machine) ? machine.pool : undefined;
    if (typeof pool !== "string" || seen.has(pool) || found.length === maxUnknownPools) continue;
    seen.add(pool);
    const [near] = nearest(pool, known, 1);
    if (near === undefined && which === "misspelled") continue;
    found.push({
      path: ["machines", index, "pool"],
      message: `${shown(pool)} is not in pools, so its machines get only the defaults`,
      fix: `${near === undefined ? `Known: ${listed(known)}.` : `Did you mean ${near}?`} If the name is correct, add "${pool}:" to pools`,
    });
  }
  return found;
}

/** Opens the CSV file that `machines` names. If it cannot be read, the table is empty and has the reason as its problem. */
function openTable(given: string, document: Document, from: From): { name: string; content: Uint8Array; table: Table } {
  const path = absolute(given, from);
  const name = /^[~/]/.test(given) ? path : join(dirname(from.file), given);
  const refused = (problem: FileProblem) => {
    return {
      name,
      content: new Uint8Array(),
      table: { value: [], problems: [problem], warnings: [], unread: [], locate: document.locate },
    };
  };
  if (!/\.(csv|tsv|txt)$/i.test(given)) {
    const fix = /\.(xls[xmb]?|ods|numbers)$/i.test(given)
      ? 'This is a spreadsheet workbook. Save it as "CSV UTF-8", and use that file'
      : "List the machines here, or specify a file such as ./machines.csv";
    return refused(document.locate({ path: ["machines"], message: `${shown(given)} is not a CSV file`, fix }));
  }
  from.onFile?.(path);
  const fix = `Create it, or correct machines in ${from.file}; the path is relative to the folder of that file`;
  const pipe = isPipe(path) && { message: "This is a pipe, which can be read only once", fix: "Write the machines into a file" };
  const read = from.csv
    ? { bytes: from.csv }
    : pipe || readTrusted(path, { kind: "inventory", name, whenAbsent: fix, anyOwner: from.offline !== undefined });
  if ("message" in read) return refused({ file: name, line: 1, column: 1, path: "", ...read });
  return { name, content: read.bytes, table: readMachinesCsv(name, read.bytes, document.value, from.readings) };
}
