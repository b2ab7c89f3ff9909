import type { NodeView } from "#adapters/cluster/port.ts";
import { copyIdOf, type FollowedMachines, type FollowedSystem } from "#adapters/machineconfig/port.ts";
import {
  defineTimers,
  encodeToken,
  explain,
  isAtLeast,
  type LedgerEntry,
  LightsoutError,
  type Problem,
  type RuntimeContext,
  type SiteController,
  talosVersionIn,
} from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { readRunning } from "../../probes/running-config.ts";
import { copiesAfter, isTrial, type Sighting } from "../../rules/follow/copies.ts";
import { type Obstacle, patienceMs, staleCopies } from "./problems.ts";

type Following = Pick<Ports, "cluster" | "configs" | "inventory" | "talos">;

/** How long a machine must be healthy with a configuration before it is saved. A bad change is often the reason for a rebuild. */
const settleMs = 10 * 60_000;
const atOnce = 16;

/**
 * For each machine, since when it has been healthy with its current configuration, or since when that configuration could not be saved. The
 * times are on the monotonic clock.
 */
const followTimers = defineTimers(() => ({
  healthySince: new Map<string, Sighting & { readonly at: number }>(),
  blocked: new Map<string, Obstacle & { readonly since: number }>(),
}));

/**
 * Saves the versions and the configuration of the machines with `talos.follow`. Every Lightsout instance keeps its own copies, because any
 * instance may run a rebuild, and the cluster's keys must stay out of the store. Returns `undefined` if no machine has `talos.follow`.
 */
export function followController(runtime: RuntimeContext, ports: Following): SiteController | undefined {
  const { claims, clock, picture } = runtime;
  const { followed } = ports.configs;
  const machines = ports.inventory.machines().flatMap(({ name }) => (followed?.has(name) ? name : []));
  if (!followed || machines.length === 0) return undefined;
  const { blocked, healthySince } = followTimers(runtime);
  for (const machine of blocked.keys()) if (!followed.has(machine)) blocked.delete(machine);
  let hasLooked = false;

  /**
   * Saves a machine's configuration once the machine has been healthy with it for `settleMs`. Returns the reason if the configuration of a
   * running machine was not saved. A failed write fails the controller's round.
   */
  const follow = async (machine: string, node: NodeView | undefined, signal: AbortSignal): Promise<Obstacle | undefined> => {
    const before = healthySince.get(machine);
    healthySince.delete(machine);
    const inspected = await inspect(machine, node, { ...ports, followed }, signal);
    if (!inspected || "is" in inspected) return inspected;
    // Save nothing during a rebuild, which must install the copy that was approved.
    if ((await claims.holder(machine))?.function === "rebuild") return undefined;
    const { obstacle, sighting, system, text } = inspected;
    await followed.noteSystem(machine, system);
    if (obstacle) return { is: obstacle };
    const healthyAt = before?.id === sighting.id && before.bootId === sighting.bootId ? before.at : clock.mono();
    healthySince.set(machine, { ...sighting, at: healthyAt });
    if (clock.mono() - healthyAt < settleMs) return { is: "unsettled" };
    const copies = copiesAfter(followed.of(machine), sighting, clock.now());
    if (copies) await followed.save(machine, text, copies);
    return undefined;
  };

  return {
    name: "follow",
    task: "save the configurations of followed machines",
    runsOn: "all",
    source: "follow",
    everyMs: settleMs / 2,
    async reconcile({ each, signal }): Promise<void> {
      const ledger = await picture.records<LedgerEntry>("ledger");
      const { nodes = [] } = ports.cluster.seen() ?? {};
      const nodeOf = new Map(nodes.map((node) => [node.machine, node]));
      await each(machines, atOnce, async (machine) => {
        const isAsleep = ledger.get(encodeToken(machine))?.value.asleep;
        const obstacle = isAsleep ? undefined : await follow(machine, nodeOf.get(machine), signal);
        if (obstacle) blocked.set(machine, { ...obstacle, since: blocked.get(machine)?.since ?? clock.mono() });
        else blocked.delete(machine);
      });
      hasLooked = true;
    },
    async problems(): Promise<Problem[] | undefined> {
      // Every machine is `unsettled` for a while after a boot, so report that obstacle only if it lasts.
      const lasting = [...blocked].filter(([, { is, since }]) => is !== "unsettled" || clock.mono() - since >= patienceMs);
      return hasLooked ? staleCopies(new Map(lasting), followed, clock.now()) : undefined;
    },
  };
}

interface Inspected {
  readonly text: string;
  readonly system: FollowedSystem;
  readonly sighting: Sighting;
  readonly obstacle: "unstored" | "unhealthy" | undefined;
}

/**
 * Reads a machine's configuration and health. Returns `undefined` if the machine is not running Talos now: its configuration cannot change
 * then, so there is nothing to report.
 */
async function inspect(
  machine: string,
  node: NodeView | undefined,
  ports: Following & { readonly followed: FollowedMachines },
  signal: AbortSignal,
): Promise<Inspected | Obstacle | undefined> {
  let isRunning = node?.ready === "true" && talosVersionIn(node.osImage) !== undefined;
  try {
    const os = ports.talos.of(machine);
    const { is, seen } = await os.presence(signal);
    if (is !== "ours") return isRunning ? { is: "unread", error: `Talos on ${machine} does not accept requests (${seen})` } : undefined;
    isRunning = true;
    const [{ system, text }, stored, bootId, { ready, stage }] = await Promise.all([
      readRunning(machine, ports, signal),
      os.storedConfiguration(signal),
      os.bootId(signal),
      os.status(signal),
    ]);
    const showsStored = os.storedConfiguration !== undefined && isAtLeast(system.version, 1, 10);
    const sighting = { id: copyIdOf(text), bootId, isDiskUnchanged: showsStored && stored === undefined };
    const isUnstored = stored === undefined ? isTrial(ports.followed.of(machine), sighting) : differ(stored, text, ports);
    const isHealthy = stage === "running" && ready && (node?.ready ?? "true") === "true";
    return { text, system, sighting, obstacle: isUnstored ? "unstored" : isHealthy ? undefined : "unhealthy" };
  } catch (error) {
    if (!(error instanceof LightsoutError)) throw error;
    return isRunning ? { is: "unread", error: explain(error) } : undefined;
  }
}

const differ = (one: string, other: string, { configs }: Following): boolean =>
  one !== other && configs.fingerprint(one) !== configs.fingerprint(other);
