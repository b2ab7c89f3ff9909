import type { InstallerRun } from "#adapters/os/port.ts";
import { type Act, DeviceError, explain, type Obligation, type Observation, UnsupportedError } from "#events";
import type { Ports } from "../define/define.ts";
import { controlPlanesOf, isIndispensable } from "../probes/etcd-picture.ts";
import { restartsByItself } from "../rules/upgrade/upgrade-path.ts";
import { asRefusal } from "./steps.ts";
import { begun, isSilence, leftBoot, type Running, runningNow } from "./talos.ts";

// From Talos 1.13 on, no resource shows an installed system before the reboot. The proof is the installer's exit code: in the response, or
// else in Talos's log. An installation is never repeated on a guess, because with GRUB a second one overwrites the system to fall back to.

/** The outcome of an action that sent nothing, because the machine was restarted or upgraded after the run read its state. */
const changedMeanwhile: Observation = {
  is: "done",
  code: "system-changed",
  seen: "nothing was sent, because it was restarted or upgraded in the meantime",
};

const installed: Observation = { is: "done", code: "installed", seen: "installed next to the running system, and starts at the next boot" };

const unchanged: Observation = { is: "not-done", seen: "boot id unchanged" };

/** The last installer in the log of the current boot. The log is long, so do not poll it across the fleet. */
export async function lastInstaller(machine: string, { talos }: Ports, signal: AbortSignal): Promise<InstallerRun | null> {
  try {
    return (await talos.of(machine).lastUpgrade(signal)) ?? null;
  } catch (error) {
    // If Talos does not provide the log, treat it like a log that has been rotated.
    if (error instanceof UnsupportedError || (error instanceof DeviceError && !isSilence(error))) return null;
    throw error;
  }
}

/**
 * Like `runningNow`, but `pending` is also true if another system is installed or being installed, and starts at the next boot.
 *
 * @param mark the pending cleanup `pending-upgrade` of an earlier run, which still exists after Talos's log has been rotated
 */
export async function runningOrPending(machine: string, ports: Ports, signal: AbortSignal, mark?: Obligation): Promise<Running> {
  const now = await runningNow(machine, ports, signal);
  if (now.pending || restartsByItself(now.version)) return now;
  if (mark?.bootId === now.bootId) return { ...now, pending: true };
  const installer = await lastInstaller(machine, ports, signal);
  return { ...now, pending: installer !== null && !hasFailed(installer) };
}

/** Whether the installer has ended with an error. */
export const hasFailed = ({ exitCode = 0 }: InstallerRun): boolean => exitCode !== 0;

/** What Talos's log shows of an installation that may have been requested. A missing entry proves nothing, because the log is rotated. */
export function observeInstaller(installer: InstallerRun | null): Observation {
  if (!installer) return { is: "cannot-tell", seen: "the log of machined does not show this installation" };
  if (installer.exitCode === undefined) return { is: "cannot-tell", seen: "the installer has not finished" };
  return hasFailed(installer) ? { is: "not-done", seen: `the installer failed with exit code ${installer.exitCode}` } : installed;
}

// On a slow disk the installer unpacks for minutes.
const actOn = (machine: string): Omit<Act, "observe" | "perform"> => ({
  machine,
  verb: "upgrade",
  timeout: "15m",
  settle: "16m",
  every: "5s",
  undo: `talosctl -n ${machine} rollback`,
});

interface Installation {
  readonly machine: string;
  readonly image: string;
  /** What the machine ran after its drain. */
  readonly from: Running;
}

/**
 * From Talos 1.13 on: installs a system into the inactive slot, and makes it the next one to boot. The action also counts as done if the
 * installer has failed or the machine has restarted, so only the outcome `installed` is a success.
 *
 * @param earlier the last run of the installer before this action
 */
export function installSystem({ from, image, machine }: Installation, earlier: InstallerRun | null, ports: Ports): Act {
  const act = actOn(machine);
  let hasSucceeded = false;
  let failure: string | undefined;
  return {
    ...act,
    leaves: { kind: "pending-upgrade", machine, bootId: from.bootId, undo: act.undo },
    async before(signal) {
      if ((await ports.talos.of(machine).bootId(signal)) !== from.bootId) return changedMeanwhile;
      const last = await lastInstaller(machine, ports, signal);
      // While another installer runs, Talos refuses the request.
      if (last?.exitCode === 0 && last.image === image) return installed;
      return last && last.id !== earlier?.id ? changedMeanwhile : unchanged;
    },
    async perform(permit) {
      try {
        const { answer } = await ports.talos.of(machine).upgrade(permit, image, {});
        hasSucceeded = true;
        return answer;
      } catch (error) {
        // The response has the installer's output, and the log only its exit code.
        if (error instanceof DeviceError && error.code === "LO_TALOS_REFUSED") failure = explain(error);
        throw asRefusal(error);
      }
    },
    async observe(signal) {
      if (hasSucceeded) return installed;
      // If Talos does not respond, the outcome stays unknown: the installer continues while the network is down, and a reboot would
      // interrupt it.
      const bootId = await ports.talos.of(machine).bootId(signal);
      if (bootId !== from.bootId) return { is: "done", seen: `boot id ${bootId}` };
      const last = await lastInstaller(machine, ports, signal);
      const found = observeInstaller(last?.image === image && last.id !== earlier?.id ? last : null);
      return found.is === "not-done" ? { is: "done", seen: failure ?? found.seen } : found;
    },
  };
}

/** Before Talos 1.13: requests an upgrade, for which the machine shuts down, installs and restarts by itself. */
export const installAndRestart = ({ from, image, machine }: Installation, reboot: "default" | "power-cycle", ports: Ports): Act => ({
  ...actOn(machine),
  async before(signal) {
    const os = ports.talos.of(machine);
    const [bootId, pending] = await Promise.all([os.bootId(signal), os.upgradePending(signal)]);
    return bootId !== from.bootId || (pending && !from.pending) ? changedMeanwhile : unchanged;
  },
  observe: (signal) => leftBoot(machine, from.bootId, ports, signal),
  async perform(permit) {
    // Without `force`, Talos refuses to upgrade a control plane if etcd has only two members. The guard `quorum` has checked the other
    // member, and an operator has confirmed.
    const isOfTwo = isIndispensable(machine, ports) && controlPlanesOf(ports).length === 2;
    const receipt = await ports.talos.of(machine).upgrade(permit, image, { reboot, ...(isOfTwo && { force: true }) });
    return (await begun(machine, receipt, ports, permit)).answer;
  },
});
