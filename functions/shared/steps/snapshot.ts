import { DeviceError, LightsoutError, messageOf, RefusedError, type Step, TerminalError } from "#events";
import type { Ports } from "../define/define.ts";
import { controlPlanesOf } from "../probes/etcd-picture.ts";
import { snapshotStep } from "../rules/journals.ts";

/** A snapshot of etcd that was stored and read back completely. */
export interface Taken {
  readonly name: string;
  /** The machine whose member was copied. */
  readonly from: string;
  readonly bytes: number;
  readonly sha256: string;
  readonly where: string;
  /** ISO 8601. Absent in the journals of earlier versions. */
  readonly at?: string;
}

/** Whether a snapshot is too old for the run to rely on. A snapshot from an earlier release has no time, and does not count as old. */
export const isOld = (at: string | undefined, { history }: Ports): boolean =>
  at !== undefined && history.now() - Date.parse(at) > 3_600_000;

interface SnapshotNeed {
  /** The start of the refusal, such as "cp-01 is removed". */
  readonly change: string;
  /** What the operator does after configuring a destination. */
  readonly retry: string;
  /** Accepts a destination that fails now, because it may be back after the approval. */
  readonly mayBeDown?: true;
}

/** Refuses a change that needs a snapshot if no destination is configured. */
export async function requireSnapshotDestination({ change, mayBeDown, retry }: SnapshotNeed, { snapshots }: Ports): Promise<void> {
  await snapshots.list().catch((error: unknown) => {
    if (mayBeDown && error instanceof DeviceError) return;
    if (!(error instanceof LightsoutError && error.code === "LO_NOT_CONFIGURED")) throw error;
    throw new RefusedError(`${change} only after a snapshot of etcd. ${error.message}`, { hint: `${error.hint}. Then: ${retry}` });
  });
}

/**
 * Copies etcd from a healthy member to the snapshot storage. Returns once the stored copy has been verified.
 *
 * @param again is added to the names of the steps, if the run takes another one
 */
export async function takeSnapshot(step: Step, ports: Ports, again = ""): Promise<Taken> {
  const from = await step.read(`choose the etcd member to copy${again}`, (signal) => healthiest(ports, signal));
  return step.run(`${snapshotStep}${again}`, (signal) => copy(from, ports, signal), {
    timeout: "30m",
    planned: { name: "", from, bytes: 0, sha256: "", where: "", at: "" },
  });
}

/**
 * Chooses a voter that knows a leader, has no errors and whose data is not known to be corrupt. The leader is the last choice, because it
 * has the most work.
 */
async function healthiest(ports: Ports, signal: AbortSignal): Promise<string> {
  const states = await Promise.all(controlPlanesOf(ports).map((machine) => healthOf(machine, ports, signal)));
  const best = states.find((one) => one === "follows") ?? states.find((one) => one === "leads");
  const found = best && controlPlanesOf(ports)[states.indexOf(best)];
  if (found !== undefined) return found;
  throw new TerminalError(`There is no healthy etcd member to copy: ${states.join("; ") || "the inventory has no control plane"}`, {
    hint: "Repair etcd first: talosctl etcd status",
  });
}

async function healthOf(machine: string, ports: Ports, signal: AbortSignal): Promise<"follows" | "leads" | `${string}: ${string}`> {
  const { etcd } = ports.talos.of(machine);
  try {
    const { member, leader, learner, errors } = await etcd.status(signal);
    if (errors.length > 0) return `${machine}: ${errors.join(", ")}`;
    if (learner || leader === undefined) return `${machine}: ${learner ? "a learner" : "it knows no leader"}`;
    const corrupt = (await etcd.alarms(signal)).some((one) => one.member === member && one.alarm === "corrupt");
    if (corrupt) return `${machine}: its data is corrupt`;
    return leader === member ? "leads" : "follows";
  } catch (error) {
    return `${machine}: ${messageOf(error)}`;
  }
}

async function copy(from: string, ports: Ports, signal: AbortSignal) {
  // The time only makes the name readable. If the step is repeated, the new snapshot gets a new name.
  const at = new Date(ports.history.now()).toISOString().slice(0, 19).replaceAll(":", "-");
  const name = `${ports.inventory.site}-${at}Z-${from}.db`;
  const { at: taken, bytes, sha256, where } = await ports.snapshots.store(name, ports.talos.of(from).etcd.snapshot(signal), signal);
  return { name, from, bytes, sha256, where, at: new Date(taken).toISOString() };
}
