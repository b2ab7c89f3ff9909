import type { TalosService } from "../port.ts";
import { type Ask, onlyMessage } from "./client.ts";
import { MachineService } from "./gen/machine_pb.ts";

/** Talos records this event when a health check begins to fail. `healthy` is false also for a service that has no check. */
const failedCheck = "Health check failed";

export const readServices = (ask: Ask, signal: AbortSignal | undefined): Promise<readonly TalosService[]> =>
  ask(MachineService, { operation: "services", signal }, async (calls, options) =>
    onlyMessage(await calls.serviceList({}, options)).services.map(({ events, health, id, state }) => {
      const message = events?.events.at(-1)?.msg.slice(0, 300);
      const healthy = health?.healthy || (message?.startsWith(failedCheck) ? false : undefined);
      return { name: id, state, ...(healthy !== undefined && { healthy }), ...(message && { message }) };
    }),
  );
