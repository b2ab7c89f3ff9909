import type { NodeView } from "#adapters/cluster/port.ts";
import { allMachines, isIn, type Machine, machinesNamed } from "#adapters/inventory/port.ts";
import type { DrillRow, MachineFilter, MachineList, MachineRow, OperatorApi, Queued, Trusted } from "#adapters/operator/port.ts";
import type { BmcIdentity } from "#adapters/power/port.ts";
import {
  type Claim,
  type EventStore,
  explain,
  type Guard,
  isPlaceholderUuid,
  machineToken,
  mapInSlices,
  memoize,
  personText,
  powerFailureText,
  UnsupportedError,
} from "#events";
import { readVersions, type VersionsOf } from "../drift/probes/machine-versions.ts";
import { type MachineFacts, statusOf } from "../shared/fleet/status.ts";
import { judgeIdentity, judgeNode, witnessesThatAgree } from "../shared/rules/identity.ts";
import { isCutByOutlets } from "../shared/rules/mains.ts";
import { type FleetSources, type FleetView, viewFleet } from "./fleet-view.ts";
import { gpuCountText } from "./gpus.ts";
import { drillOf, holdsOn, leftOn, trustedNow, waysWith } from "./machine-state.ts";
import { createObjections } from "./objections.ts";
import type { Objection } from "./preflight.ts";
import { createPrediction } from "./readiness/predict.ts";
import { readShownFacts } from "./shown-facts.ts";
import type { Recall, VerdictCache } from "./verdict-cache.ts";

/** What `listMachines` needs. */
export interface MachineListOptions extends FleetSources {
  /** Creates guards that read from `sources`. */
  readonly guardsOver: (sources: FleetSources) => readonly Guard[];
  /** Whether trust `auto` requires a passed drill. */
  readonly drills: boolean;
  /** The fingerprint of a BMC's certificate, if that was trusted on first use. */
  readonly pinOf: (machine: string, store: EventStore) => Promise<string | undefined>;
  readonly queued?: OperatorApi["queued"];
  /** Keeps verdicts from one list to the next. */
  readonly cache?: VerdictCache<JudgedRow>;
}

/** The state of the machines in the order of the inventory, and the objections to acting on them. Throws LO_UNKNOWN_MACHINE. */
export async function listMachines(options: MachineListOptions, wanted: MachineFilter): Promise<MachineList> {
  const { after, limit = Number.POSITIVE_INFINITY, live = false, names, pool, rack } = wanted;
  const { inventory } = options.ports;
  const among = names ? machinesNamed(inventory, names) : allMachines(inventory);
  // The last machine of the page before may have moved to another pool or rack since, so it is looked up before the filter.
  const from = after === undefined ? 0 : among.indexOf(inventory.machine(after)) + 1;
  const found = among.slice(from).filter(isIn({ pool, rack }));
  const page = found.slice(0, limit);
  const look = await viewFleet(
    options,
    page.map(({ name }) => name),
    { live },
  );
  const guards = options.guardsOver(look);
  const recall = await options.cache?.(look, guards);
  const objections = createObjections(look, guards);
  const predict = createPrediction(look);
  // Querying a BMC may pin its certificate, which the fleet picture does not show yet. So a live list reads pins from the store.
  const pinOf = (machine: string) => options.pinOf(machine, (live ? options : look).runtime.store);
  const factsOf = await readShownFacts(options, look);
  const queue = await options.queued?.();
  const claims = await look.runtime.picture.records<Claim>("claims");
  const versionsOf = await readVersions(options);
  const listing = { look, recall, objections, predict, pinOf, queue, claims, drills: options.drills, versionsOf };
  const machines = await mapInSlices(look.runtime.clock, page, (machine) => rowOf(factsOf(machine), listing));
  const now = new Date(look.runtime.clock.now()).toISOString();
  return { machines, more: limit < found.length, now, ...(look.readAt !== undefined && { readAt: look.readAt }) };
}

/** What all rows of a list share. */
interface Listing {
  readonly look: FleetView;
  readonly recall: Recall<JudgedRow> | undefined;
  readonly objections: ReturnType<typeof createObjections>;
  readonly predict: ReturnType<typeof createPrediction>;
  readonly pinOf: (machine: string) => Promise<string | undefined>;
  readonly drills: boolean;
  readonly versionsOf: VersionsOf;
  readonly claims: ReadonlyMap<string, { readonly value: Claim }>;
  readonly queue: ReadonlyMap<string, Queued> | undefined;
}

