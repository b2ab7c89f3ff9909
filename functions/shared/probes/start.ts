import { ifAnswered, raceAbort, withTimeout } from "#events";
import type { Ports, PublicPorts } from "../define/define.ts";
import type { NotedBoot } from "../rules/journals.ts";
import { whatAnswersOn } from "./mains.ts";

// Readings that can show that a machine has started since an earlier reading. Any source may be missing or unresponsive, and then only that
// source's reading is lost.

export type Witnesses = Pick<PublicPorts, "inventory" | "cluster" | "os" | "power" | "talos">;

/** What the BMC or the outlets report. `lastReset` changes with every boot through the firmware, if the BMC provides it. */
export type ByPower = { readonly state: string | null; readonly lastReset: string | null };

/** What the machine itself says. `answers` is null if nothing could be asked. */
export type ByOs = { readonly bootId: string | null; readonly answers: boolean | null };

/** All that was known of a machine's boot at one time. */
export type BootSeen = NotedBoot & {
  readonly power?: ByPower;
  /**
   * Set only if `bootId` is null: the machine's own response, its time, and the boot id that the Node reported before the cluster went
   * down.
   */
  readonly os?: ByOs & { readonly at: number; readonly lastSeen: string | null };
};

/** Long enough to find that a machine is unresponsive, and within the time that a run has for recording its first readings. */
const lookMs = 4500;
/** A working cluster responds within this time, and then the machine itself need not be asked. */
const clusterMs = 1000;
/** A slow BMC answers within this time, even behind other requests. */
const slowBmcMs = 30_000;
const powerAttempts = 3;

/** The reading, or `null` if it fails or is late. */
async function orNull<Value>(read: () => Promise<Value | undefined>, soon: AbortSignal): Promise<Value | null> {
  if (soon.aborted) return null;
  return (await ifAnswered(() => raceAbort(read(), soon), soon)) ?? null;
}

/** Reads every source that can later show a start. */
export async function lookAtBoot(machine: string, ports: Witnesses & Pick<PublicPorts, "history">, signal: AbortSignal): Promise<BootSeen> {
  const soon = withTimeout(signal, lookMs);
  const ofNode = orNull(async () => (await ports.cluster.node(machine, soon))?.bootID, soon);
  const unlessKnown = async () =>
    (await orNull(() => ofNode, withTimeout(signal, clusterMs))) === null ? await askOs(machine, ports, signal, soon) : null;
  const [bootId, power, os] = await Promise.all([ofNode, askPower(machine, ports, soon), unlessKnown()]);
  if (bootId !== null || os === null) return { bootId, power };
  const lastSeen = ports.cluster.seen()?.nodes.find((node) => node.machine === machine)?.bootID || null;
  return { bootId, power, os: { ...os, at: ports.history.now(), lastSeen } };
}

/** Reads the power for a comparison with `then`. A timeout does not rule out a restart, so a reset time that is missed is read again. */
export async function askPowerAgain(machine: string, then: ByPower, ports: Witnesses, signal: AbortSignal): Promise<ByPower> {
  for (let attempt = 1; ; attempt += 1) {
    const now = await askPower(machine, ports, withTimeout(signal, slowBmcMs));
    const isMissed = then.lastReset !== null && (now.state === null || now.lastReset === null);
    if (!isMissed || attempt === powerAttempts) return now;
  }
}

async function askPower(machine: string, { power }: Witnesses, soon: AbortSignal): Promise<ByPower> {
  const [state, lastReset] = await Promise.all([
    orNull(async () => (await power.of(machine).state(soon)).state, soon),
    orNull(() => power.of(machine).lastReset(soon), soon),
  ]);
  return { state, lastReset };
}

/** How long the machine's kernel has run; `null` if it does not say. */
export function askUptimeMs(machine: string, { talos }: Pick<Ports, "talos">, signal: AbortSignal): Promise<number | null> {
  const soon = withTimeout(signal, lookMs);
  return orNull(async () => await talos.of(machine).uptimeMs(soon), soon);
}

export async function askOs(machine: string, ports: Witnesses, signal: AbortSignal, soon = withTimeout(signal, lookMs)): Promise<ByOs> {
  const [bootId, answers] = await Promise.all([
    orNull(() => ports.talos.of(machine).bootId(soon), soon),
    orNull(async () => (await whatAnswersOn(machine, ports, soon)) !== undefined, soon),
  ]);
  return { bootId, answers };
}
