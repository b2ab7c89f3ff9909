import { createHash } from "node:crypto";
import { createReadStream, createWriteStream, type Stats } from "node:fs";
import { mkdir, open, rename, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { basename } from "node:path/posix";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { fetch } from "undici";
import { hourMs, LightsoutError, limitBytes, oneAtATimeByKey, readAll } from "#events";
import { readText } from "../files/read.ts";
import { createInternetAgent } from "../http-client.ts";
import type { CachedAsset } from "./port.ts";

const assetPath = /^[A-Za-z0-9][A-Za-z0-9._-]*(\/[A-Za-z0-9][A-Za-z0-9._-]*)*$/;

/** Whether a path may name a boot asset: plain names only, no `..`, and no characters that are special in iPXE or a URL. */
export const isAssetPath = (text: string): boolean => assetPath.test(text) && text.length <= 300;

/** Boot assets cached on disk. Cached assets need no internet. */
export interface Assets {
  /** Returns the asset if it is cached and its checksum is correct. Sends no request. */
  find(path: string): Promise<CachedAsset | undefined>;
  /**
   * Returns the cached asset, or fetches it if `find` does not return it. The next call resumes an interrupted transfer. Throws `LO_ASSET`.
   * A partly fetched file is never served.
   */
  ensure(path: string, signal?: AbortSignal): Promise<CachedAsset>;
}

export interface AssetOptions {
  /**
   * The cache folder. An asset is stored under its own path, next to a `SHA256SUMS` file that `sha256sum -c` reads. Only one process may
   * write to the folder.
   */
  readonly folder: string;
  /**
   * Where assets are fetched from: an Image Factory (`https://factory.talos.dev/image`), or a mirror with the same paths, such as another
   * Lightsout's `/assets`. Absent: only cached assets are available.
   */
  readonly source?: {
    readonly url: string;
    /** The mirror has a `SHA256SUMS` next to the files. A file that is not listed there is refused. */
    readonly checksums?: boolean;
  };
}

const sums = "SHA256SUMS";
/** Largest asset accepted, in bytes: an image with many extensions has less than one gigabyte. */
const maxBytes = 8 * 1024 ** 3;
/** Largest `SHA256SUMS` of a mirror that is read, in bytes. */
const maxListBytes = 4 * 1024 * 1024;
/** Timeout for fetching one asset. The next attempt resumes the transfer. */
const fetchMs = hourMs;

/** Boot assets cached in a folder. */
export function createAssets({ folder, source }: AssetOptions): Assets {
  const fetching = new Map<string, Promise<CachedAsset>>();
  /** Runs only one update of a folder's `SHA256SUMS` at a time. */
  const inTurn = oneAtATimeByKey();

  const hashed = new Map<string, { readonly stamp: string; readonly sha256: Promise<string> }>();

  /** The file's checksum, computed again only when the file has changed. */
  function checksum(file: string, found: Stats): Promise<string> {
    const stamp = stampOf(found);
    const known = hashed.get(file);
    if (known?.stamp === stamp) return known.sha256;
    const sha256 = digest(file);
    hashed.set(file, { stamp, sha256 });
    sha256.catch(() => hashed.delete(file));
    return sha256;
  }

  const lists = new Map<string, { readonly stamp: string; readonly sums: Promise<ReadonlyMap<string, string>> }>();

  /** The checksums in a folder's `SHA256SUMS`, read again only when that file has changed: in a boot storm, every request needs them. */
  async function sumsOf(at: string): Promise<ReadonlyMap<string, string>> {
    const found = await stat(join(at, sums)).catch(() => undefined);
    if (!found) return new Map();
    const known = lists.get(at);
    if (known?.stamp === stampOf(found)) return known.sums;
    const read = listed(at);
    lists.set(at, { stamp: stampOf(found), sums: read });
    return read;
  }

  async function find(path: string): Promise<CachedAsset | undefined> {
    if (!isAssetPath(path)) return undefined;
    const file = join(folder, path);
    const found = await stat(file).catch(() => undefined);
    if (!found?.isFile()) return undefined;
    const sha256 = await checksum(file, found);
    // `SHA256SUMS` itself is served too, so that this folder can be the mirror of another Lightsout.
    const known = basename(path) === sums || (await sumsOf(dirname(file))).get(basename(path)) === sha256;
    return known ? { file, bytes: found.size, sha256 } : undefined;
  }

  async function ensure(path: string, signal?: AbortSignal): Promise<CachedAsset> {
    if (!isAssetPath(path)) throw failed(path, "this is not the path of a boot asset", "Write it as <schematic>/<version>/<file>");
    const cached = await find(path);
    if (cached) return cached;
    if (!source)
      throw failed(
        path,
        `it is not in ${folder} with the checksum in ${sums}, and there is no source to download it from`,
        `Put it there, and run sha256sum into ${sums}`,
      );
    const late = AbortSignal.timeout(fetchMs);
    const within = signal ? AbortSignal.any([signal, late]) : late;
    const file = join(folder, path);
    await mkdir(dirname(file), { recursive: true, mode: 0o700 });
    const url = `${source.url.replace(/\/+$/, "")}/${path}`;
    const expected = source.checksums === true ? await published(url, path, within) : undefined;
    await download(url, path, `${file}.part`, within);
    const sha256 = await digest(`${file}.part`);
    if (expected !== undefined && sha256 !== expected) {
      await rm(`${file}.part`, { force: true });
      throw failed(
        path,
        `the file from ${url} has the SHA-256 ${sha256}, but ${sums} says ${expected}`,
        "Try again; if that does not help, repair the mirror",
      );
    }
    await rename(`${file}.part`, file);
    await rm(`${file}.part.etag`, { force: true });
    await inTurn(dirname(file), () => list(dirname(file), basename(path), sha256));
    return { file, bytes: (await stat(file)).size, sha256 };
  }

  return {
    find,
    ensure(path, signal) {
      const running = fetching.get(path);
      if (running) return running;
      const started = ensure(path, signal).finally(() => fetching.delete(path));
      fetching.set(path, started);
      return started;
    },
  };
}

/** Downloads into `part`. Resumes an earlier attempt if the ETag is still the same. */
async function download(url: string, path: string, part: string, signal: AbortSignal): Promise<void> {
  const etag = await readText(`${part}.etag`, "other").catch(() => "");
  const have = etag === "" ? 0 : ((await stat(part).catch(() => undefined))?.size ?? 0);
  const reply = await fetch(url, {
    headers: { "accept-encoding": "identity", ...(have > 0 && { range: `bytes=${have}-`, "if-range": etag }) },
    signal,
    dispatcher: createInternetAgent(signal),
  }).catch((error: unknown) => {
    throw failed(path, `${url} does not answer (${reason(error)})`, "Try again, or put the file into the cache", error);
  });
  const resumed = reply.status === 206 && reply.headers.get("content-range")?.startsWith(`bytes ${have}-`) === true;
  if (!reply.body || (reply.status !== 200 && !resumed)) {
    await reply.body?.cancel();
    await rm(`${part}.etag`, { force: true });
    throw failed(path, `${url} answers ${reply.status}`, "Check the schematic and the version, and that the source has them");
  }
  // Store only a strong ETag: a weak one does not promise the same bytes (RFC 9110, 13.1.5).
  await writeFile(`${part}.etag`, reply.headers.get("etag")?.startsWith('"') === true ? (reply.headers.get("etag") ?? "") : "");
  const length = reply.headers.get("content-length");
  try {
    const file = createWriteStream(part, { flags: resumed ? "a" : "w", flush: true });
    await pipeline(Readable.fromWeb(reply.body), (bytes) => limitBytes(maxBytes - (resumed ? have : 0), bytes), file, { signal });
  } catch (error) {
    throw failed(
      path,
      `the transfer from ${url} was interrupted (${reason(error)})`,
      "Try again: the download continues where it stopped",
      error,
    );
  }
  const bytes = (await stat(part)).size;
  const whole = length === null ? undefined : Number(length) + (resumed ? have : 0);
  if (whole === undefined || bytes === whole) return;
  throw failed(path, `${url} sent ${bytes} of ${whole} bytes`, "Try again: the download continues where it stopped");
}

async function published(url: string, path: string, signal: AbortSignal): Promise<string> {
  const list = `${url.slice(0, url.lastIndexOf("/"))}/${sums}`;
  const reply = await fetch(list, { signal, dispatcher: createInternetAgent(signal) }).catch((error: unknown) => {
    throw failed(path, `${list} does not answer (${reason(error)})`, "Try again", error);
  });
  const text = await readAll(maxListBytes, reply.ok && reply.body ? reply.body : Readable.from([])).catch((error: unknown) => {
    throw failed(path, `${list} cannot be read (${reason(error)})`, "Repair the mirror's list with sha256sum", error);
  });
  const sha256 = readSums(text.toString("utf8")).get(basename(path));
  if (!reply.ok) await reply.body?.cancel();
  if (sha256 !== undefined) return sha256;
  throw failed(path, `${list} ${reply.ok ? "does not list it" : `answers ${reply.status}`}`, "Complete the mirror's list with sha256sum");
}

const stampOf = ({ ino, mtimeMs, size }: Stats) => `${ino} ${size} ${mtimeMs}`;

const listed = async (folder: string) => readSums(await readText(join(folder, sums), "other").catch(() => ""));

async function list(folder: string, name: string, sha256: string): Promise<void> {
  const all = new Map(await listed(folder)).set(name, sha256);
  const lines = [...all].sort(([a], [b]) => (a < b ? -1 : 1)).map(([file, sum]) => `${sum}  ${file}\n`);
  const next = join(folder, `${sums}.part`);
  await writeFile(next, lines.join(""), { flush: true });
  await rename(next, join(folder, sums));
  // The rename is durable only after the folder is synced.
  const handle = await open(folder);
  await handle.sync().finally(() => handle.close());
}

/** Parses the output of `sha256sum` into checksums by file name. Skips lines in any other format. */
export function readSums(text: string): ReadonlyMap<string, string> {
  const lines = text.split("\n").map((line) => /^([0-9a-f]{64}) [ *]([A-Za-z0-9][A-Za-z0-9._-]*)\r?$/.exec(line));
  return new Map(lines.flatMap((match) => (match?.[1] && match[2] ? [[match[2], match[1]] as const] : [])));
}

async function digest(file: string): Promise<string> {
  const hash = createHash("sha256");
  await pipeline(createReadStream(file, { highWaterMark: 1024 * 1024 }), hash);
  return hash.digest("hex");
}

const failed = (path: string, what: string, hint: string, cause?: unknown) =>
  new LightsoutError("LO_ASSET", `The boot asset ${path} is not available: ${what}`, { hint, cause });

const reason = (error: unknown): string => {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? error.cause.message : error.message;
};
