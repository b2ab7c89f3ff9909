import { type FileHandle, open, stat } from "node:fs/promises";
import { resolve } from "node:path";
import type { RestoreOptions, RestoreResult } from "#adapters/cli/store-hooks.ts";
import {
  agreeOnKey,
  type Cursor,
  createRuns,
  type EventStore,
  explain,
  forEachConcurrently,
  LightsoutError,
  type LogRecord,
  messageOf,
  type StoreFiller,
  type Stream,
  signedEvent,
  systemClock,
} from "#events";
import { checkBackup, decodeBackup, type Item } from "../../backup/format.ts";
import { signedInventory } from "../../last-inventory.ts";
import type { Environment } from "../../schema/secret.ts";
import { openFiller } from "../../wire/stores.ts";
import { distrust } from "./distrust.ts";
import { loadForStore } from "./load.ts";
import { checkOldSite } from "./old-site.ts";

/** How many records or entries are written at a time. */
const atOnce = 256;

/** `lightsout store restore`: checks a whole backup, and then fills the configured store with it. */
export async function restore(asked: RestoreOptions, env: Environment): Promise<RestoreResult> {
  const config = loadForStore(asked.config, env);
  const file = resolve(asked.file);
  const handle = await openBackup(file);
  const bytes = (): AsyncIterable<Uint8Array> => handle.createReadStream({ start: 0, autoClose: false });
  try {
    asked.dropRoot?.();
    const contents = await checkBackup(bytes(), file);
    const { header, records } = contents;
    if (header.site !== config.site) {
      throw new LightsoutError("LO_STORE_SITE", `${file} is a backup of the site ${header.site}, not ${config.site}`, {
        hint: `Set site: ${header.site} in ${asked.config}, because run IDs depend on it`,
      });
    }
    await checkOldSite(config, header, env, asked.stopped);
    const filler = await openFiller(config);
    try {
      await fill(filler, decodeBackup(bytes(), file));
      await agreeOnKey(filler.store);
      await distrust(filler.store, contents, systemClock);
      const open = (await createRuns(filler.store).open()).filter(({ status }) => status !== "finished");
      await filler.finish();
      const into = config.store.kind === "embedded" ? config.store.path : config.store.servers.join(", ");
      return { file, site: header.site, into, at: header.at, records, openRuns: open.length };
    } catch (cause) {
      throw new LightsoutError("LO_STORE_RESTORING", `The restore did not complete: ${explain(cause)}`, {
        hint: "Lightsout will not start with this store. Fix the cause, and run the restore again",
        cause,
      });
    } finally {
      await filler.store.close();
    }
  } finally {
    await handle.close();
  }
}

async function openBackup(file: string): Promise<FileHandle> {
  try {
    // It is read twice, which a pipe does not allow.
    if (!(await stat(file)).isFile()) throw new Error("it is not a regular file");
    return await open(file);
  } catch (cause) {
    throw new LightsoutError("LO_BACKUP_FILE", `${file} cannot be read: ${messageOf(cause)}`, {
      hint: "Specify a file created by `lightsout store backup` and owned by this user",
      cause,
    });
  }
}

async function fill(filler: StoreFiller, items: AsyncIterator<Item, unknown>): Promise<void> {
  const { signer } = filler.store;
  let item: Item | undefined;
  const advance = async (): Promise<void> => {
    const next = await items.next();
    item = next.done ? undefined : next.value;
  };
  /** The items of one kind that come next, a few at a time. */
  async function* following<Kind extends Item["is"]>(kind: Kind): AsyncGenerator<Extract<Item, { is: Kind }>[]> {
    while (item?.is === kind) {
      const page: Item[] = [];
      for (; item?.is === kind && page.length < atOnce; await advance()) page.push(item);
      yield page as Extract<Item, { is: Kind }>[];
    }
  }
  async function* recordsOf(stream: Stream): AsyncGenerator<LogRecord[]> {
    for await (const page of following("record"))
      yield stream === "events" ? page.map((record) => ({ ...record, data: signedEvent(signer, record) })) : page;
  }

  const cursors: Cursor[] = [];
  await advance();
  while (item) {
    const first: Item = item;
    if (first.is === "entry") for await (const page of following("entry")) await putAll(filler.store, page);
    else await advance();
    if (first.is === "cursor") cursors.push(first);
    if (first.is === "stream") await filler.fill(first.stream, first.position, recordsOf(first.stream));
  }
  for (const cursor of cursors) await filler.place(cursor);
}

const putAll = ({ kv, signer }: EventStore, entries: readonly Extract<Item, { is: "entry" }>[]): Promise<void> =>
  forEachConcurrently(entries, atOnce, async (entry) => {
    const { bucket, key } = entry;
    if ((await kv.put(bucket, key, bucket === "inventory" ? signedInventory(signer, entry) : entry.value, 0)) !== undefined) return;
    throw new LightsoutError("LO_CONTENTION", `something else has written ${bucket}/${key}`);
  });
