import { forEachConcurrently, LightsoutError, listed, oneAtATime } from "#events";
import { readText } from "../files/read.ts";
import { parseBase } from "./base.ts";
import { applyPatch } from "./compose.ts";
import { decodeDocuments } from "./decode.ts";
import { parseUsersYaml } from "./foreign.ts";
import { canonicalAddress, type OwnValues, ownValuesOf, virtualAddressesOf } from "./own-values.ts";
import type { Addressed } from "./port.ts";
import { releaseOf } from "./release.ts";
import { type ConfigProblem, error, warning } from "./rules/rule.ts";

interface Files {
  readonly base?: string;
  readonly patches: readonly string[];
  readonly version?: string;
  readonly unchecked?: readonly string[];
}

type Read = (file: string) => Promise<string>;
type DeclarationOf = (machine: string) => Files | undefined;

const filesOf = ({ base, patches }: Files = { patches: [] }): readonly string[] => (base === undefined ? patches : [base, ...patches]);

type Duplicates = ReadonlyMap<string, readonly ConfigProblem[]>;

/**
 * Implements `duplicates` of the port. A search reads every machine's files, and thousands of installations may start together. So all
 * requests that arrive during one search share the next.
 */
export function createDuplicates(
  declarationOf: DeclarationOf,
): (asked: readonly Addressed[], all: readonly Addressed[]) => Promise<Duplicates> {
  const inTurn = oneAtATime();
  let next: Promise<Duplicates> | undefined;
  let fleet: readonly Addressed[] = [];
  const waiting: (readonly Addressed[])[] = [];
  const search = (): Promise<Duplicates> => {
    next = undefined;
    return findDuplicates(waiting.splice(0).flat(), fleet, declarationOf);
  };
  return async (asked, all) => {
    waiting.push(asked);
    fleet = all;
    next ??= inTurn(search);
    const found = await next;
    return new Map(asked.map(({ name }) => [name, found.get(name) ?? []]));
  };
}

/** Finds shared addresses and host names. Of the other machines, only those whose files mention one of the addresses are parsed. */
export async function findDuplicates(
  asked: readonly Addressed[],
  all: readonly Addressed[],
  declarationOf: DeclarationOf,
  unsaved: ReadonlyMap<string, string> = new Map(),
): Promise<Duplicates> {
  // A file that cannot be read is reported by the check of its machine.
  const read: Read = async (file) => unsaved.get(file) ?? readText(file, "machineConfig").catch(() => "");
  const valuesOf = createReader(declarationOf, read);
  const own = new Map<Addressed, OwnValues>();
  for (const machine of asked) own.set(machine, await valuesOf(machine.name));
  const wanted = new Set([...own].flatMap(([machine, values]) => [...addressesOf(machine, values).keys()]));
  const mentioning = await filesWith(wanted, new Set(all.flatMap(({ name }) => filesOf(declarationOf(name)))), read);

  const holders = new Map<string, string[]>(Array.from(wanted, (address) => [address, []]));
  for (const machine of all) {
    const mayHold = filesOf(declarationOf(machine.name)).some((file) => mentioning.has(file));
    const addresses = addressesOf(machine, mayHold ? await valuesOf(machine.name) : undefined);
    for (const address of addresses.keys()) holders.get(address)?.push(machine.name);
  }
  const byNode = new Map(all.map(({ name, node }) => [node, name]));
  const problemsOf = (machine: Addressed, values: OwnValues): ConfigProblem[] => [
    ...sharedAddresses(machine.name, addressesOf(machine, values), holders, declarationOf(machine.name)?.unchecked),
    ...foreignHostnames(machine, values, byNode),
  ];
  return new Map(Array.from(own, ([machine, values]) => [machine.name, problemsOf(machine, values)]));
}

