import { closeSync, fstatSync, openSync, readSync, type Stats } from "node:fs";
import { open } from "node:fs/promises";
import { decodeText, tooLarge } from "./decode.ts";
import { FileError } from "./error.ts";
import { type FileKind, fileKinds } from "./kinds.ts";

/** A path, or 0 for standard input. */
type Source = string | 0;

/** Reads a user's file as text, however it was saved. Throws `FileError`. */
export const readTextSync = (file: Source, kind: FileKind): string => decodeText(readBytesSync(file, kind), kind, nameOf(file)).text;

/** As `readTextSync`, for a running server: a slow disk or a pipe stops nothing else. */
export const readText = async (file: string, kind: FileKind): Promise<string> => decodeText(await readBytes(file, kind), kind, file).text;

/** Reads a file as it is. Its size is judged first; of a pipe or a device, at most one byte beyond the limit is read. Throws `FileError`. */
export function readBytesSync(file: Source, kind: FileKind): Buffer {
  try {
    const descriptor = file === 0 ? file : openSync(file, "r");
    try {
      const content = collect(nameOf(file), kind, fstatSync(descriptor));
      while (content.add(readSync(descriptor, content.room())));
      return content.bytes();
    } finally {
      if (file !== 0) closeSync(descriptor);
    }
  } catch (error) {
    throw unreadable(nameOf(file), error);
  }
}

/** As `readBytesSync`. */
export async function readBytes(file: string, kind: FileKind): Promise<Buffer> {
  try {
    const handle = await open(file, "r");
    try {
      const content = collect(file, kind, await handle.stat());
      while (content.add((await handle.read(content.room())).bytesRead));
      return content.bytes();
    } finally {
      await handle.close();
    }
  } catch (error) {
    throw unreadable(file, error);
  }
}

interface Collected {
  /** Where the next bytes go. */
  room(): Buffer;
  /** Counts the bytes that were put there. Returns whether more may follow. */
  add(count: number): boolean;
  bytes(): Buffer;
}

/** The stated size is only the first guess: a pipe has none, and a file may grow. */
function collect(file: string, kind: FileKind, found: Stats): Collected {
  const { limit } = fileKinds[kind];
  if (found.isFile() && found.size > limit) throw tooLarge(file, kind, found.size);
  let buffer = Buffer.alloc(Math.min(found.size, limit) + 1);
  let length = 0;
  return {
    room() {
      if (length === buffer.length) buffer = Buffer.concat([buffer], Math.min(2 * length + 4096, limit + 1));
      return buffer.subarray(length);
    },
    add(count) {
      length += count;
      if (length > limit) throw tooLarge(file, kind);
      return count > 0;
    },
    bytes: () => buffer.subarray(0, length),
  };
}

const nameOf = (file: Source): string => (file === 0 ? "Standard input" : file);

const causes: Readonly<Record<string, readonly [cause: string, hint: string]>> = {
  ENOENT: [": it does not exist", "Correct the path"],
  EISDIR: [": it is a folder", "Specify a file in it"],
  EACCES: [": permission denied", "Allow the user that runs Lightsout to read it"],
};

function unreadable(file: string, error: unknown): FileError {
  if (error instanceof FileError) return error;
  const { code = "unknown" } = error as NodeJS.ErrnoException;
  const [cause, hint] = causes[code] ?? ["", "Check the path, and the disk that it is on"];
  return new FileError(file, `cannot be read (${code})${cause}`, { hint, systemCode: code });
}
