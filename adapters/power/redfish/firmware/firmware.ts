import { admit, type Permit, present, RefusedError } from "#events";
import { checkImage } from "../../firmware/image.ts";
import type { Firmware, TaskReceipt } from "../../firmware/port.ts";
import { assertIdentity } from "../identity.ts";
import { createResources } from "../resources.ts";
import type { RedfishOptions, Session } from "../session.ts";
import { readFirmware } from "../versions.ts";
import { planBios, readBios, setBios } from "./bios.ts";
import type { Acting, Reading } from "./context.ts";
import { modelOf, type Network, planRequest } from "./plan.ts";
import { assertIdle, findTask, readTasks } from "./tasks.ts";
import { pull, push, type Transfer } from "./transfer.ts";

/** Firmware updates and BIOS settings over Redfish. */
export function createFirmware({ address, clock, downloads, expect, machine }: RedfishOptions, session: Session): Firmware {
  const network = (): Network => ({ address, downloads: downloads?.() });
  // Reads check the identity too: after an update, another BMC may have got this address.
  const read = async (signal: AbortSignal | undefined): Promise<Reading> => {
    const { service, system } = await session.system(session.reads, signal);
    assertIdentity(machine, "read firmware", system, expect);
    return { client: session.extras, service, system, signal };
  };
  const act = (permit: Permit, work: (acting: Acting) => Promise<TaskReceipt>): Promise<TaskReceipt> =>
    session.alone(async (client) => {
      const { service, system } = await session.system(client, permit.signal);
      assertIdentity(machine, permit.verb, system, expect);
      return work({ client: client.withProof(service.system), service, system, signal: permit.signal, permit, clock });
    });

  return {
    async running(signal) {
      const reading = await read(signal);
      const { client, service, system } = reading;
      const versions = await readFirmware(createResources(client, service.expand, signal), service, system);
      return { ...present({ model: modelOf(reading) }), ...versions };
    },
    async planUpdate(image, signal) {
      const { bytes } = await checkImage(image);
      return (await planRequest(await read(signal), image, bytes, network())).plan;
    },
    tasks: async (signal) => readTasks(await read(signal)),
    async update(permit, declared, onProgress) {
      admit(permit, machine, "flash");
      const image = await checkImage(declared);
      return act(permit, async (acting) => {
        const request = await planRequest(acting, declared, image.bytes, network());
        if (request.plan.needsHostOff && (await session.power(acting, permit.signal)).state !== "off") {
          throw new RefusedError(`${machine}: its BMC accepts this image only while the machine is off`, { hint: "Power it off first" });
        }
        const before = await readTasks(acting);
        assertIdle(machine, permit.verb, before);
        const report = (sentBytes: number): void => onProgress?.({ sentBytes, totalBytes: image.bytes });
        const transfer: Transfer = { ...request, image, before, onProgress: report };
        return request.downloads ? pull(acting, transfer, request.downloads) : push(acting, transfer);
      });
    },
    findTask: async (query, signal) => findTask(await read(signal), query),
    bios: async (signal) => (await readBios(await read(signal))).state,
    async planBios(settings, signal) {
      const reading = await read(signal);
      return planBios(reading, await readBios(reading), settings);
    },
    async setBios(permit, settings) {
      admit(permit, machine, "set-bios");
      return act(permit, (acting) => setBios(acting, settings));
    },
  };
}