/** The part of a row that has the same inputs as the guards' verdicts, and is cached with them. */
export interface JudgedRow extends Pick<MachineRow, "bmc" | "ways"> {
  readonly objections: readonly Objection[];
  readonly seen: Seen;
  readonly seemsOff: boolean;
  readonly hasLight: boolean;
  readonly canProveOff: boolean;
  readonly trusted: Trusted;
  readonly drill: DrillRow | undefined;
  readonly pinned: string | undefined;
}

async function judgeRow({ machine, node }: MachineFacts, { drills, look, objections, pinOf }: Listing): Promise<JudgedRow> {
  const { bmc, name } = machine;
  const [trusted, { seen, can, isRead, seemsOff }, drill, against] = await Promise.all([
    trustedNow(machine, look, drills),
    askBmc(machine, node, look),
    drillOf(machine, look),
    objections(machine),
  ]);
  const ways = waysWith(machine, can, machine.mains && (await look.runtime.settings.drill(name)));
  return {
    bmc: bmc ? `${bmc.kind} ${bmc.address}` : "none",
    seen,
    seemsOff,
    hasLight: [...(can ?? bmc?.can ?? [])].includes("identify"),
    // A reading of the outlets confirms that the machine is off only after a drill has verified them.
    canProveOff: isCutByOutlets(machine) ? isRead && ways.some(({ proves }) => proves.includes("off")) : seen.canProveOff,
    // Most machines have the same power methods, so the cached rows share one copy.
    ways: sharedWays(JSON.stringify(ways)),
    trusted,
    drill,
    pinned: await pinOf(name),
    objections: against,
  };
}

const sharedWays = memoize((json): MachineRow["ways"] => JSON.parse(json), 100);

async function rowOf(facts: MachineFacts, listing: Listing): Promise<MachineRow> {
  const { claims, look, predict, queue, recall, versionsOf } = listing;
  const { entry: ledger, incident, machine, node } = facts;
  const { nodes, runtime } = look;
  const { name, node: nodeName, pool, role } = machine;
  const judge = (): Promise<JudgedRow> => judgeRow(facts, listing);
  const part = await (recall?.(facts, judge) ?? judge());
  const { drill, objections, pinned, seemsOff, seen, trusted } = part;
  // The fleet picture has no reading if the machine has no power device, or if that device is not responding. An operator's confirmation
  // that the machine is off may replace the reading.
  const isAsked = look.isLive || !facts.power || facts.power.silent || facts.asked;
  const status = statusOf(isAsked ? { ...facts, asked: seemsOff && ledger.want === "off" ? "off" : seen.powerState } : facts);
  const row: { -readonly [Key in keyof MachineRow]: MachineRow[Key] } = {
    name,
    role: machine.hypervisor ? "hypervisor" : role,
    pool,
    node: nodeName,
    status,
    ready: facts.cluster !== "none" && nodes === undefined ? "unknown (the API does not answer)" : (node?.ready ?? "no Node"),
    bmc: part.bmc,
    powerState: status.power,
    power: (!isAsked && facts.power?.raw) || seen.power,
    identity: seen.identity,
    identityDetail: seen.identityDetail,
    agree: seen.agree,
    witnesses: seen.witnesses,
    canProveOff: part.canProveOff,
    ways: part.ways,
    trust: trusted.trust,
    trustInForce: trusted.trustInForce,
    gpus: machine.gpus > 0 ? await gpuCountText(machine, node, runtime) : "",
    versions: versionsOf(facts, status),
    holds: facts.hold ? await holdsOn(machine, look, nodes ? node : "silent") : [],
    left: leftOn(facts),
    objections,
    readiness: await predict(facts, objections),
  };
  // The optional fields are assigned one by one, because spreading this many is slow.
  const hardware = look.hardware(machine);
  const queued = queue?.get(name);
  const holder = claims.get(machineToken(name))?.value;
  if (machine.rack !== undefined) row.rack = machine.rack;
  if (!part.hasLight) row.noLight = true;
  if (trusted.trustWhy !== undefined) row.trustWhy = trusted.trustWhy;
  if (drill) row.drill = drill;
  if (queued) row.queued = queued;
  if (hardware) row.hardware = hardware;
  if (ledger.want) row.want = ledger.want;
  if (ledger.want === "off" && !ledger.asleep) row.offReason = `${ledger.why ?? "no reason given"}, by ${personText(ledger.by)}`;
  if (ledger.asleep) row.asleep = true;
  if (ledger.quarantine) row.quarantine = ledger.quarantine.reason;
  if (incident && status.states.includes("lost"))
    row.incident = incident.ended ? `${incident.reason}; an operator stopped its recovery` : incident.reason;
  if (holder) row.run = holder.run;
  if (pinned) row.pinned = pinned;
  return row;
}

