import { createFolderSnapshots } from "#adapters/snapshots/mod.ts";
import type { Snapshots } from "#adapters/snapshots/port.ts";
import { type Clock, LightsoutError } from "#events";
import type { Config } from "../schema/schema.ts";

const none = (): never => {
  throw new LightsoutError("LO_NOT_CONFIGURED", "No destination for etcd snapshots is configured", {
    hint: "Set snapshots.to in lightsout.yaml to a folder or an S3 bucket",
  });
};

/** Used if no storage for snapshots is configured: every call fails. */
const noSnapshots: Snapshots = {
  store: async () => none(),
  list: async () => none(),
  read: none,
  prune: async () => none(),
};

/** Opens the configured storage for snapshots. */
export async function openSnapshots({ site, snapshots }: Config, clock: Clock): Promise<Snapshots> {
  if (!snapshots) return noSnapshots;
  const { keep, to } = snapshots;
  if ("folder" in to) return createFolderSnapshots({ folder: to.folder, keep, clock, site });
  // The SDK of S3 is large, so only a site with a bucket loads it.
  const { createS3Snapshots } = await import("#adapters/snapshots/s3.ts");
  const { secretKey, prefix, ...rest } = to.s3;
  return createS3Snapshots({ ...rest, secretKey: secretKey.reveal(), ...(prefix !== undefined && { prefix }), keep, clock, site });
}
