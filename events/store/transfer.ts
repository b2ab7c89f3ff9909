import type { Bucket, EventStore, KvEntry, LogRecord, Signer, Stream, Subject } from "./store.ts";

/** Reads a whole store in small parts, also while workers write to it. Changes nothing, so the store may have an older format. */
export interface StoreReader {
  readonly kind: "embedded" | "nats";
  /** The file, or the servers without credentials. */
  readonly where: string;
  readonly format: number;
  readonly signer?: Signer;
  position(stream: Stream): Promise<number>;
  /** The next few records after a position. Empty at the end of the stream. */
  page(stream: Stream, after: number): Promise<readonly LogRecord[]>;
  /** The whole journal of one run. */
  journal(subject: Subject): Promise<readonly LogRecord[]>;
  /** The position up to which a consumer of the events has settled every record. */
  settled(consumer: string): Promise<number>;
  /** Each key at most once. A key that exists all the while is not missed. */
  entries(bucket: Bucket): AsyncIterable<KvEntry>;
}

/** A store of which a backup can be made. */
export interface ReadableStore extends EventStore {
  readonly reader: StoreReader;
}

/** Where a durable consumer of the events continues. */
export interface Cursor {
  readonly name: string;
  readonly filter: Subject;
  readonly settled: number;
}

/** Fills an empty store. Until `finish`, nothing else can open the store, also after a crash. */
export interface StoreFiller {
  /** For entries, and for changes after the records. Closing it ends the filling. */
  readonly store: EventStore;
  /**
   * Writes all records of a stream with their times, and makes it continue after `position`. Records keep their positions. Only those of
   * journals, to which nothing in the store refers, may get higher ones.
   */
  fill(stream: Stream, position: number, pages: AsyncIterable<readonly LogRecord[]>): Promise<void>;
  /** Call it after the events are filled. */
  place(cursor: Cursor): Promise<void>;
  finish(): Promise<void>;
}
