import type { DatabaseSync } from "node:sqlite";
import { allStreams, jsonText, LightsoutError, type StoreFiller } from "#events";
import { stateOf } from "./schema.ts";
import { type EmbeddedOptions, openEmbedded } from "./store.ts";

const TABLES = [...allStreams.map((stream) => `log_${stream}`), "entries", "ids", "consumers", "unsettled"];

/** Throws `LO_STORE_NOT_EMPTY` if the file holds anything but the remains of an interrupted restore. */
function checkEmpty(db: DatabaseSync, path: string): void {
  if (stateOf(db, path).restoring) return;
  const present = db.prepare("SELECT name FROM sqlite_schema WHERE type = 'table'").all();
  const used = present.some(({ name }) => TABLES.includes(String(name)) && db.prepare(`SELECT 1 FROM ${name} LIMIT 1`).get());
  if (!used) return;
  throw new LightsoutError("LO_STORE_NOT_EMPTY", `${path} is not empty, and a restore never overwrites data`, {
    hint: `Move ${path} away, with ${path}-wal if there is one, or set store.embedded.path to another file`,
  });
}

/** Opens an empty store, or one whose restore was interrupted, to fill it. Rejects like opening the store, or with `LO_STORE_NOT_EMPTY`. */
export async function openEmbeddedFiller(options: EmbeddedOptions): Promise<StoreFiller> {
  const { commits, db, store } = openEmbedded(options, checkEmpty);
  const write = (work: () => unknown): Promise<unknown> => commits.write({ what: "a part of the backup" }, work);
  const clear = [...TABLES, "sqlite_sequence"].map((table) => `DELETE FROM ${table};`).join(" ");
  await write(() => db.exec(`${clear} UPDATE about SET restoring = 1`)).catch(async (error: unknown) => {
    await store.close();
    throw error;
  });
  return {
    store,
    async fill(stream, position, pages) {
      const table = `log_${stream}`;
      const insert = db.prepare(`INSERT INTO ${table} (seq, subject, time, data) VALUES (?, ?, ?, ?)`);
      await write(() => db.prepare("INSERT INTO sqlite_sequence (name, seq) VALUES (?, ?)").run(table, position));
      for await (const page of pages)
        await write(() => {
          for (const { data, seq, subject, time } of page) insert.run(seq, subject, time, jsonText(data));
        });
    },
    async place({ name, settled }) {
      await write(() => db.prepare("INSERT INTO consumers (stream, name, position) VALUES ('events', ?, ?)").run(name, settled));
    },
    async finish() {
      await write(() => db.exec("UPDATE about SET restoring = 0"));
    },
  };
}
