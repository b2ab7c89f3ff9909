// A VM whose host is off cannot be read, but may count as off. It may also have migrated, or be started elsewhere, so the stored host only
// says which power to read. The proof is a list of the cluster that is read after that power.
import { hypervisorOf, hypervisorsIn, type Machine } from "#adapters/inventory/port.ts";
import { type Activity, noMains, type PowerStatus, type Powers } from "#adapters/power/port.ts";
import {
  type BaseContext,
  cached,
  createRuns,
  type EventStore,
  ifAnswered,
  isDistrusted,
  isMissedReading,
  lastAct,
  memoize,
  type PowerSeen,
  powerRecord,
  readJournal,
  type VmHost,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { lastRenewal } from "../../shared/fleet/leases.ts";
import { unprovenNow, whatAnswersOn } from "../../shared/probes/mains.ts";
import { judgeIdentity } from "../../shared/rules/identity.ts";
import { afterCut, fieldsOf } from "../../shared/rules/journals.ts";
import type { Renewal } from "../../shared/rules/storms.ts";

type Sources = Pick<Ports, "cluster" | "drills" | "inventory" | "mains" | "os" | "power">;

/** A probe of a silent machine takes seconds, so its result is reused. The taint probes the VM again. */
const silenceMs = 15_000;
const clockSkewMs = 30_000;

/** Whether the device was this machine's when it last answered. */
const wasIdentified = (machine: Machine, seen: PowerSeen | undefined): boolean =>
  seen?.bmc !== undefined && judgeIdentity(machine, seen.bmc.identity, undefined).says !== "refuse";

/** A renewal that this instance has seen is dated by its own clock. Otherwise the kubelet's timestamp is used, if it is one. */
function renewalTime(renewal: Renewal | undefined, timestamp = ""): number {
  if (renewal?.wasSeen) return renewal.at;
  return /^\d{4}-/.test(timestamp) ? Date.parse(timestamp) : Number.NaN;
}

/** Whether the VM has renewed its lease while its host read Off. That reading is false then, or is about another machine. */
const hasOutlived = (renewedAt: number, host: PowerSeen | undefined): boolean =>
  host?.state === "off" && renewedAt - Date.parse(host.since ?? "") > clockSkewMs;

/** Whether Lightsout has turned the host's outlets off without measuring a load. The host may then be running on another socket. */
async function wasCutWithoutLoad(host: string, store: EventStore): Promise<boolean> {
  for await (const { subject } of createRuns(store).newest(host)) {
    const { entries } = await readJournal(store, subject);
    const act = lastAct(entries, (verb) => verb === "mains-off" || verb === "mains-on");
    if (!act) continue;
    const later = entries.slice(entries.indexOf(act));
    const hadLoad = later.some((entry) => entry.is === "done" && entry.step.endsWith(afterCut) && fieldsOf(entry.result).hadLoad);
    return act.verb === "mains-off" && !hadLoad;
  }
  return false;
}

/** Outlets cannot tell which machine they feed, so they prove Off only after a drill. */
async function isProvenOff(
  host: Machine,
  seen: PowerSeen | undefined,
  ports: Sources,
  store: EventStore,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const { raw, state } = await ports.power.of(host.name).state(signal);
  if (state !== "off") return false;
  if (raw === noMains) return (await unprovenNow(host.name, ports, signal)) === undefined && !(await wasCutWithoutLoad(host.name, store));
  return wasIdentified(host, seen) && !isDistrusted(seen, true);
}

/** Wraps `ports.power`, which must not know attestations: an operator who confirms that a host is off does not know where its VMs are. */
export function withInheritedOff(ports: Sources, runtime: BaseContext): Powers {
  const { clock, store } = runtime;
  const { cluster, inventory, power } = ports;
  if (hypervisorsIn(inventory).length === 0) return power;
  const lifeOf = memoize((machine: string) => cached(clock, () => whatAnswersOn(machine, ports), silenceMs));

  const inherit = async (vm: string, signal: AbortSignal | undefined): Promise<PowerStatus | undefined> => {
    const hostOf = ({ name }: VmHost): Machine | undefined => hypervisorOf(inventory, inventory.machine(vm), name);
    const seen = await powerRecord.get(store, vm);
    const host = seen?.host && hostOf(seen.host);
    if (!host || !wasIdentified(inventory.machine(vm), seen)) return undefined;
    const hostSeen = await powerRecord.get(store, host.name);
    // A dark BMC would delay every reading of every guest by its timeout.
    if (hostSeen?.silent && !host.mains) return undefined;
    const [life, node] = await Promise.all([Promise.all([lifeOf(vm)(), lifeOf(host.name)()]), cluster.node(vm, signal)]);
    const renewedAt = renewalTime(lastRenewal(runtime, vm), node?.leaseRenewed);
    if (life.some((service) => service !== undefined) || hasOutlived(renewedAt, hostSeen)) return undefined;
    if (!(await isProvenOff(host, hostSeen, ports, store, signal))) return undefined;

    const now = await power.of(vm).placement?.(signal);
    const isStillThere = now?.isQuorate === true && now.hostState === "offline" && hostOf(now.host)?.name === host.name;
    if (!isStillThere || now.lock !== undefined || now.ha !== undefined) return undefined;
    return { state: "off", inheritedFrom: host.name, raw: `off with its host ${host.name}` };
  };

  const inheritOrThrow = async (vm: string, error: unknown, signal: AbortSignal | undefined): Promise<PowerStatus> => {
    const status = isMissedReading(error) && !signal?.aborted ? await ifAnswered(() => inherit(vm, signal)) : undefined;
    if (!status) throw error;
    return status;
  };

  return {
    of(machine, why) {
      const own = power.of(machine, why);
      if (!own.placement) return own;
      const activityOf = ({ raw }: PowerStatus): Activity => ({ firmwareUpdate: false, booting: false, raw });
      return {
        ...own,
        state: (signal) => own.state(signal).catch((error: unknown) => inheritOrThrow(machine, error, signal)),
        activity: (signal) => own.activity(signal).catch((error: unknown) => inheritOrThrow(machine, error, signal).then(activityOf)),
      };
    },
  };
}
