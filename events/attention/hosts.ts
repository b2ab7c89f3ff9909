// The VMs of a silent host have one problem and one next step, because nothing can be done about them one by one.
import { whyHostIsBusy } from "../observed/hypervisor.ts";
import { hostLabel, type SeenHost, silentHostOf } from "../observed/power.ts";
import { type Action, commandText, isCommand, lightsout } from "../problems/command.ts";
import type { Problem } from "../problems/problem.ts";
import { type Advice, withAdvice, withCommands } from "../problems/suggestion.ts";
import type { RunSummary } from "../runs/runs.ts";
import { failedRevival } from "../state/ledger.ts";
import { confirmOffCommand, type ManualFence, manualFenceOf, vmFenceText } from "../state/manual-fence.ts";
import { minuteMs } from "../util/duration.ts";
import { listed, plural } from "../util/text/words.ts";
import { adviceForHold, byHand, manualStep } from "./advice.ts";
import { hasBmcAndOutlets, isRejected } from "./devices.ts";
import { adviceForQuestion, isRestarting, openRevivalOf, runsOf } from "./machine-runs.ts";
import { isDown, isOff, type SiteRecords, severityOfDown } from "./site.ts";

interface DownHost {
  readonly host: SeenHost;
  /** Its VMs that should serve. The one that needs an operator most is first. */
  readonly guests: readonly [string, ...string[]];
}

/** More silent hosts than this share a cause, so their VMs are listed like any machines with a silent BMC. */
const maxHosts = 3;
/** Nobody may be told to start the host while the fence of any VM is open. */
const stages: readonly (ManualFence["stage"] | undefined)[] = ["unplug", "confirmed", "plug-in", "check", undefined];

const fenceOf = (vm: string, { incidents }: SiteRecords): ManualFence | undefined => manualFenceOf(incidents.get(vm));

function findDownHosts(site: SiteRecords): ReadonlyMap<string, DownHost> {
  const silent = site.offOrSilent.filter((seen) => silentHostOf(seen) && site.placeOf(seen.machine));
  const rankOf = (vm: string): number => stages.indexOf(fenceOf(vm, site)?.stage);
  const hosts = [...Map.groupBy(silent, ({ host }) => host?.id).values()].flatMap((vms): DownHost | [] => {
    const names = vms.map(({ machine }) => machine).filter((vm) => site.ledger.get(vm)?.want !== "off");
    const [first, ...more] = names.toSorted().sort((one, other) => rankOf(one) - rankOf(other));
    const host = vms[0]?.host;
    // If a guest serves, only the host's API is unreachable.
    const isAlive = names.some((vm) => site.isReady(vm) && !isDown(vm, site) && !site.areNodesStale);
    return host && first !== undefined && !isAlive ? { host, guests: [first, ...more] } : [];
  });
  return new Map(hosts.length > maxHosts ? [] : hosts.flatMap((down) => down.guests.map((vm) => [vm, down] as const)));
}

const found = new WeakMap<SiteRecords, ReadonlyMap<string, DownHost>>();

/** The hosts that are down, by the names of their VMs. */
export function downHosts(site: SiteRecords): ReadonlyMap<string, DownHost> {
  const hosts = found.get(site) ?? findDownHosts(site);
  found.set(site, hosts);
  return hosts;
}

const nameOf = (host: SeenHost): string => host.machine ?? hostLabel(host);

/** Whether nothing is left that could switch a declared host. Outlets can replace a silent BMC. */
const isDark = (host: string, site: SiteRecords): boolean => site.power.get(host)?.silent !== undefined && !hasBmcAndOutlets(host, site);

/** `undefined` if Lightsout cannot start the host. */
function adviceToStart({ machine }: SeenHost, site: SiteRecords): Advice | undefined {
  if (machine === undefined || isDark(machine, site)) return undefined;
  const [run] = runsOf(machine, site);
  if (run?.status === "asking") return adviceForQuestion(run);
  if (run) return { commands: [lightsout("show", run.run)] };
  return adviceForHold(machine, site) ?? (isOff(machine, site) ? { commands: [lightsout("power on", machine)] } : undefined);
}

/** The request to restart or start the host, if that is all that an operator needs to see. A host that is off may not start again. */
function requestFor({ guests, host: { machine } }: DownHost, site: SiteRecords): RunSummary | undefined {
  const stage = fenceOf(guests[0], site)?.stage;
  if (machine === undefined || isDark(machine, site) || stage === "confirmed" || (stage === "unplug" && isOff(machine, site)))
    return undefined;
  return runsOf(machine, site).find(({ status }) => status === "asking");
}

/** The wait for the fences of its guests is a normal part of a host's restart. */
const isRestartingHost = (run: RunSummary): boolean => isRestarting(run) || (run.status === "waiting" && run.guard === "fenced-guests");

/** The command that restarts a host at its outlets, if its BMC is silent. */
function revivalOf({ machine }: SeenHost, site: SiteRecords): Action[] {
  if (machine === undefined || !hasBmcAndOutlets(machine, site) || openRevivalOf(machine, site)) return [];
  const power = site.power.get(machine);
  return power?.silent && !isRejected(power.silent) && !failedRevival(site.ledger.get(machine), power)
    ? [lightsout("revive", machine)]
    : [];
}