/** A machine's addresses, each with the place that sets it. */
function addressesOf(machine: Addressed, values: OwnValues | undefined): ReadonlyMap<string, string> {
  const declared = canonicalAddress(machine.address);
  const places = new Map<string, string>(declared === undefined ? [] : [[declared, "address"]]);
  for (const { address, isVirtual, path } of values?.addresses ?? []) if (!isVirtual) places.set(address, path);
  return places;
}

/** A shared base gives its address to thousands of machines. */
const mostNamed = 4;

function sharedAddresses(
  machine: string,
  addresses: ReadonlyMap<string, string>,
  holders: ReadonlyMap<string, readonly string[]>,
  unchecked: readonly string[] = [],
): ConfigProblem[] {
  return [...addresses].flatMap(([address, path]) => {
    const all = holders.get(address) ?? [];
    if (all.length < 2) return [];
    const others = all.length > mostNamed ? `${all.length - 1} other machines` : listed(all.filter((name) => name !== machine));
    const report = unchecked.includes(path) ? warning : error;
    const fix = "Give each machine its own address, in its own talos.config or patch";
    return report("address-duplicate", path, `${address} is also an address of ${others}`, fix);
  });
}

function foreignHostnames(machine: Addressed, { hostnames }: OwnValues, byNode: ReadonlyMap<string, string>): ConfigProblem[] {
  return hostnames.flatMap(({ name, path }) => {
    const owner = byNode.get(name) ?? byNode.get(name.split(".")[0] ?? "");
    if (owner === undefined || owner === machine.name) return [];
    const message = `${name} is the host name of ${owner}. Lightsout sets ${machine.node} instead`;
    return warning("hostname-duplicate", path, message, `Remove it, and check the file for other values of ${owner}`);
  });
}

async function filesWith(addresses: ReadonlySet<string>, files: ReadonlySet<string>, read: Read): Promise<ReadonlySet<string>> {
  const found = new Set<string>();
  await forEachConcurrently(addresses.size === 0 ? [] : [...files], 16, async (file) => {
    const words = (await read(file)).match(/\b[0-9a-f]{1,4}[.:][0-9a-f.:]+/gi) ?? [];
    if (words.some((word) => addresses.has(canonicalAddress(word) ?? ""))) found.add(file);
  });
  return found;
}

/** Machines with the same files are read once. */
function createReader(declarationOf: DeclarationOf, read: Read): (machine: string) => Promise<OwnValues> {
  const known = new Map<string, OwnValues>();
  return async (machine) => {
    const declaration = declarationOf(machine);
    const key = JSON.stringify([filesOf(declaration), declaration?.version]);
    const values = known.get(key) ?? ownValuesOf(declaration ? await documentsOf(declaration, read) : []);
    known.set(key, values);
    return values;
  };
}

/** Implements `virtualAddresses` of the port. */
export async function readVirtualAddresses(files: Files | undefined): Promise<string[]> {
  return files ? virtualAddressesOf(await documentsOf(files, (file) => readText(file, "machineConfig").catch(() => ""))) : [];
}

/** The patched base. If that cannot be composed, as in a checkout without secrets, the documents of each readable file. */
async function documentsOf({ base, patches, unchecked, version }: Files, read: Read): Promise<readonly unknown[]> {
  const release = { ...releaseOf(version), unchecked };
  const text = base === undefined ? "" : await read(base);
  const changes = await Promise.all(patches.map(read));
  const documents = unlessInvalid(() => parseBase(text, "the base")) ?? [];
  const compose = (): unknown[] =>
    changes.reduce((now, patch) => applyPatch(now, patch, "a patch", release), decodeDocuments(documents, release).documents);
  const composed = documents.length > 0 ? unlessInvalid(compose) : undefined;
  return composed ?? [...documents, ...changes.flatMap((patch) => unlessInvalid(() => parseUsersYaml(patch, "a patch")) ?? [])];
}

function unlessInvalid<Result>(parse: () => Result): Result | undefined {
  try {
    return parse();
  } catch (thrown) {
    if (thrown instanceof LightsoutError) return undefined;
    throw thrown;
  }
}
