import { JetStreamApiError } from "@nats-io/jetstream";
import { checkUsable, isObject, jsonOf, LightsoutError, type StoreState, shellWord, storeFormat } from "#events";
import type { Link } from "./link.ts";
import { CONFLICTS } from "./log.ts";
import { bucketName } from "./names.ts";
import { streamInfo } from "./streams.ts";

/** A store's record about itself, with its revision: 0 if there is none. */
export interface StoredState extends StoreState {
  readonly revision: number;
}

/** Versions that wrote no record had at most this format. */
const UNRECORDED: StoredState = { format: 2, revision: 0 };

const subjectOf = (site: string): string => `$KV.${bucketName(site, "about")}.format`;

/** Reads the format of a site's store. Creates nothing. */
export async function readState(link: Link, site: string): Promise<StoredState> {
  const bucket = bucketName(site, "about");
  if (!(await streamInfo(link, `KV_${bucket}`))) return UNRECORDED;
  const read = () => link.jsm.streams.getMessage(`KV_${bucket}`, { last_by_subj: subjectOf(site) });
  const message = await link.request("read the format", read, { repeatable: true });
  if (!message || message.data.length === 0) return { ...UNRECORDED, revision: message?.seq ?? 0 };
  const state = jsonOf(message.string());
  if (isObject(state) && Number.isInteger(state.format))
    return { format: Number(state.format), restoring: state.restoring === true, revision: message.seq };
  const seen = JSON.stringify(message.string().slice(0, 60));
  throw new LightsoutError(
    "LO_STORE_CORRUPT",
    `${link.where}: the key format in the bucket ${bucket} is ${seen}, which is not a valid format`,
    {
      hint: `If no newer Lightsout has used this store: nats kv del ${shellWord(bucket)} format`,
    },
  );
}

/** Writes the record if it is still at `revision`, and returns the new revision. Otherwise returns `undefined`. */
export async function writeState(link: Link, site: string, state: StoreState, revision: number): Promise<number | undefined> {
  const write = () => link.js.publish(subjectOf(site), JSON.stringify(state), { expect: { lastSubjectSequence: revision } });
  try {
    return (await link.request("write the format", write, { expected: CONFLICTS, repeatable: true })).seq;
  } catch (error) {
    if (error instanceof JetStreamApiError) return undefined;
    throw error;
  }
}

/** Records this version's format. Throws like `checkUsable`, also if a newer version or a restore comes between. */
export async function adoptFormat(link: Link, site: string): Promise<void> {
  for (;;) {
    const state = await readState(link, site);
    checkUsable(link.where, state);
    if (state.format === storeFormat || (await writeState(link, site, { format: storeFormat }, state.revision)) !== undefined) return;
  }
}
