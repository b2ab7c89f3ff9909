import { DiscardPolicy } from "@nats-io/jetstream";
import { allStreams, type StoreSpace } from "#events";
import type { Link } from "./link.ts";
import { streamName } from "./names.ts";
import { streamInfo } from "./streams.ts";

/** A limit is reported when this share of it is used. */
const warnAt = 0.9;
/** With less room than this, an ordinary record may not fit. */
const recordBytes = 4096;

interface Limit {
  readonly of: string;
  readonly unit: "bytes" | "messages";
  readonly used: number;
  /** Not positive if there is no limit. */
  readonly max: number;
}

/** Compares the account and the site's streams with their limits. A client cannot read how full a server's disk is. */
export async function readSpace(link: Link, site: string): Promise<StoreSpace> {
  const [account, ...streams] = await Promise.all([
    link.request("read the account's limits", () => link.jsm.getAccountInfo(), { repeatable: true }),
    ...allStreams.map((stream) => streamInfo(link, streamName(site, stream))),
  ]);
  const limits: Limit[] = [];
  for (const tier of [account, ...Object.values(account.tiers ?? {})])
    if (tier) limits.push({ of: "the account", unit: "bytes", used: tier.storage, max: tier.limits.max_storage });
  for (const info of streams) {
    if (info?.config.discard !== DiscardPolicy.New) continue;
    const of = `stream ${info.config.name}`;
    limits.push({ of, unit: "bytes", used: info.state.bytes, max: info.config.max_bytes });
    limits.push({ of, unit: "messages", used: info.state.messages, max: info.config.max_msgs });
  }
  const low = limits.filter(({ max, used }) => max > 0 && used >= warnAt * max);
  const full = low.find(({ max, unit, used }) => max - used < (unit === "bytes" ? recordBytes : 1));
  const worst = full ?? low[0];
  if (!worst) return { is: "enough" };
  return {
    is: full ? "full" : "low",
    detail: `${link.where}: ${worst.of} uses ${Math.round((100 * worst.used) / worst.max)}% of its limit of ${worst.max} ${worst.unit}`,
    fix: `Raise the JetStream limit of ${worst.of}`,
  };
}
