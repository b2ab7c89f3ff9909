import { type Clock, DeviceError, ignoreDeviceFailure, UnsupportedError, withDeadline, withinOr } from "#events";
import type { Inventory } from "../../inventory/port.ts";
import { type Capability, mainsOn, noMains, type Power, type PowerStatus, type Powers } from "../port.ts";
import { unsupportedPower } from "../unsupported.ts";
import type { Mains, Outlet } from "./port.ts";

/** After this long the outlets are read too. A BMC whose last reading has failed gets no more time, so that the outlets can take over. */
const silentMs = 10_000;
/** Any other BMC may be slow and have other readers. Its power state takes one or two requests, and its activity a dozen. */
const slowMs = { state: 30_000, activity: 120_000 };
/** A BMC that was silent the last time gets only this long before the outlets are read, because the gate of an act cannot wait. */
const stillSilentMs = 1000;
/** After a read has timed out, further reads fail at once for this long. Otherwise planning `revive` would wait a dozen times. */
const failFastMs = 5000;

/**
 * Reads the outlets where no BMC answers. A machine whose outlets are all off is off, and a machine that has only outlets is on while one
 * of them is. This switches nothing: each outlet is an act of its own.
 */
export function withOutlets(powers: Powers, sources: { mains: Mains; inventory: Inventory; clock: Clock }): Powers {
  const { clock, inventory, mains } = sources;
  /** The machines whose BMC has not answered since it was last asked. Outlets must not overrule a BMC that is only slow. */
  const silent = new Set<string>();
  /** The machines whose last power reading has failed. */
  const failed = new Set<string>();
  const failFast = createFailFast(clock);
  return {
    of(machine, why) {
      const outlets = mains.outlets(machine);
      if (outlets.length === 0) return powers.of(machine, why);
      if (why !== "bmc-only" && !inventory.machine(machine).bmc) return powerOfOutlets(machine, outlets);
      const power = powers.of(machine, why);
      const withTimeout =
        <Answer>(read: (signal: AbortSignal) => Promise<Answer>, ms: number) =>
        (signal?: AbortSignal) =>
          withBmcTimeout(machine, read, clock, failed.has(machine) ? silentMs : ms, signal);
      const ask = async (signal?: AbortSignal) => {
        const status = await power.state(signal).catch((error: unknown) => {
          if (!signal?.aborted) failed.add(machine);
          throw error;
        });
        failed.delete(machine);
        silent.delete(machine);
        return status;
      };
      const ofBmc = (signal?: AbortSignal) =>
        failFast(machine, withTimeout(ask, slowMs.state), signal).catch((error: unknown) => {
          silent.add(machine);
          if (!signal?.aborted) failed.add(machine);
          throw error;
        });
      const ofBoth = async (signal?: AbortSignal) => {
        const asked = failFast(machine, ask, signal);
        const waitMs = silent.has(machine) ? stillSilentMs : silentMs;
        const early = await withinOr(clock, waitMs, asked, undefined).catch(ignoreDeviceFailure);
        if (!early) silent.add(machine);
        // Wake-on-LAN always answers, but cannot tell that a machine is off.
        return early && early.state !== "unknown" ? early : await unlessNoMains(asked, outlets, signal);
      };
      return {
        ...power,
        state: why === "bmc-only" ? ofBmc : ofBoth,
        identity: (signal) => failFast(machine, (signal) => power.identity(signal), signal),
        // A BMC that flashes may be slow, so the guard `firmware` sets its own timeout.
        activity:
          why === "bmc-only" ? (signal) => power.activity(signal) : withTimeout((signal) => power.activity(signal), slowMs.activity),
      };
    },
  };
}

/** Returns a function that reads a BMC, or fails at once if a read of that BMC has just timed out. */
function createFailFast(clock: Clock) {
  const last = new Map<string, { readonly at: number; readonly error: DeviceError }>();
  return async <Answer>(machine: string, read: (signal?: AbortSignal) => Promise<Answer>, signal?: AbortSignal): Promise<Answer> => {
    const [silence, begun] = [last.get(machine), clock.mono()];
    if (silence && begun - silence.at < failFastMs) throw silence.error;
    try {
      return await read(signal);
    } catch (error) {
      // A quick error costs no time, and a caller that gave up says nothing about the BMC.
      const hasWaited = clock.mono() - begun >= stillSilentMs && !signal?.aborted;
      if (error instanceof DeviceError && hasWaited) last.set(machine, { at: clock.mono(), error });
      throw error;
    }
  };
}

function withBmcTimeout<Answer>(
  machine: string,
  read: (signal: AbortSignal) => Promise<Answer>,
  clock: Clock,
  ms: number,
  signal?: AbortSignal,
) {
  const about = { target: machine, operation: "ask its BMC", effect: "none" } as const;
  const late = () => new DeviceError("LO_BMC_TIMEOUT", about, `no answer in ${ms / 1000} s`);
  // The driver reports the caller's abort itself, as a `DeviceError`.
  return withDeadline(clock, ms, (limit) => read(signal ? AbortSignal.any([signal, limit]) : limit), { late });
}

/** Throws if an outlet does not answer and no other is on. */
async function stateOf(outlets: readonly Outlet[], signal: AbortSignal | undefined): Promise<PowerStatus> {
  const answers = await Promise.allSettled(outlets.map((outlet) => outlet.state(signal)));
  const states = answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
  if (states.some(({ state }) => state === "on")) return { state: "on", raw: mainsOn };
  const failed = answers.find((answer) => answer.status === "rejected");
  if (failed) throw failed.reason;
  const unknown = states.filter(({ state }) => state === "unknown");
  // The machine seems off only if each outlet is or seems so.
  return unknown.find(({ seems }) => !seems) ?? unknown[0] ?? { state: "off", raw: noMains };
}

/** The answer of the BMC, unless the outlets show first that the machine has no mains. */
async function unlessNoMains(asked: Promise<PowerStatus>, outlets: readonly Outlet[], signal: AbortSignal | undefined) {
  const noMains = stateOf(outlets, signal).then(
    (status) => (status.state === "off" ? status : asked),
    () => asked,
  );
  // Outlets that do not answer must not delay a BMC that is only slow.
  const known = asked.then(
    (status) => (status.state === "unknown" ? noMains : status),
    () => noMains,
  );
  return await Promise.race([noMains, known]);
}

function powerOfOutlets(machine: string, outlets: readonly Outlet[]): Power {
  const cannot = (capability: string) => new UnsupportedError(machine, capability, "it has only outlets, and no BMC");
  const watts = async (signal: AbortSignal | undefined) => {
    const readings = await Promise.all(outlets.map((outlet) => outlet.watts(signal)));
    return readings.includes(undefined) ? undefined : readings.reduce((sum = 0, one = 0) => sum + one);
  };
  return {
    ...unsupportedPower(machine, cannot),
    state: (signal) => stateOf(outlets, signal),
    activity: async (signal) => ({ firmwareUpdate: false, raw: (await stateOf(outlets, signal)).raw }),
    identity: async () => ({ uuids: [] }),
    capabilities: async (signal) =>
      new Set<Capability>(["on", "off", "prove-off", ...((await watts(signal)) === undefined ? [] : (["power-reading"] as const))]),
    powerReading: async (signal) => (await watts(signal)) ?? Promise.reject(cannot("power-reading")),
  };
}
