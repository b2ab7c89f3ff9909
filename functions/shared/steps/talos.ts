import type { RebootMode, TalosReceipt } from "#adapters/os/port.ts";
import { type Act, DeviceError, ignoreDeviceFailure, type Observation, type Permit, withTimeout } from "#events";
import type { Ports } from "../define/define.ts";
import type { SystemTarget } from "../rules/system-changes.ts";
import { gracefulOff } from "./power.ts";

/** What a machine runs, and its boot id. */
export type Running = {
  readonly bootId: string;
  readonly version: string;
  readonly schematic: string | null;
  /** The boot after an upgrade is not confirmed yet. Only `runningOrPending` also finds an upgrade that waits for its reboot. */
  readonly pending: boolean;
  readonly stage: string;
  readonly ready: boolean;
};

export const runsTarget = (now: Running, { version, schematic }: SystemTarget): boolean =>
  now.version === version && now.schematic === schematic && !now.pending;

/** Asks Talos on the machine itself. */
export async function runningNow(machine: string, { talos }: Ports, signal?: AbortSignal): Promise<Running> {
  const os = talos.of(machine);
  const [bootId, { tag }, schematic, pending, status] = await Promise.all([
    os.bootId(signal),
    os.version(signal),
    os.schematic(signal),
    os.upgradePending(signal),
    os.status(signal),
  ]);
  return { bootId, version: tag, schematic: schematic ?? null, pending, stage: status.stage, ready: status.ready };
}

/** How long to listen for the events that show whether Talos has started an acknowledged sequence. */
const listenMs = 10_000;

const takenOver = "another request cancelled this one";

interface Begun {
  readonly answer: string;
  /** Another sequence, such as a second reboot, has cancelled ours. That sequence decides how the machine starts. */
  readonly isTakenOver: boolean;
}

/**
 * Follows Talos's events after an acknowledged request, and adds to the answer how the sequence ended. A sequence that is locked out by
 * another one emits no events, and is noticed only because it has no effect.
 */
export async function begun(machine: string, receipt: TalosReceipt, { talos }: Ports, permit: Permit): Promise<Begun> {
  if (receipt.actor === undefined) return { answer: receipt.answer, isTakenOver: false };
  const listening = withTimeout(permit.signal, listenMs);
  const end = await talos.of(machine).follow(receipt.actor, listening).catch(ignoreDeviceFailure);
  const answer = end ? `${receipt.answer}; ${end.seen}` : receipt.answer;
  return end?.end === "canceled" ? { answer: `${answer}; ${takenOver}`, isTakenOver: true } : { answer, isTakenOver: false };
}

/** Whether a call failed because Talos did not answer. */
export const isSilence = (error: unknown): boolean =>
  error instanceof DeviceError && ["LO_TALOS_UNREACHABLE", "LO_TALOS_TIMEOUT"].includes(error.code);

/**
 * Whether the machine is going down, or has a boot id other than `boot`. If Talos does not respond, the machine counts as going down.
 * Whether it comes back is checked after the action.
 */
export async function leftBoot(machine: string, boot: string, ports: Ports, signal: AbortSignal): Promise<Observation> {
  try {
    const [bootId, { stage }] = await Promise.all([ports.talos.of(machine).bootId(signal), ports.talos.of(machine).status(signal)]);
    if (bootId !== boot) return { is: "done", seen: `boot id ${bootId}` };
    const going = ["rebooting", "shutting-down", "upgrading"].includes(stage);
    return going ? { is: "done", seen: `it is ${stage}` } : { is: "not-done", seen: `${stage}, boot id unchanged` };
  } catch (error) {
    if (isSilence(error)) return { is: "done", seen: "it stopped answering" };
    throw error;
  }
}

const stillIn = async (machine: string, boot: string, ports: Ports, signal: AbortSignal): Promise<Observation> => {
  const bootId = await ports.talos.of(machine).bootId(signal);
  return bootId === boot ? { is: "not-done", seen: "boot id unchanged" } : { is: "done", seen: `boot id ${bootId}` };
};

/**
 * Shuts a drained machine down through Talos. The request sets `force`, because Talos would otherwise drain the machine again, and hang if
 * the cluster's API is down.
 */
export const shutdownOs = (machine: string, ports: Ports): Act => ({
  ...gracefulOff(machine, ports),
  verb: "os-shutdown",
  async perform(permit) {
    const receipt = await ports.talos.of(machine).shutdown(permit, { force: true });
    return (await begun(machine, receipt, ports, permit)).answer;
  },
  timeout: "30s",
});

/** Restarts a machine through its own Talos, if it is still in the boot that was seen before. `power-cycle` goes through the firmware. */
export function reboot(machine: string, boot: string, mode: RebootMode, ports: Ports): Act {
  let sent: Begun | undefined;
  return {
    machine,
    verb: "os-reboot",
    before: (signal) => stillIn(machine, boot, ports, signal),
    async observe(signal) {
      const { is, seen } = await leftBoot(machine, boot, ports, signal);
      return sent?.isTakenOver ? { is, code: "taken-over", seen: `${seen}; ${takenOver}` } : { is, seen };
    },
    async perform(permit) {
      sent = await begun(machine, await ports.talos.of(machine).reboot(permit, mode), ports, permit);
      return sent.answer;
    },
    timeout: "30s",
    settle: "2m",
    undo: `nothing: it comes back by itself (talosctl -n ${machine} dmesg -f)`,
  };
}
