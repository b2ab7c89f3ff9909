import type { Cluster, NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { TalosMachines } from "#adapters/os/port.ts";
import type { Load } from "#adapters/scheduling/port.ts";
import {
  activeSettings,
  bucketCopy,
  type Claim,
  covers,
  createRuns,
  gpusRecord,
  type Incident,
  type LedgerEntry,
  latestPower,
  machineToken,
  powerReadSince,
  powerRecord,
  type RunSummary,
  type RuntimeContext,
  settingsOf,
} from "#events";
import { baselineRecord } from "../records/baseline.ts";
import { cordonRecord } from "../records/cordons.ts";
import { healthRecord } from "../records/diagnosis.ts";
import { reachRecord } from "../records/reach.ts";
import { repairRecord } from "../records/repair.ts";
import { annotationText } from "../rules/holds.ts";
import { hasForeignCordon } from "../rules/out-for-repair.ts";
import { waitsForPerson } from "./fleet.ts";
import { readPhases, type ScalingSources } from "./read-fleet.ts";
import { type MachineFacts, marksLeft } from "./status.ts";

/** What the caller has read already. */
interface Known {
  /** The Nodes by machine; `undefined` while the cluster does not answer. */
  readonly nodes: ReadonlyMap<string, NodeView> | undefined;
  readonly open?: readonly RunSummary[];
  readonly load?: Load | undefined;
}

/** Reads the fleet picture once, and returns a function that looks up the facts of a machine. It asks no device and no API. */
export async function readFacts(
  {
    ports,
    runtime,
  }: {
    readonly runtime: Pick<RuntimeContext, "clock" | "picture" | "site" | "specs">;
    readonly ports: ScalingSources["ports"] & { readonly cluster: Cluster; readonly talos: TalosMachines };
  },
  known: Known,
): Promise<(machine: Machine) => MachineFacts> {
  const { clock, picture, site, specs } = runtime;
  const store = await picture.read();
  const [ledger, incidents, claims, seen, settings, readAt, open, phaseOf] = await Promise.all([
    picture.records<LedgerEntry>("ledger"),
    picture.records<Incident>("incidents"),
    picture.records<Claim>("claims"),
    bucketCopy(picture, "seen"),
    picture.records<unknown>("settings"),
    powerReadSince(store),
    known.open ?? createRuns(store).open(),
    readPhases({ runtime, ports }),
  ]);
  const { load = ports.scheduling.seen(), nodes } = known;
  const now = clock.now();
  const cluster = ports.cluster.absent ? "none" : nodes ? "answers" : "silent";
  const { attested, freeze, holds } = activeSettings(settings, now, clock);
  const own = new Map(holds.filter(({ scope }) => scope === "machine").map((hold) => [hold.name, hold]));
  const shared = holds.filter(({ scope }) => scope !== "machine");
  const holdOf = (machine: Machine, node: NodeView | undefined): MachineFacts["hold"] => {
    const stored = own.get(machine.name) ?? shared.find((hold) => covers(hold, machine));
    const reason = stored ? undefined : annotationText(node ? node.hold : settingsOf(machine, settings).nodeHold, now);
    return reason === undefined ? stored : { by: "its Node", reason };
  };
  const restraintOn = (machine: Machine): MachineFacts["restraint"] =>
    freeze ? "frozen" : (settingsOf(machine, settings).trust ?? machine.trust) === "observe" ? "observed" : undefined;
  const acting = new Set(specs.flatMap(({ acts, id }) => (acts.length > 0 ? id : [])));
  const runsOf = Map.groupBy(open, ({ key }) => key);

  return (machine) => {
    const { name } = machine;
    const token = machineToken(name);
    const node = nodes?.get(name);
    const runs = runsOf.get(name);
    const incident = incidents.get(token)?.value;
    const entry = ledger.get(token)?.value ?? { machine: name };
    const power = latestPower(powerRecord.in(seen, name), { readAt, entry, runs, node });
    const health = healthRecord.in(seen, name);
    const isAttested = attested.has(name) && (!power || power.silent || power.unproven) && node?.ready !== "true";
    return {
      now,
      machine,
      entry,
      power,
      asked: isAttested ? "off" : undefined,
      // The stored reading of a silent BMC says off once the machine is attested.
      isAttested: Boolean(isAttested) || (attested.has(name) && power?.state === "off"),
      cluster: machine.hypervisor ? "none" : cluster,
      node,
      load: load?.nodes.get(machine.node),
      incident: incident?.state === "open" ? incident : undefined,
      hold: holdOf(machine, node),
      foreignCordon: node && hasForeignCordon(node, site) ? (cordonRecord.in(seen, name) ?? {}) : undefined,
      run: runs?.find(waitsForPerson) ?? runs?.find((run) => acting.has(run.function)),
      phase: phaseOf(machine),
      left: marksLeft(node, entry, claims.get(token)?.value, site),
      gpus: machine.gpus > 0 ? gpusRecord.in(seen, name) : undefined,
      baseline: baselineRecord.in(seen, name),
      repairs: repairRecord.in(seen, name),
      hasTalos: !ports.talos.absent && !machine.hypervisor,
      health,
      outOfReach: ports.talos.absent ? undefined : reachRecord.in(seen, name),
      restraint: health?.trouble && restraintOn(machine),
    };
  };
}
