import type { Readable } from "node:stream";

const newline = 0x0a;

/** Calls `onLine` for each line of a stream. A line that grows beyond `maxBytes` is passed on in pieces, which are not `isWhole`. */
export function readLines(stream: Readable, maxBytes: number, onLine: (line: string, isWhole: boolean) => void): void {
  let pieces: Buffer[] = [];
  let bytes = 0;
  let isWhole = true;
  const flush = (isEnd = true): void => {
    const line = Buffer.concat(pieces).toString();
    pieces = [];
    bytes = 0;
    onLine(line, isWhole && isEnd);
    isWhole = isEnd;
  };
  stream.on("data", (chunk: Buffer) => {
    let start = 0;
    for (let end = chunk.indexOf(newline); end >= 0; end = chunk.indexOf(newline, start)) {
      pieces.push(chunk.subarray(start, end));
      start = end + 1;
      flush();
    }
    if (start === chunk.length) return;
    pieces.push(chunk.subarray(start));
    bytes += chunk.length - start;
    if (bytes > maxBytes) flush(false);
  });
  stream.on("end", () => bytes > 0 && flush());
  // The end of the other process is noticed by its exit.
  stream.on("error", () => undefined);
}

/** The longest message between the server and a child: twice the largest event. */
export const maxMessageBytes = 128 * 2 ** 20;
