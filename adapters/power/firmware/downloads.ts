import { createHash, randomBytes } from "node:crypto";
import { pipeline } from "node:stream/promises";
import type { HttpBindings } from "@hono/node-server";
import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import { type Clock, explain, hourMs, type Kv, machineRecord, present } from "#events";
import { type CheckedImage, checkImage, imageName, streamImage } from "./image.ts";

/** Firmware images that BMCs may download. Offers are in the store, so every instance serves them, also after a restart. */
export interface Downloads {
  /** The URL of the server. */
  url(): string;
  /** Replaces the machine's earlier offer. */
  offer(machine: string, image: CheckedImage): Promise<Download>;
  /** `undefined` if the request is not for an image. */
  serve(request: Request, env: unknown): Promise<Response> | undefined;
}

export interface Download {
  /** Contains a secret. */
  readonly url: string;
  status(): Promise<DownloadStatus>;
  withdraw(): Promise<void>;
}

interface DownloadStatus {
  readonly sentBytes: number;
  /** Why the server could not send the image. */
  readonly failure?: string;
}

interface Offer extends DownloadStatus {
  readonly image: CheckedImage;
  /** SHA-256 of the secret in the URL. */
  readonly digest: string;
  readonly expires: number;
}

const offerMs = 2 * hourMs;
const route = /^\/firmware\/([\w-]{1,400})\/([0-9a-f]{32})\/[\w.-]+$/;

const offerRecord = machineRecord<Offer>("seen", "image.");
const digestOf = (secret: string): string => createHash("sha256").update(secret).digest("hex");
const notFound = (): Response => new Response("There is nothing here\n", { status: 404 });

export function createDownloads({ clock, kv, url }: { clock: Clock; kv: Kv; url: () => string }): Downloads {
  const find = async (machine: string, digest: string): Promise<Offer | undefined> => {
    const offer = await offerRecord.get({ kv }, machine);
    return offer?.digest === digest && clock.now() < offer.expires ? offer : undefined;
  };

  async function send(machine: string, digest: string, method: string, { outgoing }: HttpBindings): Promise<Response> {
    const offer = await find(machine, digest);
    if (!offer) return notFound();
    const headers = { "content-type": "application/octet-stream", "content-length": String(offer.image.bytes) };
    if (method === "HEAD") return new Response(null, { headers });
    // A failed write of the progress must not break the download.
    const note = async (status: Partial<DownloadStatus>): Promise<void> => {
      await offerRecord
        .change({ kv }, machine, (now) => (now?.digest === digest ? { ...now, ...status } : undefined))
        .catch(() => undefined);
    };
    try {
      // This instance may have another file at that path, of which nothing must be sent.
      const image = await checkImage(offer.image);
      const chunks = streamImage(image, (sentBytes) => note({ sentBytes }));
      await pipeline(chunks, outgoing.writeHead(200, headers));
    } catch (error) {
      await note({ failure: explain(error) });
    }
    return outgoing.headersSent ? RESPONSE_ALREADY_SENT : notFound();
  }

  return {
    url,
    async offer(machine, image) {
      const secret = randomBytes(16).toString("hex");
      const digest = digestOf(secret);
      await offerRecord.change({ kv }, machine, () => ({ image, digest, expires: clock.now() + offerMs, sentBytes: 0 }));
      return {
        url: [url().replace(/\/+$/, ""), "firmware", Buffer.from(machine).toString("base64url"), secret, imageName(image.file)].join("/"),
        async status() {
          const offer = await find(machine, digest);
          return { sentBytes: offer?.sentBytes ?? 0, ...present({ failure: offer?.failure }) };
        },
        async withdraw() {
          await offerRecord.change({ kv }, machine, (now) => (now?.digest === digest ? null : undefined));
        },
      };
    },
    serve({ method, url: asked }, env) {
      const [, name, secret] = route.exec(new URL(asked).pathname) ?? [];
      if (name === undefined || secret === undefined || !["GET", "HEAD"].includes(method)) return undefined;
      const sending = send(Buffer.from(name, "base64url").toString(), digestOf(secret), method, env as HttpBindings);
      return sending.catch(() => new Response("Try again\n", { status: 503, headers: { "retry-after": "5" } }));
    },
  };
}
