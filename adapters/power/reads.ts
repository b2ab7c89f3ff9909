import { DeviceError, humanDuration } from "#events";
import { withLowPriority } from "./governor.ts";
import type { Power, SelfDescribing } from "./port.ts";

/** Default timeout of one read, in real milliseconds. The first read from a slow BMC takes a dozen requests of several seconds each. */
const defaultMs = 120_000;
/** A reading of all parts may take hundreds of requests, each of which waits for all others. So it gets this many times as long. */
const hardwareFactor = 15;
/** After the caller aborts, wait this long for the read's own error, because that error says what the read was waiting for. */
const ownErrorMs = 100;

/**
 * Limits how long reads take: each ends within `ms`, or soon after its signal aborts. The limit includes the time in the queue, slow
 * responses and all retries. `close` aborts the running reads. Acts are not limited here, because their permit has a deadline.
 */
export function limitReads(power: Power & SelfDescribing, ms = defaultMs): Power & SelfDescribing {
  const { bootSignals, checkBoot, firmware, gpus, hardware, hosts, placement, restartRoute } = power;
  const running = new Set<AbortController>();

  const read = <Result>(
    operation: string,
    signal: AbortSignal | undefined,
    work: (signal: AbortSignal) => Promise<Result>,
    effect: "none" | "unknown" = "none",
    withinMs = ms,
  ): Promise<Result> =>
    new Promise((resolve, reject) => {
      const about = { target: power.machine, operation, effect };
      const over = new AbortController();
      const late = () =>
        over.abort(
          new DeviceError("LO_BMC_TIMEOUT", about, `no result within ${humanDuration(withinMs)}`, {
            hint: "Check the BMC and the network to it; restart the BMC if it stays slow",
          }),
        );
      const stop = () => over.abort(signal?.reason);
      const timer = setTimeout(late, withinMs);
      const end = () => {
        clearTimeout(timer);
        signal?.removeEventListener("abort", stop);
        running.delete(over);
      };
      running.add(over);
      over.signal.addEventListener("abort", () => {
        const { reason } = over.signal;
        if (reason instanceof DeviceError) reject(reason);
        else setTimeout(() => reject(new DeviceError("LO_BMC_TIMEOUT", about, "cancelled", { cause: reason })), ownErrorMs);
      });
      if (signal?.aborted) stop();
      else signal?.addEventListener("abort", stop, { once: true });
      work(over.signal).finally(end).then(resolve, reject);
    });

  return {
    ...power,
    capabilities: (signal) => read("read capabilities", signal, power.capabilities),
    state: (signal) => read("read power state", signal, power.state),
    bootOverride: (signal) => read("read boot override", signal, power.bootOverride),
    ...(checkBoot && { checkBoot: (target, uri, signal) => read("check boot target", signal, (within) => checkBoot(target, uri, within)) }),
    identity: (signal) => read("read identity", signal, power.identity),
    lastReset: (signal) => read("read last reset", signal, power.lastReset),
    eventLog: (options, signal) => read("read event log", signal, (within) => power.eventLog(options, within)),
    powerReading: (signal) => read("read power draw", signal, power.powerReading),
    activity: (signal) => read("read activity", signal, power.activity),
    ...(bootSignals && { bootSignals: (options, signal) => read("read boot signals", signal, (within) => bootSignals(options, within)) }),
    ...(restartRoute && { restartRoute: (signal: AbortSignal) => read("find a route for a restart", signal, restartRoute) }),
    ...(gpus && { gpus: (signal?: AbortSignal) => read("read GPUs", signal, gpus) }),
    ...(placement && { placement: (signal?: AbortSignal) => read("find the VM's host", signal, placement) }),
    ...(hosts && { hosts: (signal?: AbortSignal) => read("list the hosts", signal, hosts) }),
    ...(hardware && {
      hardware: (last, signal) => read("read hardware health", signal, (within) => hardware(last, within), "none", ms * hardwareFactor),
    }),
    ...(firmware && {
      firmware: {
        ...firmware,
        running: (signal) => read("read firmware versions", signal, firmware.running),
        planUpdate: (image, signal) => read("check firmware image", signal, (within) => firmware.planUpdate(image, within)),
        tasks: (signal) => read("read tasks", signal, firmware.tasks),
        findTask: (query, signal) => read("read tasks", signal, (within) => firmware.findTask(query, within)),
        bios: (signal) => read("read BIOS settings", signal, firmware.bios),
        planBios: (settings, signal) => read("check BIOS settings", signal, (within) => firmware.planBios(settings, within)),
      },
    }),
    about: (signal) => read("read account", signal, power.about),
    identify: (seconds, signal) => read("identify", signal, (within) => power.identify(seconds, within), "unknown"),
    async close() {
      const about = { target: power.machine, operation: "read", effect: "none" } as const;
      const closed = new DeviceError("LO_BMC_UNREACHABLE", about, "the connection was closed");
      for (const one of running) one.abort(closed);
      await power.close();
    },
  };
}

/**
 * For reads whose result is only displayed: all other requests to the BMC go first. Simultaneous reads of the same value share one request,
 * except for the event log. If the caller that started a shared read aborts, the read ends for all callers.
 */
export function createDisplayPower(power: Power): Power {
  const { firmware } = power;
  return {
    ...power,
    capabilities: shared(power.capabilities),
    state: shared(power.state),
    bootOverride: shared(power.bootOverride),
    identity: shared(power.identity),
    lastReset: shared(power.lastReset),
    powerReading: shared(power.powerReading),
    activity: shared(power.activity),
    ...(firmware && { firmware: { ...firmware, running: shared(firmware.running), bios: shared(firmware.bios) } }),
    eventLog: (options, signal) => withLowPriority(() => power.eventLog(options, signal)),
  };
}

function shared<Result>(read: (signal?: AbortSignal) => Promise<Result>): (signal?: AbortSignal) => Promise<Result> {
  let running: Promise<Result> | undefined;
  return (signal) => {
    running ??= withLowPriority(() => read(signal)).finally(() => {
      running = undefined;
    });
    return running;
  };
}
