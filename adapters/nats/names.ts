import type { Bucket, Stream, Subject } from "#events";
import { encodeToken, LightsoutError } from "#events";

const TOKENS = { events: "evt", journal: "jrn", dead: "dead", runs: "runs" } as const satisfies Record<Stream, string>;

/** Throws if the name of a site cannot be used in subjects and in names of streams. */
export function checkSite(site: string): void {
  if (/^[A-Za-z0-9_-]+$/.test(site)) return;
  throw new LightsoutError("LO_STORE_SITE", `${JSON.stringify(site)} cannot be used as a site's name on NATS`, {
    hint: "Use letters, digits, - and _",
  });
}

export const streamName = (site: string, stream: Stream): string => `LIGHTSOUT_${site}_${stream.toUpperCase()}`;

/** The bucket `about` is the store's own: it has the format. */
export const bucketName = (site: string, bucket: Bucket | "about"): string => `lightsout_${site}_${bucket}`;

/** Converts a subject or filter of a stream to the one that NATS uses. */
export const natsSubject = (site: string, stream: Stream, subject: Subject): string => `lightsout.${site}.${TOKENS[stream]}.${subject}`;

/** The inverse of `natsSubject`. */
export const plainSubject = (site: string, stream: Stream, subject: string): Subject => subject.slice(natsSubject(site, stream, "").length);

/** The subject to which other programs publish events, and the prefix of those below it. */
export const ingressSubject = (site: string): string => `lightsout.${site}.in`;

/** A server closes the connection if a subject is too long. */
const MAX_KEY_LENGTH = 768;

/** The subject of an event on the public feed. */
export const feedSubject = (site: string, type: string, key: string): string =>
  `lightsout.${site}.out.${encodeToken(type)}.${encodeToken(key).slice(0, MAX_KEY_LENGTH)}`;
