import { hostname } from "node:os";
import { redactDifferences } from "#adapters/operator/port.ts";
import {
  allBuckets,
  type Bucket,
  checkEventKey,
  createPause,
  eventKeySetting,
  intakeConsumers,
  isName,
  type KnownMachines,
  type StoreReader,
  type Stream,
  unsignedEvent,
} from "#events";
import { unsignedInventory } from "../last-inventory.ts";
import { encodeBackup, type Header, type Item } from "./format.ts";

/** Leases belong to processes, and logins must not outlive a revocation that the backup has missed. */
const leftOut: readonly Bucket[] = ["leases", "sessions"];

/**
 * The bytes of a backup. Signatures are checked and removed, so that a store with another key or none can take it. Argument values
 * that earlier releases stored in configuration differences are hidden.
 *
 * @param options.isIdle set if no worker can be running, whatever the leases say
 */
export const dumpStore = (reader: StoreReader, options: { readonly site: string; readonly isIdle: boolean }): AsyncIterable<Uint8Array> =>
  encodeBackup(itemsOf(reader, options));

/**
 * Workers go on writing, and NATS has no snapshot across streams. So what says that work is done is read before what that work has
 * written: then the backup holds nothing that a crash could not have left, except effects of runs that it knows as open.
 *
 * 1. The cursors: an event before them has its run in the index.
 * 2. The open runs, then the end of the finished ones: a run enters these before it leaves those.
 * 3. The end of the journals, then the other buckets: a finished run has left its marks in the ledger.
 * 4. The end of the events: no record refers to a later position.
 */
async function* itemsOf(reader: StoreReader, { isIdle, site }: { readonly site: string; readonly isIdle: boolean }): AsyncGenerator<Item> {
  const { format, kind, where } = reader;
  const workers = isIdle ? [] : await workersOf(reader);
  yield { is: "lightsout-backup", format, site, at: new Date().toISOString(), from: { kind, where, host: hostname() }, workers };
  for (const { filter, name } of intakeConsumers) yield { is: "cursor", name, filter, settled: await reader.settled(name) };
  yield* entriesOf(reader, "runs");
  const finished = await reader.position("runs");
  const journal = await reader.position("journal");
  for (const bucket of allBuckets) if (bucket !== "runs" && !leftOut.includes(bucket)) yield* entriesOf(reader, bucket);
  const dead = await reader.position("dead");
  const events = await reader.position("events");
  // Finished runs come before their journals: if housekeeping removes a part of a journal meanwhile, its run is here to remove the rest.
  yield* recordsOf(reader, "runs", finished);
  yield* recordsOf(reader, "journal", journal);
  yield* recordsOf(reader, "dead", dead);
  yield* recordsOf(reader, "events", events);
}

async function workersOf(reader: StoreReader): Promise<Header["workers"]> {
  const workers: Header["workers"] = [];
  for await (const { value } of reader.entries("leases")) {
    const { machines } = value as { readonly machines?: KnownMachines };
    workers.push({ host: machines?.host, pid: machines?.pid });
  }
  return workers;
}

async function* entriesOf(reader: StoreReader, bucket: Bucket): AsyncGenerator<Item> {
  const pause = createPause();
  for await (const entry of reader.entries(bucket)) {
    await pause();
    if (bucket === "settings" && entry.key === eventKeySetting) {
      // With the wrong key, every event would be left out.
      checkEventKey(reader.signer, entry.value);
      continue;
    }
    const value = bucket === "inventory" ? unsignedInventory(reader.signer, entry) : entry.value;
    yield value === undefined || !isName(entry.key)
      ? { is: "foreign", count: 1 }
      : { is: "entry", bucket, key: entry.key, value: redactDifferences(value, "admin") };
  }
}

async function* recordsOf(reader: StoreReader, stream: Stream, position: number): AsyncGenerator<Item> {
  const pause = createPause();
  let foreign = 0;
  yield { is: "stream", stream, position };
  for (let after = 0; after < position; ) {
    const page = await reader.page(stream, after);
    for (const record of page.filter(({ seq }) => seq <= position)) {
      const data = stream === "events" ? unsignedEvent(reader.signer, record) : record.data;
      if (data === undefined || !isName(record.subject)) foreign += 1;
      else yield { is: "record", ...record, data: redactDifferences(data, "admin") };
      await pause();
    }
    after = page.at(-1)?.seq ?? position;
  }
  if (foreign > 0) yield { is: "foreign", count: foreign };
}
