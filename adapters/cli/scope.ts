import type { Command } from "commander";
import type { InventoryEntry } from "#adapters/operator/port.ts";
import { forEachConcurrently, listed } from "#plain";
import { isIn } from "../inventory/port.ts";
import { type Exit, Failure } from "./failure.ts";
import type { Shell } from "./shell.ts";

/** The options `--pool` and `--rack`. */
export interface GroupOptions {
  readonly pool?: string;
  readonly rack?: string;
}

/** Adds the options of `GroupOptions` to a command. */
export const addGroupOptions = (command: Command): Command =>
  command.option("--pool <pool>", "every machine of this pool").option("--rack <rack>", "every machine in this rack");

/** The machine, pool or rack that a hold or a trust level applies to. */
export interface Scope {
  readonly scope: string;
  readonly name: string;
}

/** Reads the name, pool and rack of every machine. */
export const readInventory = async (shell: Shell): Promise<readonly InventoryEntry[]> =>
  (await shell.client.get<{ machines: readonly InventoryEntry[] }>("/v1/inventory")).machines;

/** Returns the machine's name; throws if it is empty. */
export function readMachine(given: string): string {
  if (given !== "") return given;
  throw new Failure("usage", "The machine's name is empty", { hint: "`lightsout machines` lists them" });
}

/** Returns the named machines, or all machines of a pool or a rack except its hypervisors. */
export async function chooseMachines(shell: Shell, names: readonly string[], options: GroupOptions): Promise<readonly string[]> {
  const groups = groupsOf(names, options);
  if (groups.length === 0) return checkNames(shell, names);
  const found = await readGroup(shell, options);
  const chosen = found.flatMap(({ hypervisor, name }) => (hypervisor ? [] : name));
  if (chosen.length > 0) return chosen;
  throw new Failure("failed", `Only hypervisors are in ${groups.map(scopeText).join(" and ")}`, {
    hint: "Specify each hypervisor by name",
  });
}

async function readGroup(shell: Shell, options: GroupOptions): Promise<readonly InventoryEntry[]> {
  const found = (await readInventory(shell)).filter(isIn(options));
  if (found.length > 0) return found;
  throw new Failure("failed", `No machine is in ${groupsOf([], options).map(scopeText).join(" and ")}`, {
    hint: "`lightsout machines --wide` shows pools and racks",
  });
}

/** Throws if no machine is in the pool or the rack. Otherwise a list would answer a typo with "nothing is wrong". */
export async function checkGroup(shell: Shell, options: GroupOptions): Promise<void> {
  if ((options.pool ?? options.rack) !== undefined) await readGroup(shell, options);
}

/**
 * Returns what a setting applies to: the named machines, or one pool or rack as a whole, which includes machines that join it later.
 *
 * @param scopes the words that may precede a name: `pool gpu` means the same as `--pool gpu`
 */
export async function chooseScopes(
  shell: Shell,
  words: readonly string[],
  options: GroupOptions,
  scopes: readonly string[],
): Promise<readonly Scope[]> {
  const groups = groupsOf(words, options);
  if (groups.length > 1)
    throw new Failure("usage", "--pool and --rack cannot be combined here", { hint: "Use only one of them, or specify machine names" });
  if (groups.length === 1) return groups;
  const [scope = "", name] = words;
  if (name && words.length === 2 && scopes.includes(scope)) return [{ scope, name }];
  return (await checkNames(shell, words)).map((machine) => ({ scope: "machine", name: machine }));
}

/** Applies a setting to each scope and prints the result. With `--json`, the answers for several scopes are listed under `results`. */
export async function applyToEach(
  shell: Shell,
  scopes: readonly Scope[],
  apply: (scope: Scope) => Promise<{ readonly answer: object; readonly lines: readonly string[] }>,
): Promise<"ok"> {
  const results: object[] = [];
  for (const scope of scopes) {
    const { answer, lines } = await apply(scope);
    results.push(scopes.length === 1 ? answer : { ...scope, ...answer });
    shell.say(...lines);
  }
  shell.show(scopes.length === 1 ? results[0] : { results }, () => []);
  return "ok";
}

const requestsAtOnce = 16;

/**
 * Sends a request for each chosen machine, side by side, and prints the answers in the order of the machines. One that fails does not stop
 * the others. With `--json`, the answers for a group or for several names are listed under `results`.
 */
export async function askEach<Answer extends object>(
  shell: Shell,
  chosen: { readonly names: readonly string[]; readonly machines: readonly string[] },
  ask: (machine: string) => Promise<Answer>,
  lineOf: (machine: string, answer: Answer) => string,
): Promise<Exit> {
  const { machines, names } = chosen;
  const [first] = names;
  if (first !== undefined && machines.length === 1) {
    const answer = await ask(first);
    shell.show(answer, () => [lineOf(first, answer)]);
    return "ok";
  }
  const ends: { readonly result: object; readonly line: string; readonly exit: Exit }[] = [];
  await forEachConcurrently([...machines.entries()], requestsAtOnce, async ([index, machine]) => {
    try {
      const answer = await ask(machine);
      ends[index] = { result: { machine, ...answer }, line: lineOf(machine, answer), exit: "ok" };
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      ends[index] = { result: { machine, error: error.message }, line: aboutMachine(machine, error.message), exit: error.exit };
    }
  });
  shell.show({ results: ends.map(({ result }) => result) }, () => ends.map(({ line }) => line));
  return ends.find(({ exit }) => exit !== "ok")?.exit ?? "ok";
}

const aboutMachine = (machine: string, message: string) => (message.startsWith(`${machine}: `) ? message : `${machine}: ${message}`);

/** A scope as people type it, such as `pool gpu`. */
export const scopeText = ({ scope, name }: Scope): string => `${scope} ${name}`;

function groupsOf(names: readonly string[], { pool, rack }: GroupOptions): Scope[] {
  const groups = Object.entries({ pool, rack }).flatMap(([scope, name]) => (name === undefined ? [] : [{ scope, name }]));
  if (names.length === 0 || !groups[0]) return groups;
  throw new Failure("usage", `${names[0]} and ${scopeText(groups[0])} cannot be used together`, { hint: "Use only one of them" });
}

/** Checks several names before the first is used, so that a typo does not leave a command half done. The server checks a single name. */
async function checkNames(shell: Shell, given: readonly string[]): Promise<readonly string[]> {
  const names = [...new Set(given.map(readMachine))];
  if (names.length === 0)
    throw new Failure("usage", "No machine was specified", { hint: "Specify machine names, or a group such as --pool <pool>" });
  if (names.length === 1) return names;
  const known = new Set((await readInventory(shell)).map(({ name }) => name));
  const unknown = names.filter((name) => !known.has(name)).map((name) => `"${name}"`);
  if (unknown.length === 0) return names;
  throw new Failure("failed", `There is no machine named ${listed(unknown)}; nothing was done`, {
    code: "LO_UNKNOWN_MACHINE",
    hint: "`lightsout machines` lists them",
  });
}
