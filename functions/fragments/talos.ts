import type { RebootMode, TalosReceipt } from "#adapters/os/port.ts";
import { type Act, DeviceError, type Observation, type Permit } from "#events";
import type { Ports } from "../define.ts";
import { controlPlanesOf, isIndispensable } from "../probes/etcd-picture.ts";
import { takenOver } from "../rules/journals.ts";
import { restartsByItself } from "../rules/upgrade-path.ts";
import { gracefulOff } from "./power.ts";

type Asking = Pick<Ports, "talos">;

/** What a machine runs, and its boot id. */
export type Running = {
  readonly bootId: string;
  readonly version: string;
  readonly schematic: string | null;
  /** The boot after an upgrade is not confirmed yet, or an upgrade is installed and waits for a reboot. */
  readonly pending: boolean;
  readonly stage: string;
  readonly ready: boolean;
};

/** Asks Talos on the machine itself. */
export async function runningNow(machine: string, { talos }: Asking, signal?: AbortSignal): Promise<Running> {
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

/**
 * Appends to an acknowledgement how Talos's events say that the sequence ended. A sequence that another one locks out emits no events, and
 * is noticed only because it has no effect.
 */
async function begun(machine: string, receipt: TalosReceipt, { talos }: Asking, permit: Permit): Promise<string> {
  if (receipt.actor === undefined) return receipt.answer;
  const listening = AbortSignal.any([permit.signal, AbortSignal.timeout(listenMs)]);
  const end = await talos
    .of(machine)
    .follow(receipt.actor, listening)
    .catch(() => undefined);
  if (end?.end === "canceled") return `${receipt.answer}; ${end.seen}; ${takenOver}`;
  return end ? `${receipt.answer}; ${end.seen}` : receipt.answer;
}

/** Whether the machine is going down, or has left `boot`. Silence counts as going down. Whether it comes back is checked after the act. */
export async function leftBoot(machine: string, boot: string, ports: Asking, signal: AbortSignal): Promise<Observation> {
  try {
    const [bootId, { stage }] = await Promise.all([ports.talos.of(machine).bootId(signal), ports.talos.of(machine).status(signal)]);
    if (bootId !== boot) return { is: "done", seen: `boot id ${bootId}` };
    const going = ["rebooting", "shutting-down", "upgrading"].includes(stage);
    return going ? { is: "done", seen: `it is ${stage}` } : { is: "not-done", seen: `${stage}, boot id unchanged` };
  } catch (error) {
    if (error instanceof DeviceError && ["LO_TALOS_UNREACHABLE", "LO_TALOS_TIMEOUT"].includes(error.code))
      return { is: "done", seen: "it stopped answering" };
    throw error;
  }
}

const stillIn = async (machine: string, boot: string, ports: Asking, signal: AbortSignal): Promise<Observation> => {
  const bootId = await ports.talos.of(machine).bootId(signal);
  return bootId === boot ? { is: "not-done", seen: "boot id unchanged" } : { is: "done", seen: `boot id ${bootId}` };
};

/**
 * Makes a drained machine switch itself off. It is forced, because Talos would otherwise drain the machine again, and hang if the cluster's
 * API is down.
 */
export const shutdownOs = (machine: string, ports: Pick<Ports, "talos" | "power">): Act => ({
  ...gracefulOff(machine, ports),
  verb: "os-shutdown",
  perform: async (permit) => begun(machine, await ports.talos.of(machine).shutdown(permit, { force: true }), ports, permit),
  timeout: "30s",
});

/** Restarts a machine through its own Talos, if it is still in the boot that was seen before. `power-cycle` goes through the firmware. */
export function reboot(machine: string, boot: string, mode: RebootMode, ports: Asking): Act {
  let answer = "";
  return {
    machine,
    verb: "os-reboot",
    before: (signal) => stillIn(machine, boot, ports, signal),
    async observe(signal) {
      const { is, seen } = await leftBoot(machine, boot, ports, signal);
      return { is, seen: answer.endsWith(takenOver) ? `${seen}; ${takenOver}` : seen };
    },
    async perform(permit) {
      answer = await begun(machine, await ports.talos.of(machine).reboot(permit, mode), ports, permit);
      return answer;
    },
    timeout: "30s",
    settle: "2m",
    undo: `nothing: it comes back by itself (talosctl -n ${machine} dmesg -f)`,
  };
}

/**
 * Installs a system into the inactive slot and makes it the next one to boot. Below Talos 1.13 the machine restarts by itself. A system
 * that somebody else has installed there is replaced, because nobody can tell its version.
 */
export const installSystem = (
  machine: string,
  image: string,
  found: Running,
  mode: "default" | "power-cycle",
  ports: Asking & Pick<Ports, "inventory">,
): Act => ({
  machine,
  verb: "upgrade",
  async before(signal) {
    const os = ports.talos.of(machine);
    const [bootId, pending] = await Promise.all([os.bootId(signal), os.upgradePending(signal)]);
    return bootId !== found.bootId || (pending && !found.pending) ? changedMeanwhile : { is: "not-done", seen: "boot id unchanged" };
  },
  observe: async (signal) => {
    const left = await leftBoot(machine, found.bootId, ports, signal);
    return left.is === "done" || !(await ports.talos.of(machine).upgradePending(signal)) ? left : installed;
  },
  perform: async (permit) => {
    // Talos refuses one of two etcd members. The guard `quorum` has checked the other, and a person has confirmed.
    const isOfTwo = isIndispensable(machine, ports) && controlPlanesOf(ports).length === 2;
    const legacy = { reboot: mode, ...(isOfTwo && { force: true }) };
    const receipt = await ports.talos.of(machine).upgrade(permit, image, restartsByItself(found.version) ? legacy : {});
    return receipt.api === "legacy" ? begun(machine, receipt, ports, permit) : receipt.answer;
  },
  // On a slow disk the installer unpacks for minutes.
  timeout: "15m",
  settle: "16m",
  every: "5s",
  undo: `talosctl -n ${machine} rollback`,
  ...(!restartsByItself(found.version) && {
    leaves: { kind: "pending-upgrade", machine, undo: `talosctl -n ${machine} rollback` } as const,
  }),
});

/** Ends `installSystem` before anything is sent, because the machine is no longer as it was found. */
export const changedMeanwhile: Observation = { is: "done", seen: "nothing was sent: somebody has restarted or upgraded it meanwhile" };

export const installed: Observation = { is: "done", seen: "installed next to the running system, and starts at the next boot" };
