import { Readable } from "node:stream";
import { DeleteObjectCommand, GetObjectCommand, paginateListObjectsV2, S3Client, S3ServiceException } from "@aws-sdk/client-s3";
import { Upload } from "@aws-sdk/lib-storage";
import { type Clock, readAll } from "#events";
import type { Snapshots } from "./port.ts";
import type { Keep } from "./retention.ts";
import { createSnapshots, failed, type SnapshotStorage } from "./snapshots.ts";

/** Where a bucket is and how to log in: any S3 endpoint (Garage, MinIO, AWS). */
export interface S3Options {
  /** Such as `http://10.0.10.5:3900`. */
  readonly endpoint: string;
  readonly bucket: string;
  readonly region: string;
  readonly accessKey: string;
  readonly secretKey: string;
  /** Prefix of every name, followed by `/`. Default: none. */
  readonly prefix?: string;
  readonly keep: Keep;
  readonly clock: Clock;
  readonly site?: string;
  /** A request fails after the server has sent nothing for this many milliseconds. Default 30 s. */
  readonly idleMs?: number;
}

/** Limits for listing a bucket. A page holds up to a thousand files, but a server may send smaller pages. */
const most = { files: 100_000, pages: 1000 };
/** Largest page of a list, in bytes. A page with a thousand files has a few hundred thousand bytes. */
const maxPageBytes = 4 * 1024 * 1024;
/** Timeout of a whole request, and of one that transfers a snapshot, as a multiple of `idleMs`. */
const timeoutFactors = { request: 10, transfer: 240 };

/** Snapshots in a bucket. A failed upload is aborted, and a snapshot is read back before it is listed. */
export function createS3Snapshots(options: S3Options): Snapshots {
  return createSnapshots(s3Storage(options), options);
}

function s3Storage({ endpoint, bucket, region, accessKey, secretKey, prefix, idleMs = 30_000 }: S3Options): SnapshotStorage {
  const client = new S3Client({
    endpoint,
    region,
    credentials: { accessKeyId: accessKey, secretAccessKey: secretKey },
    // Garage and MinIO are reached by an address, so the bucket name cannot be part of the host name.
    forcePathStyle: true,
    // Many servers do not support trailing checksums. The stored snapshot is read back and compared anyway.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    maxAttempts: 3,
    requestHandler: { connectionTimeout: Math.min(idleMs, 10_000), socketTimeout: idleMs },
  });
  const within = (signal: AbortSignal | undefined, times: number) =>
    AbortSignal.any([...(signal ? [signal] : []), AbortSignal.timeout(times * idleMs)]);
  // Read the response to a list whole, with a size limit, before the SDK parses it.
  client.middlewareStack.add(
    (next, context) => async (args) => {
      const result = await next(args);
      const response = result.response as { body?: unknown };
      if (context.commandName === "ListObjectsV2Command" && response.body instanceof Readable)
        response.body = Readable.from([await readAll(maxPageBytes, response.body)]);
      return result;
    },
    { step: "deserialize", priority: "low" },
  );
  const base = prefix === undefined ? "" : `${prefix.replace(/\/+$/, "")}/`;
  const at = (name: string) => ({ Bucket: bucket, Key: base + name });

  const storage: SnapshotStorage = {
    where: `s3://${bucket}${base === "" ? "" : `/${base.slice(0, -1)}`}`,
    async write(name, bytes) {
      // A multipart upload does not need to know the length. If `bytes` fails, the uploaded parts are deleted before the call returns.
      const over = new AbortController();
      const timer = setTimeout(() => over.abort(), timeoutFactors.transfer * idleMs);
      const upload = new Upload({ client, params: { ...at(name), Body: Readable.from(bytes) }, abortController: over });
      await upload
        .done()
        .catch((error: unknown) => {
          throw explained(`upload ${name}`, error);
        })
        .finally(() => clearTimeout(timer));
    },
    async *read(name, signal) {
      try {
        const { Body } = await client.send(new GetObjectCommand(at(name)), { abortSignal: within(signal, timeoutFactors.transfer) });
        yield* Body as AsyncIterable<Uint8Array>;
      } catch (error) {
        throw explained(`read ${name}`, error);
      }
    },
    async list(signal) {
      const found: { name: string; bytes: number; at: number }[] = [];
      let pages = 0;
      try {
        const abortSignal = within(signal, timeoutFactors.request);
        for await (const page of paginateListObjectsV2({ client }, { Bucket: bucket, Prefix: base }, { abortSignal })) {
          // An HTML page would be parsed as an empty bucket.
          if (page.Name === undefined) throw new Error("the response is not a bucket listing");
          for (const { Key = "", Size = 0, LastModified } of page.Contents ?? []) {
            const name = Key.slice(base.length);
            if (name !== "" && !name.includes("/")) found.push({ name, bytes: Size, at: LastModified?.getTime() ?? 0 });
          }
          pages += 1;
          if (found.length > most.files || pages > most.pages) {
            const read = `Lightsout reads at most ${most.files} on ${most.pages}`;
            throw new Error(`the list has more than ${found.length} files on ${pages} pages, and ${read}`);
          }
        }
        return found;
      } catch (error) {
        throw explained("list", error);
      }
    },
    async remove(name, signal) {
      try {
        await client.send(new DeleteObjectCommand(at(name)), { abortSignal: within(signal, timeoutFactors.request) });
      } catch (error) {
        throw explained(`delete ${name}`, error);
      }
    },
  };
  /** Reports the server's error name, status and message, but never a header: headers contain the signature. */
  const explained = (what: string, error: unknown) => {
    const { code, message, name, $metadata } = error as Error & { code?: string; $metadata?: { httpStatusCode?: number } };
    const status = $metadata?.httpStatusCode;
    if (status === undefined) {
      return failed(storage, `cannot ${what} at ${endpoint}: ${[code, message].filter(Boolean).join(" ")}`, hintFor(status), error);
    }
    const reason = serverMessage(error, secretKey);
    const detail = `${name} (HTTP ${status})${reason && `: ${reason}`}`;
    const hint = reason ? `Fix what the server reports. If the cause is unclear: ${hintFor(status)}` : hintFor(status);
    return failed(storage, `cannot ${what} at ${endpoint}: ${detail}`, hint);
  };
  return storage;
}

/** The message of an S3 error as one short line, without credentials that the server echoes. Empty if there is none. */
function serverMessage(error: unknown, secretKey: string): string {
  // The SDK makes up these messages for a response that has none.
  if (!(error instanceof S3ServiceException) || /^Unknown(Error)?$/.test(error.message)) return "";
  return String(error.message)
    .replaceAll(secretKey, "***")
    .replace(/\b(Signature|Credential)=[^\s,&]+/gi, "$1=***")
    .replace(/\s+/g, " ")
    .trim()
    .slice(0, 300);
}

const hintFor = (status: number | undefined): string =>
  status === 403 || status === 401
    ? "Check snapshots.to.s3 accessKey and secretKey, the key's rights on the bucket, and the clocks of both hosts"
    : status === 404
      ? "Check that the bucket exists and is the right one"
      : "Check snapshots.to.s3 endpoint and region, and that the server runs";
