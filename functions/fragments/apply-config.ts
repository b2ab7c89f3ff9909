import type { ApplyOptions } from "#adapters/os/port.ts";
import { type Act, DeviceError, explain, type Observation, type Permit, RefusedError, type Step, TerminalError } from "#events";
import type { Ports } from "../define.ts";
import { isServing, nodeWithGpus } from "../gpus/offered.ts";
import { storeStep } from "../rules/journals.ts";
import { type Comparing, type ConfigChange, fingerprintOf, runningFingerprint, wantedFor } from "./config-change.ts";
import { etcdNow } from "./etcd.ts";
import { asRefusal } from "./steps.ts";
import { runningNow } from "./talos.ts";

type Trying = Comparing & Pick<Ports, "inventory" | "cluster" | "capacity">;

/**
 * Sends a machine the configuration that `next` makes of the running one. If `next` returns `undefined`, nothing is sent. Every change of a
 * running configuration goes through here.
 */
export async function sendConfiguration(
  machine: string,
  permit: Permit,
  how: ApplyOptions & { next(running: string, signal: AbortSignal): Promise<string | undefined> | string | undefined },
  ports: Pick<Ports, "talos">,
): Promise<string> {
  const { next, ...options } = how;
  try {
    const talos = ports.talos.of(machine);
    const text = await next(await talos.configuration(permit.signal), permit.signal);
    if (text === undefined) return "it has that configuration already";
    return `applied, ${(await talos.applyConfiguration(permit, text, options)).mode}`;
  } catch (error) {
    throw asRefusal(error);
  }
}

const changedSince = (machine: string) =>
  new RefusedError(`the configuration of ${machine} has changed since its difference was approved`, {
    hint: `See the new difference with: lightsout config apply ${machine} --plan`,
  });

/** Makes the approved configuration. Its secrets are in no journal, so it is composed again. */
const approved = (machine: string, change: ConfigChange, ports: Comparing) => async (running: string, signal: AbortSignal) => {
  const wanted = await wantedFor(machine, running, ports, signal);
  const isSame = fingerprintOf(machine, running, ports) === change.from && fingerprintOf(machine, wanted, ports) === change.to;
  if (!isSame) throw changedSince(machine);
  return wanted;
};

const actOn = (machine: string) =>
  ({ machine, verb: "apply-config", settle: "40s", undo: `talosctl -n ${machine} edit machineconfig` }) as const;

/** Talos reverts a configuration on trial after this time. */
const trialMinutes = 5;

/** A second trial would make Talos revert to the first, so none is sent while the machine runs the new configuration. */
function onTrial(machine: string, change: ConfigChange, ports: Comparing): Act {
  const look = async (signal: AbortSignal): Promise<Observation> => {
    const now = await runningFingerprint(machine, ports, signal);
    return { is: now === change.to ? "done" : "not-done", seen: `it runs the configuration ${now}` };
  };
  return {
    ...actOn(machine),
    before: look,
    observe: (signal) =>
      look(signal).catch((error: unknown) => {
        if (!(error instanceof DeviceError)) throw error;
        return { is: "done", seen: "it stopped answering" };
      }),
    perform: (permit) =>
      sendConfiguration(machine, permit, { mode: "try", tryMs: trialMinutes * 60_000, next: approved(machine, change, ports) }, ports),
    undo: `nothing: Talos reverts it after ${trialMinutes} minutes`,
  };
}

/** Writes a configuration to the disk. That may be repeated, so where Talos does not show its disk, only its answer counts. */
function onDisk(machine: string, change: ConfigChange, how: Parameters<typeof sendConfiguration>[2], ports: Comparing): Act {
  let isAnswered = false;
  return {
    ...actOn(machine),
    async observe(signal) {
      const stored = await ports.talos.of(machine).storedConfiguration?.(signal);
      const isStored = change.showsStored ? stored !== undefined && fingerprintOf(machine, stored, ports) === change.to : isAnswered;
      return isStored ? { is: "done", seen: `its disk has ${change.to}` } : { is: "not-done", seen: `${change.to} is not on its disk` };
    },
    async perform(permit) {
      const answer = await sendConfiguration(machine, permit, how, ports);
      isAnswered = true;
      return answer;
    },
  };
}

/** Writes the approved configuration to the disk, for the next boot. */
export const stage = (machine: string, change: ConfigChange, ports: Comparing): Act =>
  onDisk(machine, change, { mode: "staged", next: approved(machine, change, ports) }, ports);

/**
 * Puts a configuration on trial, and makes it permanent once the machine still answers and serves. Returns why it was not kept, when Talos
 * has reverted it. Throws if the machine does not come back by that.
 */
export async function tryThenKeep(machine: string, change: ConfigChange, step: Step, ports: Trying): Promise<string | undefined> {
  await step.act("try the configuration", onTrial(machine, change, ports));
  // Kubernetes takes 50 seconds to notice a kubelet that has gone.
  await step.sleep("let it take effect", "1m", { since: "try the configuration" });
  const flaw = (signal: AbortSignal) => flawOf(machine, change.to, ports, signal).catch(explain);
  const isWell = async (signal: AbortSignal) => (await flawOf(machine, change.to, ports, signal)) === null;
  // The change itself may be why the cluster does not answer, and Talos's timer does not wait.
  const wait = { every: "5s", within: "2m", countsOutages: true, planned: true } as const;
  if (await step.until("it still answers and serves", isWell, wait)) {
    const next = (running: string) => {
      if (fingerprintOf(machine, running, ports) === change.to) return running;
      throw new RefusedError(
        `${machine} no longer runs the configuration that was on trial: its time is over, or somebody has changed it`,
        {
          hint: `lightsout config apply ${machine}`,
        },
      );
    };
    await step.act(storeStep, onDisk(machine, change, { mode: "no-reboot", next }, ports));
    return undefined;
  }
  const why = (await step.read("what is wrong with it", flaw, { timeout: "2m" })) ?? "it took too long to serve";
  const isBack = async (signal: AbortSignal) => (await flawOf(machine, change.from, ports, signal)) === null;
  if (await step.until("Talos reverts it", isBack, { ...wait, within: `${2 * trialMinutes}m` })) return why;
  throw new TerminalError(`${machine} failed with the new configuration (${why}), and does not serve with its old one either`, {
    hint: `The new one is not on its disk, so a restart ends it: lightsout why ${machine}`,
  });
}

/** What keeps a machine from serving with this configuration; `null` if nothing does. */
export async function flawOf(machine: string, fingerprint: string, ports: Trying, signal: AbortSignal): Promise<string | null> {
  const [runs, { ready, stage }] = await Promise.all([runningFingerprint(machine, ports, signal), runningNow(machine, ports, signal)]);
  if (runs !== fingerprint) return `it runs the configuration ${runs} instead of ${fingerprint}`;
  if (stage !== "running" || !ready) return `its Talos is ${stage}${ready ? "" : ", not ready"}`;
  if (!isServing(machine, await nodeWithGpus(machine, ports, signal), ports)) return "its Node is not Ready, or lacks GPUs";
  if (ports.inventory.machine(machine).role === "worker") return null;
  const failing = (await ports.cluster.components(machine, signal)).find((one) => !one.ready);
  if (failing) return `${failing.component} is not ready on it`;
  const etcd = await etcdNow(ports, signal);
  return etcd.is === "whole" ? null : etcd.why;
}
