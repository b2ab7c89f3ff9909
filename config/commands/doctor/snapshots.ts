import { isOfSite } from "#adapters/snapshots/mod.ts";
import { systemClock } from "#events";
import type { Config } from "../../schema/schema.ts";
import { openSnapshots } from "../../wire/snapshots.ts";
import { type DoctorFinding, failure, ok } from "./check.ts";
import { notWritable } from "./netboot.ts";

/** Checks that the storage for snapshots of etcd can be listed, and that a folder is writable. Writes nothing. */
export async function checkSnapshots(config: Config, signal: AbortSignal): Promise<readonly DoctorFinding[]> {
  const { snapshots } = config;
  if (!snapshots) return [];
  const { to } = snapshots;
  const blocked = "folder" in to ? notWritable(to.folder) : undefined;
  if (blocked !== undefined)
    return [
      failure(
        "place",
        `${blocked} cannot be written by this user`,
        "Give the user that runs Lightsout write access, or change snapshots.to",
      ),
    ];
  const storage = await openSnapshots(config, systemClock);
  const kept = (await storage.list(signal)).filter(({ name }) => isOfSite(name, config.site));
  const [newest] = kept;
  const where = "folder" in to ? to.folder : `s3://${to.s3.bucket}${to.s3.prefix === undefined ? "" : `/${to.s3.prefix}`}`;
  const seen = newest === undefined ? "no snapshots yet" : `${kept.length} stored, the newest from ${new Date(newest.at).toISOString()}`;
  return [ok("place", `${where} can be listed: ${seen}`)];
}
