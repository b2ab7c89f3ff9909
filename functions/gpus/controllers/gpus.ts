import { type Clock, createGpuRecords, type EventStore, gpusRecord, type MachineGpus } from "#events";
import type { Gpus } from "../../shared/ports/gpus.ts";
import { changeFaults } from "./faults.ts";
import { createInspect, type InspectPorts } from "./inspect.ts";

/** @param options.picture the store as the fleet picture has it. Default: the store itself. */
export function createGpus(options: {
  readonly store: EventStore;
  readonly clock: Clock;
  readonly ports: InspectPorts;
  readonly picture?: () => Promise<EventStore>;
}): Gpus {
  const { clock, ports, store, picture = async () => store } = options;
  const records = createGpuRecords(store);
  const change = async (machine: string, how: (record: MachineGpus) => MachineGpus) =>
    void (await records.change(machine, clock.now(), how));
  return {
    inspect: createInspect({ store, clock, ports }),
    of: records.of,
    async all() {
      const { kv } = await picture();
      const machines = ports.inventory.machines().filter(({ gpus }) => gpus > 0);
      const found = await Promise.all(machines.map(({ name }) => gpusRecord.get({ kv }, name)));
      return found.filter((record) => record !== undefined);
    },
    noteRepair: (machine, faults, repair) =>
      change(machine, (record) =>
        changeFaults(record, faults, (fault) => {
          const isNoted = fault.repairs.some(
            ({ bootId, how, run }) => run === repair.run && how === repair.how && bootId === repair.bootId,
          );
          return isNoted ? fault : { ...fault, repairs: [...fault.repairs.slice(-11), { ...repair, at: clock.now() }] };
        }),
      ),
    end: (machine, faults, ending) =>
      change(machine, (record) => changeFaults(record, faults, (fault) => ({ ...fault, ended: { ...ending, at: clock.now() } }))),
    setLemon: (machine, address, why) =>
      change(machine, (record) => ({
        ...record,
        gpus: record.gpus.map((gpu) => {
          if (gpu.address !== address) return gpu;
          const { lemon, ...rest } = gpu;
          return why === undefined ? rest : { ...rest, lemon: lemon ?? { at: clock.now(), why } };
        }),
      })),
  };
}
