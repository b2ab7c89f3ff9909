import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { basename } from "node:path";
import { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import { messageOf, RefusedError } from "#events";
import { isUrl, shown } from "../../values.ts";
import type { FirmwareImage } from "./port.ts";

/** An image whose checksum was right when it had this size. */
export interface CheckedImage extends Pick<FirmwareImage, "file" | "sha256"> {
  readonly bytes: number;
}

export const imageError = (file: string, problem: string, hint: string): RefusedError =>
  new RefusedError(`The firmware image ${file} ${problem}`, { code: "LO_FIRMWARE_IMAGE", hint });

const downloadAgain = "Download the image again, and compare its sha256 in lightsout.yaml with the vendor's";

/** A name that is safe in a header and in a URL. BMCs tell the format by its extension. */
export const imageName = (file: string): string => basename(file).replace(/[^\w.-]/g, "_");

/** The last check of each file. A rollout checks one image for all its machines. */
const checks = new Map<string, { readonly stamp: string; readonly done: Promise<void> }>();

/** Reads the whole file, unless it is unchanged since its last check. Throws `LO_FIRMWARE_IMAGE`. */
export async function checkImage({ file, sha256 }: Omit<CheckedImage, "bytes">): Promise<CheckedImage> {
  if (isUrl(file)) throw imageError(shown(file), "is a URL", "Download the file, and set image in lightsout.yaml to its path");
  try {
    const found = await stat(file);
    if (!found.isFile()) throw imageError(file, "is not a regular file", "Correct the image's path in lightsout.yaml");
    if (found.size === 0) throw imageError(file, "is empty", downloadAgain);
    const image: CheckedImage = { file, sha256, bytes: found.size };
    const stamp = [sha256, found.ino, found.size, found.ctimeMs].join();
    if (checks.get(file)?.stamp !== stamp) checks.set(file, { stamp, done: finished(Readable.from(streamImage(image)).resume()) });
    await checks.get(file)?.done;
    return image;
  } catch (error) {
    if (error instanceof RefusedError) throw error;
    checks.delete(file);
    if ((error as NodeJS.ErrnoException).code === "ENOENT")
      throw imageError(file, "does not exist", "Correct the image's path in lightsout.yaml, or copy the file to every Lightsout instance");
    throw imageError(file, `cannot be read: ${messageOf(error)}`, "Make the file readable for every Lightsout instance");
  }
}

/**
 * Yields the file in chunks. The last chunk is held back until the checksum is verified, so no BMC gets the whole of a file that has
 * changed since it was checked.
 *
 * @param onProgress gets the number of bytes that were consumed, at most once for each percent
 */
export async function* streamImage(
  { bytes, file, sha256 }: CheckedImage,
  onProgress?: (sentBytes: number) => void | Promise<void>,
): AsyncGenerator<Buffer> {
  const hash = createHash("sha256");
  let held: Buffer = Buffer.alloc(0);
  let sent = 0;
  let reported = 0;
  for await (const chunk of createReadStream(file, { end: bytes - 1 }) as AsyncIterable<Buffer>) {
    if (held.length > 0) yield held;
    sent += held.length;
    hash.update(chunk);
    held = chunk;
    if (sent - reported < bytes / 100) continue;
    reported = sent;
    await onProgress?.(sent);
  }
  const found = hash.digest("hex");
  if (found !== sha256.toLowerCase()) throw imageError(file, `has the sha256 ${found}, expected ${sha256}`, downloadAgain);
  yield held;
  await onProgress?.(bytes);
}
