import { keepsGpuPodsOff } from "#adapters/cluster/port.ts";
import type { LogEntry } from "#adapters/power/port.ts";
import {
  DeviceError,
  type EventDefinition,
  isSameJson,
  listed,
  milliseconds,
  neverNeedless,
  nodeReady,
  personText,
  RefusedError,
  type Step,
  TerminalError,
} from "#events";
import type { Ports } from "../define/define.ts";
import { isServing, nodeWithGpus } from "../probes/gpus-offered.ts";
import { bootTimeout } from "../probes/lost.ts";
import { hasNoMains } from "../probes/mains.ts";
import type { Sleep } from "../records/scaling.ts";
import { devicesStep, readySteps, turnStep } from "../rules/journals.ts";
import { isTooOld } from "../rules/upgrade/kubernetes-path.ts";
import { wakesOnly } from "../rules/ways.ts";
import { clearNextStart } from "./boot.ts";
import { evictingFailedPods } from "./failed-pods.ts";
import { approveServing } from "./kubelet-certificates.ts";
import { stayOffSince } from "./power.ts";
import { disturbancesOf, lineOf } from "./sleeper.ts";
import { type Condition, onlyIf } from "./steps.ts";
import { switchOn } from "./switch-on.ts";
import { runningNow } from "./talos.ts";
import { failIfMisconfigured, requireTalosRunning } from "./talos-health.ts";

/**
 * The state that was saved when the machine fell asleep; `null` if it is awake. Refuses a machine that is unavailable for another reason.
 */
export async function sleepOf(machine: string, ports: Ports, signal: AbortSignal): Promise<Sleep | null> {
  const { entry, learned } = await ports.capacity.of(machine);
  const hint = `To power it on: lightsout power on ${machine}`;
  if (entry.quarantine) {
    throw new RefusedError(`${machine} is quarantined: ${entry.quarantine.reason}`, {
      hint: `When it is safe: lightsout release ${machine}`,
    });
  }
  if (entry.asleep && learned.sleep) return learned.sleep;
  if (entry.want === "off")
    throw new RefusedError(`${machine} is not asleep: ${personText(entry.by)} requested that it stay off (${entry.why})`, { hint });
  if (isServing(machine, await nodeWithGpus(machine, ports, signal), ports)) return null;
  throw new RefusedError(`${machine} is neither asleep nor in service`, { hint: `lightsout why ${machine}` });
}

/** The disturbances since the machine fell asleep. Empty if the machine is on, because the wake then does not change its power. */
async function happenedTo(machine: string, isCold: boolean, ports: Ports, signal: AbortSignal): Promise<string[]> {
  const { sleep } = (await ports.capacity.of(machine)).learned;
  if (!sleep || (await ports.power.of(machine).state(signal)).state === "on") return [];
  const unexcused = (lines: readonly string[]) => [sleep.disturbed ?? [], lines].flat().filter((line) => !sleep.excused?.includes(line));
  // A BMC whose outlets are off cannot show its log. A sleep switches off the outlets only of a machine without a `bmc`.
  if (ports.inventory.machine(machine).bmc && (await hasNoMains(machine, ports, signal)))
    return unexcused(isCold ? [] : ["its outlets were switched off"]);
  // Entries are compared, not their times: the clocks of BMCs are often wrong.
  const known = sleep.off?.log && [...sleep.off.log];
  const isNew = (entry: LogEntry) => {
    if (!known) return !(Date.parse(entry.at ?? "") < sleep.at);
    const index = known.indexOf(lineOf(entry));
    if (index !== -1) known.splice(index, 1);
    return index === -1;
  };
  const isAllowed = ({ power }: LogEntry) =>
    (isCold || ports.inventory.machine(machine).foundOff === "power-on") && power?.startsWith("ac-");
  return unexcused((await disturbancesOf(machine, ports, signal)).filter((entry) => isNew(entry) && !isAllowed(entry)).map(lineOf));
}

interface Asking {
  /** An operator has approved a cold start of this machine, which covers a loss of power. */
  readonly isCold?: boolean;
  /** Records the approval request, if its name must not have the prefix of the other steps. */
  readonly questionStep?: Step;
}

