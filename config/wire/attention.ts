import { hostname } from "node:os";
import { credentialOf } from "#adapters/cluster/kubernetes/mod.ts";
import type { TalosMachines } from "#adapters/os/port.ts";
import { isOfSite } from "#adapters/snapshots/mod.ts";
import type { Snapshots } from "#adapters/snapshots/port.ts";
import {
  type Clock,
  type Command,
  dayMs,
  type EventStore,
  explain,
  hourMs,
  lightsout,
  listed,
  machinesOfWorkers,
  type Problem,
  type ProblemSource,
} from "#events";
import { expiresSoonMs, renewKubeconfig } from "../login-expiry.ts";
import { readCron } from "../schema/cron.ts";
import type { Config } from "../schema/schema.ts";

const askMs = 10_000;

/** Calls `find` at most once an hour, and returns its last result in between. */
function hourly(clock: Clock, find: () => Promise<readonly Problem[]>): () => Promise<readonly Problem[]> {
  let calledAt = Number.NEGATIVE_INFINITY;
  let found: readonly Problem[] = [];
  return async () => {
    if (clock.mono() - calledAt < hourMs) return found;
    calledAt = clock.mono();
    found = await find();
    return found;
  };
}

/** Reports when the last scheduled snapshot of etcd is missing. Lists the stored snapshots once an hour. */
export function missingSnapshots(
  { site, snapshots, timezone }: Pick<Config, "site" | "snapshots" | "timezone">,
  kept: Snapshots,
  clock: Clock,
): ProblemSource {
  const times = snapshots?.schedule === undefined ? undefined : readCron(snapshots.schedule, timezone);
  const began = clock.now();
  return hourly(clock, async () => {
    if (!times) return [];
    // A snapshot that was due less than an hour ago may still be running.
    const due = times.last(clock.now() - hourMs);
    try {
      const newest = (await kept.list(AbortSignal.timeout(askMs))).find(({ name }) => isOfSite(name, site));
      return due !== undefined && (newest?.at ?? began) < due ? [tooOld(newest?.at, due)] : [];
    } catch (error) {
      return [unreadable(error)];
    }
  });
}

const unreadable = (error: unknown): Problem => ({
  kind: "snapshots",
  severity: "normal",
  what: "Lightsout cannot check the etcd snapshots: their storage is not responding",
  why: explain(error),
  machines: [],
  commands: [lightsout("doctor"), lightsout("snapshot")],
});

const tooOld = (newest: number | undefined, due: number): Problem => ({
  kind: "snapshots",
  severity: "normal",
  what: `No etcd snapshot has been taken since ${newest === undefined ? "Lightsout started" : new Date(newest).toISOString()}`,
  why: `A snapshot was due at ${new Date(due).toISOString()}`,
  machines: [],
  commands: [lightsout("runs", undefined, "--function", "etcd-snapshot"), lightsout("snapshot")],
});

/** A login with an end, and how a person renews it. */
interface Login {
  readonly name: string;
  readonly end: number;
  readonly hands: string;
  readonly command?: Command;
}

/** Reports the logins in the talosconfig and the kubeconfig that expire within 30 days. */
export function expiringLogins(
  { cluster, talos }: Pick<Config, "cluster" | "talos">,
  machines: TalosMachines,
  clock: Clock,
): ProblemSource {
  const ofTalos = (): Login[] => {
    if (talos?.talosconfig === undefined) return [];
    const end = machines.credential().expiresAt;
    return [{ name: "talosconfig", end, hands: end > clock.now() ? renewTalosconfig : replaceTalosconfig }];
  };
  const ofCluster = (): Login[] => {
    const { context, kubeconfig: file } = cluster ?? {};
    if (file === undefined) return [];
    const credential = credentialOf({ file, ...(context !== undefined && { context }) });
    return credential.expiresAt === undefined ? [] : [{ name: "kubeconfig", end: credential.expiresAt, ...renewKubeconfig(credential) }];
  };
  const find = async (): Promise<Problem[]> =>
    [...ofTalos(), ...ofCluster()]
      .filter(({ end }) => end - clock.now() <= expiresSoonMs)
      .map((login) => expiringLogin(login, clock.now()));
  const seldom = hourly(clock, find);
  // While there is an entry, the files are read each time, so that it ends as soon as they are renewed.
  return async () => ((await seldom()).length > 0 ? find() : []);
}

const expiringLogin = ({ command, end, hands, name }: Login, now: number): Problem => ({
  kind: "certificate",
  subject: name,
  severity: end - now > 3 * dayMs ? "normal" : "urgent",
  what: `The login in the ${name} ${end > now ? "expires" : "expired"} on ${new Date(end).toISOString().slice(0, 10)}: without a new one Lightsout has no access`,
  machines: [],
  hands,
  commands: [...(command === undefined ? [] : [command]), lightsout("doctor")],
});

const renewTalosconfig = "Create a new talosconfig before this one expires: talosctl -n <control plane> config new <file> --roles os:admin";
const replaceTalosconfig =
  "Create a new talosconfig from the cluster's secrets: talosctl gen config <cluster> <endpoint> --with-secrets secrets.yaml --output-types talosconfig";

/** Reports workers that know different machines. That is normal while a new file is copied from host to host. */
export async function differentMachines(store: Pick<EventStore, "kv">): Promise<Problem[]> {
  const known = [...(await machinesOfWorkers(store)).values()].filter((machines) => machines !== undefined);
  const groups = [...Map.groupBy(known, ({ digest }) => digest).values()];
  if (groups.length < 2) return [];
  const lines = groups.map((group) => `${group[0]?.count} machines on ${listed([...new Set(group.map(({ host }) => host))])}`);
  return [
    {
      kind: "workers",
      severity: "normal",
      what: "The Lightsout instances have different inventories, so recoveries and commands can fail. Use the same configuration on every host",
      why: `Machine names, BMCs, GPUs or Talos access differ: ${lines.toSorted().join("; ")}`,
      machines: [],
      commands: [lightsout("config check")],
      afterMs: 15 * 60_000,
    },
  ];
}

/** Why the newest configuration is not in use. */
export interface RefusedConfig {
  readonly why: string;
  /** The id of its machine file, if the file was refused for missing machines. A person can accept it by this id. */
  readonly accept?: string;
}

/** Reports a changed configuration that this process cannot use. */
export const refusedConfiguration = (refused: RefusedConfig | undefined): readonly Problem[] =>
  refused === undefined
    ? []
    : [
        {
          kind: "configuration",
          subject: hostname(),
          severity: "normal",
          what: `Lightsout on ${hostname()} cannot use its changed configuration, and continues with the previous one`,
          why: refused.why,
          machines: [],
          commands: [lightsout("config check"), ...(refused.accept === undefined ? [] : [lightsout("config accept", refused.accept)])],
        },
      ];
