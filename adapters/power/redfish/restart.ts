import { admit, DeviceError, powerFailureOf, present, raceAbort, UnsupportedError, withTimeout } from "#events";
import { type Fields, timeOf } from "../fields.ts";
import type { Activity, Power, RestartRoute } from "../port.ts";
import { controllerTypes, offered, unsupported } from "./acts.ts";
import type { Client } from "./client.ts";
import type { Service } from "./discovery.ts";
import { assertIdentity } from "./identity.ts";
import { optional } from "./optional.ts";
import { follow } from "./outcome.ts";
import { accepted } from "./reply.ts";
import { createSession, type RedfishOptions, type Session } from "./session.ts";

interface Reading {
  readonly service: Service;
  readonly system: Fields;
}

type Route = RestartRoute & { readonly send: Power["resetController"] };

const verb = "reset-controller";
/** If there is another route, Redfish counts as hung after this long. */
const hungMs = 10_000;

/** A restart cannot fix a rejected login, another certificate or another machine. */
function isHang(error: unknown): boolean {
  const { cause } = powerFailureOf(error);
  return error instanceof DeviceError && error.code !== "LO_BMC_IDENTITY" && cause !== "login" && cause !== "certificate";
}

/**
 * Restarts a BMC by the first route that answers: Redfish, IPMI, or the manager resource alone. The route is chosen by reads, so a request
 * whose answer is lost is never repeated on another one.
 */
export function createRestart(
  options: RedfishOptions,
  usual: Session,
  readActivity: (client: Client, reading: Reading, signal: AbortSignal) => Promise<Activity>,
): Required<Pick<Power, "restartRoute" | "resetController" | "close">> {
  const { admin, clock, expect, machine, restartOverIpmi, tls } = options;
  let adminSession: Session | undefined;
  let ipmi: Power | undefined;

  const session = (): Session => {
    adminSession ??= admin && createSession({ ...options, ...admin }, () => undefined);
    return adminSession ?? usual;
  };

  const refusal = (code: "LO_BMC_BUSY" | "LO_BMC_REFUSED", message: string, hint: string): DeviceError =>
    new DeviceError(code, { target: machine, operation: verb, effect: "none" }, message, { hint });

  const overRedfish = ({ service, system }: Reading, manager: Fields | undefined): Route => {
    assertIdentity(machine, verb, system, expect);
    const action = service.managerReset;
    const type = offered(action, controllerTypes);
    if (action === undefined || type === undefined) throw unsupported(machine, verb, controllerTypes, action);
    const send: Route["send"] = (permit) =>
      session().alone(async (client) => {
        const { signal } = permit;
        const body = { ResetType: type };
        const reply = await client.change({ method: "POST", path: action.target, body, gate: () => permit.gate(), signal });
        if (reply.status === 403)
          throw refusal("LO_BMC_REFUSED", `the BMC answered ${reply.summary}`, "Set bmc.admin to an account with the Administrator role");
        accepted(reply, { target: machine, operation: verb, changes: true });
        return { did: "sent", answer: await follow(reply, { machine, operation: verb, client, clock, signal }) };
      });
    return { protocol: "Redfish", send, ...present({ startedAt: timeOf(manager, "LastResetTime") }) };
  };

  const bySystem = async (signal: AbortSignal): Promise<Route> => {
    const { extras, reads, system } = session();
    const reading = await system(reads, signal);
    return overRedfish(reading, await optional(extras, signal, { skipBusy: true }).one(reading.service.manager));
  };

  const byIpmi = async (signal: AbortSignal): Promise<Route | undefined> => {
    ipmi ??= restartOverIpmi?.();
    if (!ipmi?.restartRoute) return undefined;
    const route = await ipmi.restartRoute(signal);
    return { ...route, send: ipmi.resetController, isFlashing: (await ipmi.activity(signal)).firmwareUpdate };
  };

  /** The certificate shows that this is still the BMC whose system was read earlier. */
  const byManager = async (signal: AbortSignal): Promise<Route | undefined> => {
    const service = usual.lastService();
    if (service?.manager === undefined || "plain" in tls) return undefined;
    const client = session().reads;
    const reading = { service, system: service.shape };
    const route = overRedfish(reading, (await client.get(service.manager, signal)).body);
    return { ...route, isFlashing: (await readActivity(client.withProof(service.manager), reading, signal)).firmwareUpdate };
  };

  const findRoute = async (signal: AbortSignal): Promise<Route> => {
    const inTime = restartOverIpmi || usual.lastService() ? withTimeout(signal, hungMs) : signal;
    try {
      return await raceAbort(bySystem(inTime), inTime);
    } catch (error) {
      if (!inTime.aborted && !isHang(error) && !(error instanceof UnsupportedError)) throw error;
      const about = { target: machine, operation: verb, effect: "none" } as const;
      let failure = inTime.aborted ? new DeviceError("LO_BMC_TIMEOUT", about, "Redfish does not answer") : error;
      for (const find of [byIpmi, byManager]) {
        const route = await find(signal).catch((next: unknown) => {
          if (!(next instanceof DeviceError) || next.code === "LO_BMC_IDENTITY") throw next;
          if (!isHang(next)) failure = next;
        });
        if (route) return route;
      }
      throw failure;
    }
  };

  return {
    async restartRoute(signal) {
      const { send: _, ...route } = await findRoute(signal);
      return route;
    },
    async resetController(permit) {
      admit(permit, machine, verb);
      const { isFlashing, send } = await findRoute(permit.signal);
      if (isFlashing) throw refusal("LO_BMC_BUSY", "the BMC reports a firmware update", "Wait until the update has ended");
      return send(permit);
    },
    close: async () => void (await Promise.all([adminSession?.close(), ipmi?.close()])),
  };
}
