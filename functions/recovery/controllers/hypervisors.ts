import { hypervisorsIn, type Machine } from "#adapters/inventory/port.ts";
import {
  backoffMs,
  bucketCopy,
  defineTimers,
  elapsedBetween,
  type HypervisorSeen,
  hypervisorLost,
  hypervisorRecord,
  isEndedByPerson,
  lightsout,
  milliseconds,
  outcomeOfRun,
  type Problem,
  powerRecord,
  type Runs,
  type RuntimeContext,
  runIdOf,
  type SiteController,
  stableId,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { lastPowerOn } from "../../shared/fleet/last-power-on.ts";
import { trustNow } from "../../shared/fleet/restrictions.ts";
import { hostAnswers, readGuests, whyOwnHost } from "../../shared/probes/guests.ts";
import { bootTimeout } from "../../shared/probes/lost.ts";
import { graceMsOf, type LossWatch, watchesOf, watchOf } from "../../shared/probes/watcher.ts";
import { recoversHypervisor } from "../../shared/rules/hypervisor.ts";
import { cannotBeCut } from "../../shared/rules/ways.ts";
import { readHostLoss } from "../probes/host-loss.ts";

const everyMs = 20_000;
/** The pause after a request that ended without an action and without an operator's decision. It doubles each time. */
const retryMs = 5 * 60_000;
/** After Proxmox answers for a host's VMs again, the next verdict on the host takes at most this long. */
const verdictMs = 2 * 60_000;
/** Memory training can make one POST much longer than the host's usual boot. */
const longPostMs = 15 * 60_000;

/** Why no recovery is requested. With `host-down`, the problem of that kind already says what to do. */
type Obstacle = Pick<Problem, "why" | "hands" | "commands"> | "host-down";

/** The watches of silent hosts outlast a reload, which therefore does not restart their grace periods. */
const silencesOf = defineTimers(() => new Map<string, LossWatch>());

const adviceToCycle = (host: string): Pick<Problem, "hands" | "commands"> => ({
  hands: `Check the console of ${host}`,
  commands: [lightsout("why", host), lightsout("power cycle", host, "--hard")],
});

/** Starts `hypervisor-lost` for a declared hypervisor that has been silent with all its guests for its grace period, or reports why not. */
export function hypervisorsController(runtime: RuntimeContext, runs: Runs, ports: Ports): SiteController | undefined {
  const { bus, clock, picture, site, specs, store } = runtime;
  const hosts = hypervisorsIn(ports.inventory);
  const spec = specs.find((one) => recoversHypervisor({ function: one }));
  if (hosts.length === 0 || !spec) return undefined;
  const source = `lightsout/${site}/hypervisors`;
  const silences = silencesOf(runtime);
  /** The last verdict on each host. After a start, the stored problems stay until every host has one. */
  const obstacles = new Map<string, Obstacle | undefined>();

  /** Requests the recovery, unless an earlier run rules that out. */
  const request = async ({ name }: Machine, seen: HypervisorSeen): Promise<Obstacle | undefined> => {
    const { requests = 0, silentSince = 0 } = seen;
    const started = await lastPowerOn(name, silentSince, runs, store);
    if (started) return { why: `Run ${started.run} has already powered it on`, ...adviceToCycle(name) };
    // The id is stable, so a crash before the record is written does not start a second run.
    const idOf = (count: number): string => stableId(hypervisorLost.type, name, silentSince, count);
    if (requests > 0) {
      const last = await runs.get(runIdOf(site, spec.id, source, idOf(requests - 1)), name);
      const end = last && outcomeOfRun(last);
      if (!end) return undefined;
      const isRecent = clock.now() - Date.parse(last.updatedAt) < backoffMs(retryMs, requests - 1);
      if (isEndedByPerson(end) || isRecent) return { why: `Its recovery ended: ${last.reason}`, ...adviceToCycle(name) };
    }
    await bus.publish(hypervisorLost, { machine: name }, { id: idOf(requests), source });
    await hypervisorRecord.change(store, name, () => ({ ...seen, requests: requests + 1 }));
    return undefined;
  };

  /** A host has no incident whose end would outdate its readings. */
  const endSilence = async (name: string): Promise<void> => {
    silences.delete(name);
    watchesOf(ports).delete(name);
    obstacles.set(name, undefined);
    if (await ports.history.life(name)) await runtime.ledger.change(name, ({ life: _, ...entry }) => entry);
  };

  const follow = async (host: Machine, signal: AbortSignal): Promise<void> => {
    const { alive, name } = host;
    const stored = await hypervisorRecord.inPicture(picture, name);
    const hasAnswered = stored !== undefined && stored.alive === alive;
    if (await hostAnswers(name, ports, signal)) {
      await endSilence(name);
      if (!hasAnswered || stored.silentSince !== undefined) await hypervisorRecord.change(store, name, () => ({ alive }));
      return;
    }
    const seen = { silentSince: clock.now(), ...stored, alive };
    if (hasAnswered && stored.silentSince === undefined) await hypervisorRecord.change(store, name, () => seen);
    const earlier = silences.get(name);
    if (earlier && !watchesOf(ports).has(name)) watchesOf(ports).set(name, earlier);
    const watch = watchOf(name, ports);
    silences.set(name, watch);
    const { is } = await readHostLoss(name, { mayBeOlder: true, signal }, ports);
    if ((await runtime.claims.holder(name)) || (await ports.restrictions.whyLeftAlone(name)) !== undefined) {
      obstacles.set(name, undefined);
      return;
    }
    if (clock.mono() - watch.seen.since < (await graceMsOf(name, ports))) return;
    if (is === "wait" || is === "alive") obstacles.set(name, await findStuckFirmware(name, ports));
    else obstacles.set(name, (await findObstacle(host, hasAnswered, { ports, runtime }, signal)) ?? (await request(host, seen)));
    const hasObstacle = obstacles.get(name) !== undefined;
    if (hasAnswered && hasObstacle !== (stored.hasObstacle ?? false))
      await hypervisorRecord.change(store, name, (now) => now && { ...now, hasObstacle });
  };

  return {
    name: "hypervisors",
    source: "hypervisors",
    task: "recover hypervisors",
    runsOn: "leader",
    everyMs,
    reconcile: ({ each, signal }) => each(hosts, 16, (host) => follow(host, signal)),
    async problems() {
      if (obstacles.size < hosts.length) return undefined;
      if (!obstacles.values().some(Boolean)) return [];
      const returned = await readReturnedHosts(runtime);
      return hosts.flatMap(({ alive, name }): Problem | [] => {
        const obstacle = returned.has(name) ? undefined : obstacles.get(name);
        const what = `The hypervisor ${name} does not respond at ${alive}, and Lightsout will not restart it`;
        return typeof obstacle === "object"
          ? { kind: "hypervisor", subject: name, severity: "normal", machines: [name], what, ...obstacle }
          : [];
      });
    },
  };
}

/** The hosts that have just started to answer for their VMs again, so that the last verdict on them is outdated. */
async function readReturnedHosts({ clock, picture }: RuntimeContext): Promise<ReadonlySet<string>> {
  const returned = new Set<string>();
  for (const { host, hostOutage, silent } of powerRecord.allIn(await bucketCopy(picture, "seen"))) {
    if (silent || host?.machine === undefined || hostOutage?.id !== host.id) continue;
    if (Math.abs(clock.now() - Date.parse(hostOutage.endedAt)) < verdictMs) returned.add(host.machine);
  }
  return returned;
}

/** No recovery interrupts a POST or a flash, so an operator is notified if either does not end. */
async function findStuckFirmware(host: string, ports: Ports): Promise<Obstacle | undefined> {
  const { aliveSince, mark } = (await ports.history.life(host)) ?? {};
  if (!aliveSince || !mark?.activity) return undefined;
  const limitMs = Math.max(longPostMs, milliseconds(bootTimeout(host, ports)));
  if (elapsedBetween(aliveSince, ports.history.moment()) < limitMs) return undefined;
  const why = `Its BMC still reports that ${mark.activity.why}`;
  if (mark.activity.code !== "firmware") return { why, ...adviceToCycle(host) };
  return { why, hands: `Check the progress of the update in the BMC of ${host}`, commands: [lightsout("why", host)] };
}

/** Why the silence of a hypervisor cannot lead to a recovery. */
async function findObstacle(
  host: Machine,
  hasAnswered: boolean,
  { ports, runtime }: { readonly ports: Ports; readonly runtime: RuntimeContext },
  signal: AbortSignal,
): Promise<Obstacle | undefined> {
  const { name } = host;
  const commands = [lightsout("doctor", name)];
  const checkRoute = `Check the service pveproxy on ${name}, the route to it, and its keys address and alive`;
  if (!hasAnswered) return { why: "It has never passed this liveness check", hands: checkRoute, commands };
  const { isHostAlive, living, machines } = await readGuests(name, ports, signal);
  if (isHostAlive || living.length > 0) return { why: "Its guests or its cluster show that it still runs", hands: checkRoute, commands };
  const hands = `Check the power supply and the network of ${name}, and restart it manually`;
  const own = whyOwnHost(host, machines);
  if (own !== undefined) return { why: `It is never switched off, because ${own}`, hands, commands };
  if (cannotBeCut(host)) return { why: "Lightsout can only wake it", hands, commands: [lightsout("power on", name)] };
  const { silent } = (await powerRecord.get(runtime.store, name)) ?? {};
  if (silent && !silent.cause && machines.length > 0) return "host-down";
  if (silent) return { why: `Its power cannot be read: ${silent.why}`, hands, commands };
  if ((await trustNow(name, runtime.settings, ports.inventory)).inForce !== "observe") return undefined;
  return { why: "It is in observe mode", commands: [lightsout("trust", name, "ask")] };
}