/** A host that boots or flashes looks dead, and so may one that somebody is working on. */
function adviceToLeaveAlone({ machine }: SeenHost, stage: ManualFence["stage"], site: SiteRecords): Advice | undefined {
  if (machine === undefined) return undefined;
  const busy = whyHostIsBusy(site.ledger.get(machine)?.life, { at: site.now });
  if (busy !== undefined) return byHand(`Wait for ${machine}, and leave its power on: ${busy}`, machine);
  return stage === "plug-in" ? undefined : adviceForHold(machine, site);
}

function adviceFor({ guests, host }: DownHost, site: SiteRecords, restartCommand?: string): Advice {
  const [vm] = guests;
  const { stage = "check" } = fenceOf(vm, site) ?? {};
  const unconfirmed = guests.filter((guest) => fenceOf(guest, site)?.stage === "unplug");
  const hands = vmFenceText(stage === "unplug" ? listed(unconfirmed) : vm, nameOf(host), stage, restartCommand);
  const start = adviceToStart(host, site);
  if (stage === "confirmed") return manualStep("leave-off", hands, vm);
  // Nobody is sent to unplug a host that Lightsout is restarting.
  const isRestarted = host.machine !== undefined && runsOf(host.machine, site).some(isRestartingHost);
  if (start && (isRestarted || requestFor({ guests, host }, site))) return start;
  // A restart is offered during a boot only when that boot is stuck.
  const leaveAlone = restartCommand === undefined && adviceToLeaveAlone(host, stage, site);
  if (leaveAlone) return leaveAlone;
  if (stage === "unplug")
    return withCommands(
      manualStep("unplug", hands, vm, ...unconfirmed.map(confirmOffCommand)),
      ...(start?.commands ?? revivalOf(host, site)),
    );
  return start ?? manualStep(stage === "plug-in" ? "plug-in" : "check-machine", hands, vm, ...revivalOf(host, site));
}

/** Whether an operator has fenced the VM, and it has not started with its host. */
export function isLeftStopped(vm: string, site: SiteRecords): boolean {
  const { host, silent, state } = site.power.get(vm) ?? {};
  return host !== undefined && !silent && state === "off" && fenceOf(vm, site)?.stage === "plug-in";
}

/** What to do about a VM whose host is down, or has been. */
export function adviceForGuest(vm: string, site: SiteRecords): Advice | undefined {
  if (!site.power.get(vm)?.host || (site.attested.has(vm) && !fenceOf(vm, site))) return undefined;
  if (isLeftStopped(vm, site)) return { commands: [lightsout("power on", vm)] };
  const down = downHosts(site).get(vm);
  // The VM's own recovery may need approval, for its fence or for its outlets.
  return down && !runsOf(vm, site).some(({ status }) => status === "asking") ? adviceFor(down, site) : undefined;
}

/**
 * Adds to a `host-down` problem the power cycle that the host's `hypervisor` problem offers, because a phone shows only the more urgent of
 * the two. The command is part of the manual step, since the commands after that step are for a host that was unplugged instead.
 */
export function withHostRestart(problem: Problem, all: readonly Problem[], site: SiteRecords): Problem {
  const down = problem.kind === "host-down" ? downHosts(site).get(problem.machines[0] ?? "") : undefined;
  const host = down?.host.machine;
  if (!down || host === undefined || adviceToStart(down.host, site)) return problem;
  const offered = all.flatMap(({ commands, kind }) => (kind === "hypervisor" ? commands : []));
  const restart = offered.find((command) => isCommand(command, "power cycle", host));
  return restart ? withAdvice(problem, adviceFor(down, site, commandText(restart))) : problem;
}

/** One problem for each host that is down. */
export function problemsOfHosts(site: SiteRecords): Problem[] {
  return [...new Set(downHosts(site).values())].map((down) => {
    const { guests, host } = down;
    const { machine } = host;
    const { obstacle, stage } = fenceOf(guests[0], site) ?? {};
    const stuck = guests.flatMap((vm) => fenceOf(vm, site)?.pods ?? []);
    const state = machine !== undefined && isOff(machine, site) ? "is off" : "is not responding";
    const asking = requestFor(down, site);
    const reasons = [
      stuck.length > 0 && `${listed(stuck)} cannot move until Lightsout knows that ${plural(stuck.length, "its", "their")} VM is off`,
      stuck.length > 0 && obstacle !== undefined && `No pod can be freed now: ${obstacle}`,
      site.power.get(guests[0])?.silent?.why,
    ];
    const isLost = guests.some((vm) => isDown(vm, site));
    return {
      kind: "host-down",
      subject: hostLabel(host),
      severity: stage === "unplug" || asking ? "urgent" : severityOfDown(guests, site),
      machines: [...guests, ...(machine === undefined ? [] : [machine])],
      what: `The Proxmox host ${nameOf(host)} ${state}, with ${listed(guests.toSorted())} on it`,
      why: reasons.filter(Boolean).join(". "),
      ...(asking && { askedBy: asking.run }),
      ...adviceFor(down, site),
      afterMs: isLost ? 0 : minuteMs,
    };
  });
}
