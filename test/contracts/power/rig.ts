import { expect, onTestFinished } from "vitest";
import type { BootTarget, Capability, Power } from "#adapters/power/port.ts";
import { type ActVerb, LightsoutError, type Permit } from "#events";
import { eventually } from "#test/eventually.ts";
import type { Host, HostAction } from "#test/lab/host.ts";

/** One machine behind a BMC of any kind, and the client under test. */
export interface PowerRig {
  /** Expects the machine that is there. */
  readonly power: Power;
  /** The identity that the BMC reports. `serial` is absent if it reports none. */
  readonly identity: { readonly uuid: string; readonly serial?: string };
  /** Another client of the same BMC, which expects this machine behind it. */
  expecting(identity: { uuid?: string; serial?: string }): Power;
  /** A fresh permit for this machine. */
  permit(verb: ActVerb): Permit;
  /** Power requests that the BMC has executed so far, oldest first. */
  pressed(): HostAction[];
  /** From now on the BMC answers nobody. */
  silence(): void;
  close(): Promise<void>;
}

/** How a BMC deviates from its standard. The client must then refuse with a typed error, or note the deviation in its receipt. */
export interface Differences {
  /**
   * `unmarked`: keeps the target but not the bit that makes it valid. `every-start`: knows no override for one start only. `kept`: no
   * firmware is behind it that would take the override out of force.
   */
  readonly bootOnce?: "unmarked" | "every-start" | "kept";
  /** The targets that it can boot from once, if not all. */
  readonly bootTargets?: readonly BootTarget[];
  /**
   * What this kind of device cannot do at all. The contract then demands that it says so and refuses. Without `prove-off` it must never
   * read off, and without `identity` it must say what it is configured for.
   */
  readonly cannot?: readonly Capability[];
  /** The machine has no operating system that reacts to a graceful off. */
  readonly deaf?: true;
  /** The protocol cannot report a firmware update. */
  readonly hidesFirmwareUpdates?: true;
  /** Its event log has no entries about power. The client must not invent any. */
  readonly logsNoPower?: true;
  /** Capabilities that the protocol declares and this BMC lacks. The client finds that out only when it uses them. */
  readonly lacks?: readonly Capability[];
}

/** Makes a rig whose machine is settled in this state. Its client's timeouts are short enough for a silent BMC. */
export type MakeRig = (state: "on" | "off") => Promise<PowerRig>;

/** A rig for one test, closed when it ends. */
export async function use(make: MakeRig, state: "on" | "off" = "on"): Promise<PowerRig> {
  const rig = await make(state);
  onTestFinished(() => rig.close());
  return rig;
}

/** A rig whose machine is simulated, so that everything can go wrong with it. */
export interface SimulatedRig extends PowerRig {
  readonly host: Host;
  /** Makes the device accept a boot override and forget it, if it does not keep that in `host.boot`. */
  ignoreBoot?(): void;
}

/** Creates a rig from a simulated `host` and its client. */
export function simulated(host: Host, client: Pick<PowerRig, "power" | "expecting" | "permit" | "close">): SimulatedRig {
  const pressed: HostAction[] = [];
  const real = host.press;
  host.press = (action, via) => {
    if (via !== "finger") pressed.push(action);
    return real(action, via);
  };
  return {
    ...client,
    host,
    identity: host.identity,
    pressed: () => [...pressed],
    silence() {
      host.faults.bmcDead = true;
    },
  };
}

/** Waits until the BMC says that the machine is in this state. */
export const reads = (power: Power, state: "on" | "off", differs: Differences = {}) =>
  eventually(async () => expect(await power.state()).toMatchObject(readingOf(state, differs)));

/** How a device must report a machine in this state. */
export const readingOf = (state: "on" | "off", { cannot }: Differences) =>
  state === "off" && cannot?.includes("prove-off") ? { state: "unknown", seems: "off" } : { state };

/** The stable code of an error of ours. */
export const codeOf = (error: unknown): string | undefined => (error instanceof LightsoutError ? error.code : undefined);

/** What `work` is rejected with. */
export function failure(work: Promise<unknown>): Promise<unknown> {
  return work.then(
    (value) => {
      throw new Error(`expected a failure, got ${JSON.stringify(value)}`);
    },
    (error: unknown) => error,
  );
}
