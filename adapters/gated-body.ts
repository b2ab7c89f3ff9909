import { Readable } from "node:stream";

/** The body of an HTTP request that must pass a gate. */
export interface GatedBody {
  /** Give this to undici as the body, once. */
  stream(): Readable;
  /** Whether the gate was passed. Before that, nothing of the request has been sent. */
  wasSent(): boolean;
  /** Throws the gate's own error if the gate has refused. Call this first when the request fails. */
  throwIfRefused(): void;
}

/**
 * Holds a request back until `gate` allows it. undici reads a body only once the connection is open, and sends it together with the
 * headers.
 */
export function gatedBody(payload: Buffer | AsyncIterable<Buffer>, gate: (() => Promise<void>) | undefined): GatedBody {
  let sent = false;
  let refused: { readonly error: unknown } | undefined;
  async function* afterGate() {
    try {
      await gate?.();
    } catch (error) {
      refused = { error };
      throw error;
    }
    sent = true;
    yield* Buffer.isBuffer(payload) ? [payload] : payload;
  }
  return {
    stream: () => Readable.from(afterGate(), { objectMode: false }),
    wasSent: () => sent,
    throwIfRefused() {
      if (refused) throw refused.error;
    },
  };
}
