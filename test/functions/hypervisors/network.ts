// The network between the real Proxmox driver and the simulated API, in fake time.
import type { Exchange, HttpAnswer, Transport } from "#adapters/power/http.ts";
import { type Clock, DeviceError } from "#events";
import type { DeviceAnswer, DeviceRequest } from "#test/lab/https-device.ts";
import { refuse, targetOf } from "#test/lab/proxmox-api.ts";

const oneWayMs = 25;
const connectTimeoutMs = 10_000;
/** pve-http-server waits so long for the node to which it forwards a request. */
const forwardTimeoutMs = 30_000;

export interface Endpoints {
  nodeAt(address: string): string;
  isUp(node: string): boolean;
  /** Whether requests about this VM get no answer. */
  isDropped(vmid: number): boolean;
  answer(request: DeviceRequest, at: string, machine: string): DeviceAnswer;
}

export function createTransport({ answer, isDropped, isUp, nodeAt }: Endpoints, clock: Clock): Transport {
  const exchange = async (machine: string, origin: string, request: Exchange): Promise<HttpAnswer> => {
    const { body = "", changes, gate, headers = {}, method, path, signal } = request;
    const url = new URL(path, origin);
    const at = nodeAt(url.hostname);
    const unsent = { target: machine, operation: `${method} ${path}`, effect: "none" } as const;
    const notConnected = (): never => {
      throw new DeviceError("LO_BMC_UNREACHABLE", unsent, "no connection in time", { hint: "Check the BMC's address, power and network" });
    };
    const notAnswered = (): never => {
      throw new DeviceError("LO_BMC_TIMEOUT", { ...unsent, effect: changes ? "unknown" : "none" }, "no answer in time");
    };

    await clock.sleep(oneWayMs, signal).catch(notConnected);
    if (!isUp(at)) await clock.sleep(connectTimeoutMs, signal).finally(notConnected);
    await gate?.();
    const { node = at, vmid } = targetOf(url);
    const arrives = isUp(node) && !isDropped(vmid);
    const reply = arrives ? answer({ body, headers, method, url }, at, machine) : refuse(595, "Connection timed out");
    const text = JSON.stringify(reply.body);
    await clock.sleep(arrives ? oneWayMs : forwardTimeoutMs, signal).catch(notAnswered);
    return { status: reply.status, reason: reply.reason ?? "OK", header: (name) => reply.headers?.[name], text };
  };

  return {
    nextTurn: () => clock.sleep(0),
    connect(machine, address) {
      const origin = `https://${address}`;
      return { origin, exchange: (request) => exchange(machine, origin, request), close: async () => undefined };
    },
  };
}
