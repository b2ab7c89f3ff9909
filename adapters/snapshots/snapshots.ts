import { type Clock, DeviceError, LightsoutError, limitBytes, readAll, TooLongError } from "#events";
import type { SnapshotRecord, Snapshots } from "./port.ts";
import { expired, type Keep } from "./retention.ts";
import { follow } from "./source.ts";
import { createVerifier, type SnapshotVerdict } from "./verify.ts";

/** Storage for named files: a folder or a bucket. Failures are `DeviceError`s with `LO_SNAPSHOT`. */
export interface SnapshotStorage {
  /** Location to show to people: the folder, or `s3://bucket/prefix`. */
  readonly where: string;
  /** Writes the whole file and replaces an existing one. If the write or `bytes` fails, the existing file stays unchanged. */
  write(name: string, bytes: AsyncIterable<Uint8Array>): Promise<void>;
  read(name: string, signal?: AbortSignal): AsyncIterable<Uint8Array>;
  list(signal?: AbortSignal): Promise<readonly { readonly name: string; readonly bytes: number; readonly at: number }[]>;
  /** Succeeds if there is no such file. */
  remove(name: string, signal?: AbortSignal): Promise<void>;
}

const nameForm = /^[A-Za-z0-9][A-Za-z0-9._-]{0,200}\.db$/;
/**
 * The names that `takeSnapshot` gives: `<site>-<time>-<machine>.db`. Time and site come from the name, because a copy gives a file another
 * time, and two sites may share a folder.
 */
const ownForm = /^(.+)-(\d{4}-\d\d-\d\d)T(\d\d)-(\d\d)-(\d\d)Z-[^/]+\.db$/;
function aboutOf(name: string): { readonly site: string; readonly at: number } | undefined {
  const [, site, day, hours, minutes, seconds] = ownForm.exec(name) ?? [];
  const at = Date.parse(`${day}T${hours}:${minutes}:${seconds}Z`);
  return site === undefined || Number.isNaN(at) ? undefined : { site, at };
}

/** Whether a snapshot belongs to this site. A snapshot without a site in its name belongs to every site. */
export const isOfSite = (name: string, site: string): boolean => (aboutOf(name)?.site ?? site) === site;

/** Largest checksum file that is read, in bytes. */
const maxChecksumBytes = 4096;
/** Suffix of the checksum file, which `sha256sum -c` can read. It is written last: a snapshot without it is incomplete and is ignored. */
const checksumSuffix = ".sha256";

/**
 * Snapshots in a folder or a bucket. A snapshot is read back after it is written, and listed only if it is intact. The retention decides
 * which snapshots are kept.
 *
 * @param options.site only snapshots of this site are deleted, besides those whose names contain no site; default: those of every site,
 * each with its own retention
 * @param options.maxBytes largest snapshot, so that a machine that never stops sending cannot fill the storage; default 16 GiB, twice the size
 * that etcd is meant for
 */
