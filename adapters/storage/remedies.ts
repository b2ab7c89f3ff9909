import { shellWord } from "#events";

// What ends the common troubles of Ceph and Longhorn. https://docs.ceph.com/en/latest/rados/operations/health-checks/

/** The flags that make Ceph warn. People set them for maintenance, and forget them. */
const osdFlags = /\b(no(?:out|in|up|down|backfill|rebalance|recover|scrub|deep-scrub|snaptrim|tieragent)|pause(?=rd|wr))/g;

const wait = "wait for the recovery that `ceph status` shows";

const forCeph: Readonly<Record<string, string>> = {
  RECENT_CRASH: "read `ceph crash ls-new`, then `ceph crash archive-all`",
  RECENT_MGR_MODULE_CRASH: "read `ceph crash ls-new`, then `ceph crash archive-all`",
  OSD_FLAGS: "`ceph osd unset-group <flag> <host or OSD>`; Rook sets noout itself while a Node is drained",
  OSD_DOWN: "start the OSDs that `ceph osd tree down` lists",
  OSD_HOST_DOWN: "start the OSDs that `ceph osd tree down` lists",
  OSD_NEARFULL: "free or add space (`ceph osd df`), or `ceph osd set-nearfull-ratio`",
  OSD_BACKFILLFULL: "free or add space (`ceph osd df`)",
  OSD_FULL: "free or add space (`ceph osd df`)",
  POOL_NEARFULL: "free or add space (`ceph df`)",
  OSD_SCRUB_ERRORS: "`ceph pg repair <pg>`",
  PG_DAMAGED: "`ceph pg repair <pg>`",
  OSD_TOO_MANY_REPAIRS: "check the disk, then `ceph tell osd.<id> clear_shards_repaired`",
  PG_DEGRADED: wait,
  PG_AVAILABILITY: wait,
  OBJECT_MISPLACED: wait,
  PG_NOT_SCRUBBED: "`ceph pg scrub <pg>`",
  PG_NOT_DEEP_SCRUBBED: "`ceph pg deep-scrub <pg>`",
  TOO_MANY_PGS: "`ceph osd pool set <pool> pg_autoscale_mode on`",
  POOL_TOO_MANY_PGS: "`ceph osd pool set <pool> pg_autoscale_mode on`",
  POOL_TOO_FEW_PGS: "`ceph osd pool set <pool> pg_autoscale_mode on`",
  POOL_APP_NOT_ENABLED: "`ceph osd pool application enable <pool> <rbd, cephfs or rgw>`",
  POOL_NO_REDUNDANCY: "`ceph osd pool set <pool> size 3`, or `ceph config set global mon_warn_on_pool_no_redundancy false`",
  MON_DOWN: "start the monitors that are missing from the quorum in `ceph mon stat`",
  MON_CLOCK_SKEW: "set the clocks that `ceph time-sync-status` names (`talosctl get timestatus`)",
  MON_DISK_LOW: "free space under /var on the monitor's machine",
  MON_DISK_BIG: "`ceph tell mon.<id> compact`",
  AUTH_INSECURE_GLOBAL_ID_RECLAIM_ALLOWED: "`ceph config set mon auth_allow_insecure_global_id_reclaim false`",
  BLUEFS_SPILLOVER: "`ceph tell osd.<id> compact`",
  BLUESTORE_SLOW_OP_ALERT: "check the disk, then `ceph health mute BLUESTORE_SLOW_OP_ALERT 1d`",
  OSD_UPGRADE_FINISHED: "`ceph osd require-osd-release <release>`",
  TELEMETRY_CHANGED: "`ceph telemetry on --license sharing-1-0`, or `ceph telemetry off`",
};

/** What clears these health checks, each with its message, in the toolbox of Rook. */
export function cephRemedy(checks: readonly (readonly [code: string, message: string])[], namespace: string): string {
  const remedies = checks.flatMap(([code, message]) => {
    const flags = code === "OSDMAP_FLAGS" ? [...new Set(message.match(osdFlags))] : [];
    if (flags.length > 0) return flags.map((flag) => `\`ceph osd unset ${flag}\``);
    return Object.hasOwn(forCeph, code) ? (forCeph[code] ?? []) : [];
  });
  const details = `\`kubectl -n ${shellWord(namespace)} exec deploy/rook-ceph-tools -- ceph health detail\``;
  return remedies.length > 0 ? `To clear that: ${[...new Set(remedies)].join("; ")}. Details: ${details}` : `Details: ${details}`;
}

/** A volume of Longhorn that is not healthy. */
export interface VolumeTrouble {
  readonly name: string;
  readonly namespace: string;
  readonly robustness: unknown;
  /** A replica finds no Node, so no rebuild will come. */
  readonly isUnscheduled: boolean;
}

/** What makes a volume of Longhorn healthy again. https://longhorn.io/docs/latest/high-availability/ */
export function longhornRemedy({ isUnscheduled, name, namespace, robustness }: VolumeTrouble): string {
  const kubectl = `kubectl -n ${shellWord(namespace)}`;
  const replicas = `\`${kubectl} get replicas.longhorn.io -l longhornvolume=${name}\``;
  if (robustness === "faulted")
    return `salvage it from one of ${replicas} in Longhorn's UI, or if nothing needs it: \`${kubectl} delete volumes.longhorn.io ${name}\``;
  if (isUnscheduled) {
    const patch = `${kubectl} patch volumes.longhorn.io ${name} --type merge -p '{"spec":{"numberOfReplicas":<n>}}'`;
    return `no Node has room for a replica: add one or free space, or lower the number with \`${patch}\``;
  }
  if (robustness === "degraded") return `wait until it is rebuilt, which ${replicas} shows`;
  return `\`${kubectl} describe volumes.longhorn.io ${name}\` shows what it waits for`;
}