type Seen = Pick<MachineRow, "powerState" | "power" | "identity" | "agree" | "identityDetail" | "witnesses" | "canProveOff">;

/** Reads a BMC through the view. `isRead` is true if the BMC has reported both its power state and its capabilities. */
async function askBmc(
  machine: Machine,
  node: NodeView | undefined,
  { isStale, ports, silent }: FleetView,
): Promise<{ seen: Seen; can: Iterable<string> | undefined; isRead: boolean; seemsOff: boolean }> {
  const power = ports.power.of(machine.name);
  const [state, identity, capabilities] = await Promise.allSettled([power.state(), power.identity(), power.capabilities()]);
  const { reason: silence } = state.status === "rejected" ? state : { reason: undefined };
  const failure = silent.get(machine.name);
  const unread = failure ? powerFailureText(failure) : isStale ? "stale" : "not read yet";
  // Ignore the last known identity while the BMC cannot be read, because the mainboard may have been replaced.
  const told = identity.status === "fulfilled" && machine.bmc && !failure ? identity.value : undefined;
  const isRead = state.status === "fulfilled" && capabilities.status === "fulfilled";
  const seen: Seen = {
    powerState: state.status === "fulfilled" ? state.value.state : "unknown",
    power: state.status === "fulfilled" ? state.value.raw : silence instanceof UnsupportedError ? "no BMC" : unread,
    ...(told
      ? judged(machine, told, node)
      : judgedWithoutBmc(machine, identity.status === "rejected" ? identity.reason : failure?.why, node)),
    agree: witnessesThatAgree(machine, told, node),
    witnesses: witnessesOf(machine, told, node),
    canProveOff: isRead && capabilities.value.has("prove-off"),
  };
  return {
    seen,
    can: capabilities.status === "fulfilled" ? capabilities.value : undefined,
    isRead,
    seemsOff: state.status === "fulfilled" && state.value.seems === "off",
  };
}

type Identity = Pick<MachineRow, "identity" | "identityDetail">;

function judged(machine: Machine, bmc: BmcIdentity, node: NodeView | undefined): Identity {
  const { code, reason, says } = judgeIdentity(machine, bmc, node);
  if (bmc.configured !== undefined && says !== "refuse") return { identity: "cannot-tell", identityDetail: reason };
  const unproven = says === "ask" || code === "unproven";
  return { identity: says === "allow" ? "agrees" : unproven ? "cannot-tell" : "contradicts", identityDetail: reason };
}

function judgedWithoutBmc(machine: Machine, silence: unknown, node: NodeView | undefined): Identity {
  const { reason, says } = judgeNode(machine, node);
  if (says === "refuse") return { identity: "contradicts", identityDetail: reason };
  return {
    identity: "cannot-tell",
    identityDetail: !machine.bmc || silence instanceof UnsupportedError ? "no BMC to query" : explain(silence),
  };
}

/** The identifiers that the inventory, the BMC and the Node each report for the machine. */
function witnessesOf(machine: Machine, told: BmcIdentity | undefined, view: NodeView | undefined): MachineRow["witnesses"] {
  const inventory = identifiers(machine.uuid, machine.serial);
  const bmc = identifiers(told?.uuids.find((uuid) => !isPlaceholderUuid(uuid)) ?? told?.uuids[0], told?.serial);
  const node = identifiers(view?.systemUUID, undefined);
  return { ...(inventory && { inventory }), ...(bmc && { bmc }), ...(node && { node }) };
}

function identifiers(uuid: string | undefined, serial: string | undefined): string | undefined {
  if (!uuid) return serial && `serial ${serial}`;
  return serial ? `uuid ${uuid}, serial ${serial}` : `uuid ${uuid}`;
}