/**
 * Requests approval if the sleeping machine lost power, or somebody powered it on or opened its case. Returns a check that nothing more has
 * happened, to be run immediately before the power-on.
 */
async function askIfDisturbed(
  machine: string,
  step: Step,
  ports: Ports,
  { isCold = false, questionStep = step }: Asking,
): Promise<Condition> {
  const read = (signal: AbortSignal) => happenedTo(machine, isCold, ports, signal);
  const happened = await step.read("see that nobody has touched it", read);
  if (happened.length > 0) {
    const ask = `Someone may be working on ${machine}. While it was asleep: ${happened.slice(-3).join("; ")}. Wake it?`;
    await questionStep.approve("wake it all the same", { ask, plan: { machine, happened }, within: "24h", needless: neverNeedless });
    await step.run("remember the answer", () => ports.capacity.excuse(machine, happened));
  }
  const readAt = await step.read("note when it was untouched", () => (happened.length > 0 ? 0 : ports.history.now()));
  return async (signal) => {
    // Do not repeat a recent reading: a BMC may take seconds to read its log, and pods are waiting.
    if (Math.abs(ports.history.now() - readAt) < 5000) return;
    const [more] = await read(signal);
    if (more !== undefined) throw new RefusedError(`somebody may be working on ${machine}: ${more}`, { hint: `lightsout wake ${machine}` });
  };
}

/** Waits for the machine's turn, so that the inrush currents of many machines do not add up. */
async function waitForStagger(step: Step, { capacity }: Ports, planned = false): Promise<void> {
  const inMs = await step.run("take a turn", () => capacity.takeTurn(planned ? "planned" : "ordered"), { guarded: true, planned: 0 });
  if (inMs > 0) await step.sleep(turnStep, `${Math.ceil(inMs)}ms`);
}

/** `planned`: the planner has requested the wake, not an operator. */
type Order = { readonly machine: string; readonly planned?: true | undefined };
type Start = { readonly sleep: Sleep; readonly untouched: Condition; readonly why: string; readonly by: string };

/** Wakes a sleeping machine and checks it. Its Node stays cordoned. Returns false instead if a planned wake is no longer needed. */
export async function wakeSleeper(order: Order, start: Omit<Start, "untouched"> & Asking, step: Step, ports: Ports): Promise<boolean> {
  const untouched = await askIfDisturbed(order.machine, step, ports, start);
  await waitForStagger(step, ports, order.planned);
  if (!(await restoreIfWanted(order, start.sleep, step, ports))) return false;
  return await startIfWanted(order, { ...start, untouched }, step, ports);
}

/**
 * Whether the wake is still needed after it has waited for its turn, a guard or an approval. An operator's request always is. So is a
 * restarted wake whose machine is already on, because only a machine in service can be put to sleep again.
 */
async function isStillWanted({ machine, planned }: Order, step: Step, { capacity, power }: Ports, signal: AbortSignal): Promise<boolean> {
  if (!planned) return true;
  const wake = (await capacity.of(machine)).planned;
  if (wake?.run === step.self.run && (await capacity.isNeeded(machine, wake))) return true;
  return Boolean(step.self.restarts) && (await power.of(machine).state(signal)).state === "on";
}

/** The result of a planned wake whose cause is gone. */
export const unneeded = "it is no longer needed, so it stays asleep";

/** Restores the Node of a sleeping machine. Returns false instead if the wake is no longer needed. */
async function restoreIfWanted(order: Order, sleep: Sleep, step: Step, ports: Ports): Promise<boolean> {
  const restore = async (signal: AbortSignal) => {
    if (!(await isStillWanted(order, step, ports, signal))) return false;
    await ports.scheduling.restoreNode(order.machine, sleep.node, signal);
    return true;
  };
  // Older journals of upgrades and drills have no result for this step.
  return (await step.run("restore its Node", restore, { guarded: true, attempts: 8, planned: true })) !== false;
}

