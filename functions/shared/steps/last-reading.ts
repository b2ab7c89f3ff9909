import { type Act, explain, GateMissedError, isDeviceFailure } from "#events";
import { readLost, recordLife, type WatcherPorts } from "../probes/watcher.ts";

/** A reading that the guard `lost` has only just made is not repeated. */
const justReadMs = 1000;

/** Lets the watcher see the BMC until the last moment before a power-off. The guard `lost` judges that reading at the gate. */
export const withLastReading = (act: Act, ports: WatcherPorts): Act => ({
  ...act,
  async before(signal) {
    try {
      return await (act.before ?? act.observe)(signal);
    } catch (error) {
      // No guard reads the machine while this fails, and the BMC may have lost power together with its machine, which then boots.
      if (isDeviceFailure(error) && !signal.aborted) await recordLife(act.machine, { power: "silent" }, ports);
      throw error;
    }
  },
  async perform(permit) {
    await readLost(act.machine, { power: justReadMs }, ports, permit.signal).catch((error: unknown) => {
      throw new GateMissedError(act.machine, act.verb, `not sent: the last reading has failed: ${explain(error)}`);
    });
    return await act.perform(permit);
  },
});
