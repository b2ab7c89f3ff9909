import { createHash, randomUUID } from "node:crypto";
import { promisify } from "node:util";
import { gunzip, gzip } from "node:zlib";
import {
  builtinEvents,
  createBus,
  type EventStore,
  hourMs,
  inventoryAccepted,
  type Json,
  type KvEntry,
  LightsoutError,
  listed,
  type Signer,
} from "#events";
import { createRecords } from "#events/store/records.ts";
import type { InventoryFile, WrittenInventory } from "./inventory-file.ts";
import { isRawMap } from "./schema/document.ts";

/** Error code for a file that lacks many of the machines in use, until a person accepts it. */
export const machinesMissing = "LO_MACHINES_MISSING";

/** A file is refused if it lacks more than `share` of the machines in use, and more than `few`. */
const share = 0.05;
const few = 4;
/** Removals add up for this long, so that an export cannot empty a hall in small steps. A nightly export starts from zero. */
const recentHours = 12;

type Machines = { readonly machines: readonly { readonly name: string }[] };

/** The names in a list of machines as it is written. */
export const namesIn = (written: WrittenInventory | undefined): Machines => ({
  machines: written?.machines.map((machine) => ({ name: String(isRawMap(machine) && machine.name) })) ?? [],
});

/** The names of the machines that `next` does not have any more. */
export function missingMachines(before: Machines, next: Machines): readonly string[] {
  const stays = new Set(next.machines.map(({ name }) => name));
  return before.machines.flatMap(({ name }) => (stays.has(name) ? [] : [name]));
}

/**
 * Returns the error for a file that lacks many of the machines in use, or has none at all: the program that writes it has probably failed.
 * Machines that earlier files removed a short time ago count too. Returns `undefined` if the file can be used, or if a person has accepted
 * exactly this file.
 */
export async function judgeMissing(
  store: EventStore,
  before: Machines,
  next: Machines,
  { file, id }: InventoryFile,
): Promise<LightsoutError | undefined> {
  const missing = missingMachines(before, next);
  if (missing.length === 0) return undefined;
  const removed = Object.keys(recentlyRemoved(await readKept(store))).map((name) => ({ name }));
  const earlier = missingMachines({ machines: removed }, { machines: [...before.machines, ...next.machines] }).length;
  const all = before.machines.length;
  const isMany = missing.length + earlier > Math.max(few, (all + earlier) * share) || next.machines.length === 0;
  if (!isMany || (await isAccepted(store, id))) return undefined;
  const also = earlier > 0 ? `, after ${earlier} were removed in the last ${recentHours} hours` : "";
  return new LightsoutError(
    machinesMissing,
    `${missing.length} of the ${all} machines in use are missing from ${file}: ${listed(missing)}${also}`,
    { hint: `If they are permanently gone: ${acceptCommand(id)}` },
  );
}

/** The command with which a person accepts a file. */
const acceptCommand = (id: string): string => `lightsout config accept ${id}`;

/**
 * Whether a person has accepted the file with this id, or another worker uses it already. An acceptance ends when other machines are in
 * use: an export that fails in the same way again writes the same file.
 */
export async function isAccepted(store: EventStore, id: string): Promise<boolean> {
  const kept = await readKept(store);
  return kept?.id === id || (await isAcceptedSince(kept, store, id));
}

const isAcceptedSince = async (kept: Kept | undefined, store: EventStore, id: string): Promise<boolean> =>
  (await createBus(store, builtinEvents).since(inventoryAccepted, id, kept?.position ?? 0)).length > 0;

/** Where the machine list is stored in the bucket. It is split into parts, because NATS limits a message to 1 MiB. */
interface Kept {
  readonly parts: readonly string[];
  readonly sha256: string;
  /** Present if other programs may write into the store. */
  readonly signature?: string;
  /** The id of the file with these machines, and the position of the events when it came into use. */
  readonly id?: string;
  readonly position?: number;
  /** The machines that files have removed without a person's acceptance, and when, in wall clock milliseconds. */
  readonly removed?: Readonly<Record<string, number>>;
}
const readKept = async ({ kv }: EventStore) => (await createRecords<Kept>(kv, "inventory").get("last"))?.value;
const recentlyRemoved = (kept: Kept | undefined) =>
  Object.fromEntries(Object.entries(kept?.removed ?? {}).filter(([, at]) => Date.now() - at < recentHours * hourMs));
const partLength = 500_000;
const signedText = (sha256: string) => `inventory ${sha256}`;
const digest = (text: string) => createHash("sha256").update(text).digest("hex");

/** An entry of the bucket without its signature. `undefined` if it needs a valid one and has none. */
export function unsignedInventory(signer: Signer | undefined, { key, value }: Omit<KvEntry, "revision">): Json | undefined {
  if (key !== "last") return value;
  const { signature, ...kept } = value as unknown as Kept;
  return !signer || signer.verify(signedText(kept.sha256), signature) ? kept : undefined;
}

/** An entry of the bucket as a store with this signer keeps it. */
export function signedInventory(signer: Signer | undefined, { key, value }: Omit<KvEntry, "revision">): Json {
  const kept = value as unknown as Kept;
  return signer && key === "last" ? { ...kept, signature: signer.sign(signedText(kept.sha256)) } : value;
}

/** Keeps the machines that are in use now, for the next start. */
export async function keepInventory(store: EventStore, { id: file, written }: Pick<InventoryFile, "id" | "written">): Promise<void> {
  const { kv, log, signer } = store;
  const text = JSON.stringify(written);
  const sha256 = digest(text);
  const records = createRecords<Kept>(kv, "inventory");
  const kept = await readKept(store);
  if (kept?.sha256 === sha256) return;
  const gone = missingMachines(namesIn(await lastInventory(store)), namesIn(written)).map((name) => [name, Date.now()] as const);
  const removed = (await isAcceptedSince(kept, store, file)) ? {} : { ...recentlyRemoved(kept), ...Object.fromEntries(gone) };
  const position = await log.position("events");
  const packed = (await promisify(gzip)(text)).toString("base64");
  const id = randomUUID();
  const parts = Array.from({ length: Math.ceil(packed.length / partLength) }, (_, index) => `${id}-${index}`);
  for (const [index, key] of parts.entries()) await kv.put("inventory", key, packed.slice(index * partLength, (index + 1) * partLength), 0);
  let before: Kept | undefined;
  await records.change("last", (now) => {
    before = now;
    return { parts, sha256, id: file, position, removed, ...(signer && { signature: signer.sign(signedText(sha256)) }) };
  });
  for (const key of before?.parts ?? []) {
    const part = await kv.get("inventory", key);
    if (part) await kv.delete("inventory", key, part.revision);
  }
}

/** The machines that were in use last. `undefined` if none are kept, or if another program has changed them. */
export async function lastInventory(store: EventStore): Promise<WrittenInventory | undefined> {
  const { kv, signer } = store;
  const kept = await readKept(store);
  if (!kept || (signer && !signer.verify(signedText(kept.sha256), kept.signature))) return undefined;
  const parts = await Promise.all(kept.parts.map((key) => kv.get("inventory", key)));
  const packed = Buffer.from(parts.map((part) => String(part?.value ?? "")).join(""), "base64");
  const text = await promisify(gunzip)(packed).then(String, () => "");
  return digest(text) === kept.sha256 ? (JSON.parse(text) as WrittenInventory) : undefined;
}