/** Starts a sleeping machine. Returns false instead if the wake is no longer needed: a guard may delay the power-on for hours. */
async function startIfWanted(order: Order, start: Start, step: Step, ports: Ports): Promise<boolean> {
  const mayStart = async (signal: AbortSignal) => {
    if (!(await isStillWanted(order, step, ports, signal))) throw new RefusedError(unneeded, { code: "LO_WAKE_UNNEEDED" });
    await start.untouched(signal);
  };
  try {
    await startSleeper(order.machine, { ...start, untouched: mayStart }, step, ports);
    return true;
  } catch (error) {
    if (error instanceof RefusedError && error.code === "LO_WAKE_UNNEEDED") return false;
    throw error;
  }
}

/** Powers on a sleeping machine whose Node has been restored, checks the machine, and ends its sleep. The Node stays cordoned. */
async function startSleeper(machine: string, { by, sleep, untouched, why }: Start, step: Step, ports: Ports): Promise<void> {
  const { capacity, history } = ports;
  const { run } = step.self;
  await clearNextStart(machine, step, ports);
  await stayOffSince(machine, step, ports);
  const result = await switchOn(machine, step, ports, (act) => ({ ...onlyIf(untouched, act), within: "2m" }));
  if (result === "left-undone")
    throw new TerminalError(`${machine} could not be powered on`, { hint: "Run `lightsout doctor` to check its BMC" });
  const on = await step.read("note when it was on", () => history.now());
  await proveAwake(machine, sleep, result === "done", step, ports);
  await requireTalosRunning(machine, step, ports, "Talos has finished booting");
  await step.run("it is awake", () => {
    const tookMs = history.now() - on;
    // With Wake-on-LAN, a machine is seen on only after its boot, so there is nothing to measure. An implausible time comes from an outage
    // of the API or of Lightsout, or from a wrong clock.
    const isBoot =
      result === "done" &&
      !wakesOnly(ports.inventory.machine(machine)) &&
      tookMs > 0 &&
      tookMs <= 2 * milliseconds(bootTimeout(machine, ports));
    return capacity.wakeUp(machine, { run, why, by, bootMs: isBoot ? tookMs : undefined });
  });
}

/** Checks a sleeping machine that has come up after its wake timed out, and ends its sleep. Its Node stays cordoned. */
export async function finishLateWake(machine: string, sleep: Sleep, step: Step, ports: Ports): Promise<void> {
  await proveAwake(machine, sleep, false, step, ports);
  const about = { run: step.self.run, why: "it woke late", by: "Lightsout", bootMs: undefined };
  await step.run("it is awake", () => ports.capacity.wakeUp(machine, about));
}

/**
 * Approves the serving certificate that a kubelet requests after a long sleep. The machine works without that certificate, so a device
 * error here does not fail the wake.
 */
export async function certifyKubelet(machine: string, step: Step, ports: Ports): Promise<void> {
  if (ports.policy.serving !== "approve") return;
  await approveServing(machine, step, ports).catch((error: unknown) => {
    if (!(error instanceof DeviceError)) throw error;
  });
}

/**
 * Checks that Talos runs the system that the machine had before its sleep, or a system that an upgrade has verified on its hardware
 * profile. Also checks that the Node is Ready with a supported kubelet and all GPUs and devices. If a check fails, the machine is not
 * power-cycled.
 *
 * @param booted this run has powered the machine on, so its Node must show a new boot id
 */
