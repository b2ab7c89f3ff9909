/** A stream was longer than allowed. The message contains both sizes. */
export class TooLongError extends Error {}

/** Passes a stream through. Throws a `TooLongError` and closes the stream as soon as more than `most` bytes have arrived. */
export async function* limitBytes(most: number, stream: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  let size = 0;
  for await (const part of stream) {
    size += part.byteLength;
    if (size > most) throw new TooLongError(`it sends ${size} bytes or more, but at most ${most} are allowed`);
    yield part;
  }
}

/** Reads a whole stream. Rejects like `limitBytes`. */
export async function readAll(most: number, stream: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for await (const part of limitBytes(most, stream)) parts.push(part);
  return Buffer.concat(parts);
}
