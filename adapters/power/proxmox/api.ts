import { DeviceError, type DeviceErrorCode, excerpt, jsonOf, type Permit } from "#events";
import { at, type Fields, text } from "../fields.ts";
import { createGovernor } from "../governor.ts";
import { createConnection, type Exchange, type HttpDevice } from "../http.ts";
import { createPassword } from "../password.ts";

export const mayStillRun = "The VM may still run on its unreachable host";

/** The API of Proxmox VE (pve.proxmox.com/pve-docs/api-viewer). Calls return the `data` of the answer. */
export interface Api {
  get(path: string, signal?: AbortSignal, maxBytes?: number): Promise<unknown>;
  /** Passes the permit's gate and sends one request. */
  change(method: "POST" | "PUT", path: string, body: Fields, permit: Permit): Promise<unknown>;
  close(): Promise<void>;
}

/** Talks to one node, which passes requests on to the others. `user` is the id of a token (`user@realm!name`), and `password` its secret. */
export function createApi(options: HttpDevice): Api {
  const { machine, user } = options;
  const http = createConnection({ ...options, whenSilent: "Check the Proxmox host's address, power and network" });
  const governor = createGovernor(options);
  const token = createPassword(options);

  const send = async (request: Exchange): Promise<unknown> => {
    const operation = `${request.method} ${request.path}`;
    const password = token.current();
    const headers = {
      authorization: `PVEAPIToken=${user}=${password}`,
      ...(request.body !== undefined && { "content-type": "application/json" }),
    };
    const exchange = () => http.exchange({ ...request, path: `/api2/json${request.path}`, headers });
    const reply = await governor.turn(operation, exchange, request.signal);
    // Proxmox locks no token, so a rejected one stays in use until its file changes.
    const isRotated = reply.status === 401 && (token.renew() || token.current() !== password);
    if (isRotated && !request.changes) return send(request);
    const body = jsonOf(reply.text);
    const data = at(body, "data");
    if (reply.status === 200 && (data !== undefined || request.changes)) return data;
    // Proxmox puts its reason into the status line, and newer versions into the body too.
    const reason = (text(body, "message") ?? reply.reason).replaceAll(password, "***");
    const message = `${reply.status} ${excerpt(reason, 300)}`;
    const { code, hint } = judge(reply.status, message);
    const refused = reply.status < 500 || changedNothing(message);
    const about = { target: machine, operation, effect: request.changes && !refused ? "unknown" : "none" } as const;
    throw new DeviceError(code, about, `Proxmox answered ${message}`, {
      ...(hint !== undefined && { hint }),
      isTemporary: isTemporary(message),
    });
  };

  return {
    get: (path, signal, maxBytes) => send({ method: "GET", path, signal, maxBytes }),
    change: (method, path, body, permit) =>
      send({ method, path, body: JSON.stringify(body), changes: true, gate: () => permit.gate(), signal: permit.signal }),
    close: () => http.close(),
  };
}

/** Whether Proxmox refuses because a backup, a migration or another task has the VM. */
export const isLocked = (message: string): boolean => /is locked|can't lock file/.test(message);

/** Whether the node that was asked does not have the VM. */
export const isElsewhere = (message: string): boolean => /Configuration file '[^']*' does not exist/.test(message);

/** Whether a refusal passes by itself: after a task, a migration, a loss of quorum, or somebody else's change of the configuration. */
export const isTemporary = (message: string): boolean =>
  isLocked(message) || isElsewhere(message) || /no quorum|checksum mis|modified configuration/.test(message);

/** Whether this is one of the checks that Proxmox makes before it touches a VM (qemu-server, PVE/API2/Qemu.pm). */
export const changedNothing = (message: string): boolean => isTemporary(message) || /already running|not running|is paused/.test(message);

function judge(status: number, message: string): { code: DeviceErrorCode; hint?: string } {
  if (status === 401) return { code: "LO_BMC_AUTH", hint: "Check the token's id in bmc.user, its secret in bmc.password, and its expiry" };
  if (status === 403)
    return { code: "LO_BMC_REFUSED", hint: "Grant the token that privilege; `lightsout doctor` lists the missing privileges" };
  if (status === 200) return { code: "LO_BMC_PROTOCOL", hint: "Check that Proxmox VE answers at this address and port" };
  // pveproxy answers 595 to 599 if it cannot pass a request on.
  if (status >= 595) return { code: "LO_BMC_UNREACHABLE", hint: mayStillRun };
  return isLocked(message) ? { code: "LO_BMC_BUSY", hint: "Try again when its task has ended" } : { code: "LO_BMC_REFUSED" };
}