async function proveAwake(machine: string, sleep: Sleep, booted: boolean, step: Step, ports: Ports): Promise<void> {
  const { node: name, gpus: declared } = ports.inventory.machine(machine);
  const gpus = declared || sleep.gpus;
  const look = { every: "2s", within: bootTimeout(machine, ports), wakeOn: nodeReady as EventDefinition } as const;
  // No event reports that the GPUs are allocatable, so they are polled often.
  const often = { every: "250ms", within: look.within } as const;
  const failed = (what: string, hint = "Check its console") =>
    new TerminalError(`${machine} is on, but ${what}`, {
      hint: `${hint}. Then: lightsout release ${machine}, and lightsout power on ${machine}`,
    });
  const unproven = (now: string, before: string) =>
    failed(`runs ${now} instead of ${before}`, "Check who upgraded it, or why Talos rolled back");
  const { system } = sleep;
  if (system) {
    const answers = async (signal: AbortSignal) => {
      const { schematic, stage, version } = await runningNow(machine, ports, signal);
      const now = { version, schematic };
      // Early in a boot, Talos may not list its schematic yet. So a difference counts only when the boot is over.
      return (stage === "running" || (stage === "booting" && isSameJson(now, system))) && now;
    };
    const now = await step.until("Talos answers", answers, { ...look, planned: system });
    if (!now) {
      await failIfMisconfigured(machine, step, ports);
      step.endsAs("not-booted");
      throw failed("Talos did not start in time");
    }
    const { capacity, configs } = ports;
    const isProven = async () => configs.has(machine) && capacity.isProven({ ...now, profile: configs.declared(machine).profile });
    if (!isSameJson(now, system) && !(await step.read("see whether an upgrade has proven that system", isProven))) {
      if (now.version !== system.version) throw unproven(now.version, system.version);
      throw unproven(`the schematic ${now.schematic}`, `${system.schematic}`);
    }
  }
  const isReady = async (signal: AbortSignal) => {
    const node = await ports.cluster.node(machine, signal);
    return (
      node?.ready === "true" &&
      !(booted && node.bootID === sleep.bootId) && { bootID: node.bootID, osImage: node.osImage, kubelet: node.kubeletVersion }
    );
  };
  const evicting = evictingFailedPods(machine, step, ports);
  const ready = await step.until(readySteps.woken, evicting(isReady), {
    ...look,
    planned: { bootID: "plan", osImage: sleep.osImage, kubelet: sleep.kubelet },
  });
  if (!ready) {
    await failIfMisconfigured(machine, step, ports);
    throw failed("its Node did not become Ready in time", `kubectl describe node ${name}`);
  }
  if (!system && ready.osImage !== sleep.osImage) throw unproven(ready.osImage, sleep.osImage);
  const server = await step.read("what the API server runs", (signal) => ports.cluster.version(signal), { attempts: 8 });
  if (isTooOld(ready.kubelet, server))
    throw failed(`its kubelet ${ready.kubelet} is too old for the API server ${server}`, "Upgrade its kubelet with talosctl");

  const devices = await step.read(
    "count its devices",
    async () => (await ports.capacity.of(machine)).learned.template?.room.devices.length ?? 0,
  );
  const isWhole = async (signal: AbortSignal) => {
    // If the Node had a device plugin, skip the second request, which counts the GPUs of a DRA driver.
    const node = await (sleep.gpus > 0 ? ports.cluster.node(machine, signal) : nodeWithGpus(machine, ports, signal));
    const offered = ports.scheduling.seen()?.nodes.get(name)?.template.room.devices.length ?? 0;
    if (node?.ready !== "true") return false;
    const hasAll = node.gpus.allocatable >= gpus && offered >= devices;
    return (hasAll || keepsGpuPodsOff(node)) && { gpus: node.gpus.allocatable, devices: offered };
  };
  if (await step.until(devicesStep, evicting(isWhole), { ...often, planned: { gpus, devices } })) return;
  throw failed(`did not report its ${devices > 0 ? `${devices} devices` : `${gpus} GPUs`} in time`, `kubectl describe node ${name}`);
}

/** Waits for the pods that the machine was woken for, and says which of them were scheduled on it. */
export async function untilPodsArrive(machine: string, step: Step, ports: Ports): Promise<string | undefined> {
  const causes = await step.read("what it was woken for", async () => (await ports.capacity.of(machine)).planned?.causes ?? []);
  const isAwaited = ({ workload }: { readonly workload: string }) => causes.includes(workload);
  const arrived = async () => {
    const load = ports.scheduling.seen();
    const pods = load?.nodes.get(ports.inventory.machine(machine).node)?.pods.filter(isAwaited) ?? [];
    return (pods.length > 0 || load?.pending.some(isAwaited) === false) && pods.map(({ name }) => name);
  };
  const pods = await step.until("its pods are there", arrived, { every: "1s", within: "30s", planned: [] });
  if (!pods) return "it is in service, but none of the pending pods was scheduled on it";
  return pods.length === 0 ? undefined : `it runs ${listed(pods)}`;
}