export function createSnapshots(
  storage: SnapshotStorage,
  options: { keep: Keep; clock: Clock; site?: string; maxBytes?: number },
): Snapshots {
  const { keep, clock, maxBytes = 16 * 1024 ** 3, site } = options;

  async function* limited(name: string, bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    try {
      yield* limitBytes(maxBytes, bytes);
    } catch (error) {
      if (!(error instanceof TooLongError)) throw error;
      throw failed(storage, `${name}: ${error.message}`, "Check the size of the etcd database: talosctl etcd status");
    }
  }

  /** The finished snapshots: all, or only the one with this name. */
  async function list(signal?: AbortSignal, only?: string): Promise<SnapshotRecord[]> {
    const files = await storage.list(signal);
    const names = new Set(files.map(({ name }) => name));
    const finished = files.filter(({ name }) => nameForm.test(name) && names.has(name + checksumSuffix) && (only ?? name) === name);
    const records = await Promise.all(
      finished.map(async ({ name, bytes, at }) => ({
        name,
        bytes,
        sha256: await readChecksum(name, signal),
        at: aboutOf(name)?.at ?? at,
        where: `${storage.where}/${name}`,
      })),
    );
    return records.filter(({ sha256 }) => sha256 !== "").toSorted((a, b) => b.at - a.at);
  }
  async function readChecksum(name: string, signal: AbortSignal | undefined): Promise<string> {
    const text = await readAll(maxChecksumBytes, storage.read(name + checksumSuffix, signal)).catch((error: unknown) => {
      if (error instanceof TooLongError) return "";
      throw error;
    });
    return /^[0-9a-f]{64}/.exec(text.toString("latin1"))?.[0] ?? "";
  }
  async function readBack(name: string, signal: AbortSignal | undefined): Promise<SnapshotVerdict> {
    const verifier = createVerifier();
    for await (const chunk of limited(name, follow(storage.read(name, signal), signal).bytes)) verifier.push(chunk);
    return verifier.verdict();
  }

  return {
    list: (signal) => list(signal),
    async store(name, bytes, signal) {
      checkName(name);
      // After a crash, the same snapshot is requested again. If it is already stored and intact, return it.
      const [before] = await list(signal, name);
      if (before && (await readBack(name, signal)).sha256 === before.sha256) return before;
      // An old checksum file does not describe the file that is written now.
      await storage.remove(name + checksumSuffix, signal);
      const sent = createVerifier();
      const source = follow(bytes, signal);
      try {
        await storage.write(name, tee(limited(name, source.bytes), sent.push));
      } catch (error) {
        throw source.failure()?.error ?? error;
      }
      const [original, stored] = [sent.verdict(), await readBack(name, signal)];
      const wrong =
        original.wrong ?? (original.sha256 === stored.sha256 ? undefined : "the stored file is not the same as the one that was sent");
      if (wrong !== undefined) {
        // Without a checksum file it does not count as a snapshot, even if this deletion fails.
        await storage.remove(name, signal).catch(() => undefined);
        throw failed(
          storage,
          `${name} was not saved: ${wrong}`,
          "Take another snapshot from a healthy member: talosctl -n <control plane> etcd snapshot",
        );
      }
      await storage.write(name + checksumSuffix, once(`${stored.sha256}  ${name}\n`));
      return { name, bytes: stored.bytes, sha256: stored.sha256, at: clock.now(), where: `${storage.where}/${name}` };
    },
    async *read(name, signal) {
      checkName(name);
      const expected = await readChecksum(name, signal);
      const verifier = createVerifier();
      yield* tee(limited(name, follow(storage.read(name, signal), signal).bytes), verifier.push);
      const { sha256, wrong } = verifier.verdict();
      const why = wrong ?? (sha256 === expected ? undefined : "it has changed since it was stored");
      if (why !== undefined) throw failed(storage, `${name} cannot be restored: ${why}`, "Use another snapshot");
    },
    async prune(signal) {
      const bySite = Map.groupBy(await list(signal), ({ name }) => aboutOf(name)?.site);
      const ours = [...bySite].filter(([of]) => site === undefined || of === undefined || of === site);
      const gone = ours.flatMap(([, all]) => expired(all, keep));
      for (const { name } of gone) {
        // In this order, a crash leaves at most the small checksum file, which is not listed as a snapshot.
        await storage.remove(name, signal);
        await storage.remove(name + checksumSuffix, signal);
      }
      return gone.map(({ name }) => name);
    },
  };
}

async function* tee(bytes: AsyncIterable<Uint8Array>, push: (chunk: Uint8Array) => void): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of bytes) {
    push(chunk);
    yield chunk;
  }
}

async function* once(text: string): AsyncGenerator<Uint8Array, void> {
  yield Buffer.from(text);
}

function checkName(name: string): void {
  if (nameForm.test(name)) return;
  throw new LightsoutError("LO_SNAPSHOT", `${JSON.stringify(name.slice(0, 80))} is not a valid name for a snapshot`, {
    hint: "Write letters, digits, ., _ and -, with .db at the end",
  });
}

/** A failure of the snapshot storage. No machine was changed. */
export const failed = ({ where }: Pick<SnapshotStorage, "where">, what: string, hint: string, cause?: unknown): DeviceError =>
  new DeviceError("LO_SNAPSHOT", { target: where, operation: "keep snapshots", effect: "none" }, what, { hint, cause });
