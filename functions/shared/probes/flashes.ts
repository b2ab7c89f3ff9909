import type { Activity, Power, Powers } from "#adapters/power/port.ts";
import { type EventStore, ifAnswered, isSameJson, present } from "#events";
import type { Ports } from "../define/define.ts";
import { createFlashes } from "../records/firmware.ts";
import { afterHostState, afterReading, type FlashRecord, type HostState, pendingUpdateOf } from "../rules/firmware/flash.ts";
import { whatAnswersOn } from "./mains.ts";

type Sources = Pick<Ports, "inventory" | "os" | "power">;

/**
 * Records the updates that any reading of `activity` shows, and the boots that may apply them. Wrap the real devices, below the
 * attestations: an operator's confirmation that a machine is off must not end a flash.
 */
export function withFlashRecords(ports: Sources, store: Pick<EventStore, "kv">, now: () => number): Powers {
  const flashes = createFlashes(store, now);
  return {
    of(machine, why) {
      const power = ports.power.of(machine, why);
      return {
        ...power,
        async activity(signal) {
          const before = await flashes.of(machine);
          const activity = await power.activity(signal);
          const host = mayHideBoot(activity, before) ? await readHostState(power, ports, signal) : undefined;
          await flashes.change(machine, (record) => {
            // A slow answer must not end an update that another reading has found meanwhile.
            const reading = isSameJson(record, before) ? activity : { ...activity, updatesUnknown: true };
            return afterReading(host ? afterHostState(record, host, reading, now()) : record, reading, now());
          });
          return activity;
        },
      };
    },
  };
}

/** Whether the machine could be applying an update although the activity shows none. */
function mayHideBoot({ booting, firmwareUpdate, stagedUpdate }: Activity, record: FlashRecord): boolean {
  return !booting && !firmwareUpdate && (stagedUpdate ?? pendingUpdateOf(record) ?? record.boot?.isPresumed) !== undefined;
}

async function readHostState(power: Power, ports: Sources, signal?: AbortSignal): Promise<HostState | undefined> {
  const [service, lastReset] = await Promise.all([
    ifAnswered(() => whatAnswersOn(power.machine, ports, signal), signal),
    ifAnswered(async () => ((await power.capabilities(signal)).has("last-reset") ? power.lastReset(signal) : undefined), signal),
  ]);
  const isSilent = service === undefined && (await ifAnswered(() => power.state(signal), signal))?.state !== "off";
  // The caller's timeout is no evidence that the machine is silent.
  return signal?.aborted ? undefined : { isSilent, ...present({ lastReset }) };
}
