import { type Clock, DeviceError, type DeviceErrorCode, type Permit } from "#events";
import { jsonOf } from "../../json-of.ts";
import { at, type Fields, text } from "../fields.ts";
import { createGovernor } from "../governor.ts";
import { createConnection, type Exchange, type Timeouts } from "../http.ts";
import type { TlsCheck } from "../tls.ts";

/** How to reach one node of a Proxmox cluster. It passes requests on to the others. */
export interface ApiOptions {
  /** Named in errors, and the key of the pinned certificate. */
  readonly machine: string;
  /** Host and port, as in a URL. */
  readonly address: string;
  /** The token's id: `user@realm!name`. */
  readonly user: string;
  /** The token's secret. */
  readonly password: string;
  readonly tls: TlsCheck;
  readonly clock: Clock;
  readonly spacingMs?: number;
  readonly timeouts?: Timeouts;
}

/** The API of Proxmox VE (pve.proxmox.com/pve-docs/api-viewer). Calls return the `data` of the answer. */
export interface Api {
  get(path: string, signal?: AbortSignal, mostBytes?: number): Promise<unknown>;
  /** Passes the permit's gate and sends one request. */
  change(method: "POST" | "PUT", path: string, body: Fields, permit: Permit): Promise<unknown>;
  close(): Promise<void>;
}

export function createApi(options: ApiOptions): Api {
  const { machine, password, user } = options;
  const http = createConnection(options);
  const governor = createGovernor(options);
  const login = { authorization: `PVEAPIToken=${user}=${password}` };

  const send = async (request: Exchange): Promise<unknown> => {
    const operation = `${request.method} ${request.path}`;
    const headers = { ...login, ...(request.body !== undefined && { "content-type": "application/json" }) };
    const reply = await governor.turn(operation, () => http.exchange({ ...request, path: `/api2/json${request.path}`, headers }));
    const body = jsonOf(reply.text);
    const data = at(body, "data");
    if (reply.status === 200 && (data !== undefined || request.changes)) return data;
    // Proxmox puts its reason into the status line, and newer versions into the body too.
    const reason = (text(body, "message") ?? reply.reason).replaceAll(password, "***");
    const said = `${reply.status} ${reason.replace(/\s+/g, " ").slice(0, 300)}`;
    const { code, hint } = judge(reply.status, said);
    const refused = reply.status < 500 || changedNothing(said);
    const about = { target: machine, operation, effect: request.changes && !refused ? "unknown" : "none" } as const;
    throw new DeviceError(code, about, `Proxmox answered ${said}`, hint === undefined ? {} : { hint });
  };

  return {
    get: (path, signal, mostBytes) => send({ method: "GET", path, signal, mostBytes }),
    change: (method, path, body, permit) =>
      send({ method, path, body: JSON.stringify(body), changes: true, gate: () => permit.gate(), signal: permit.signal }),
    close: () => http.close(),
  };
}

/** Whether Proxmox refuses because a backup, a migration or another task has the VM. */
export const isLocked = (said: string): boolean => /is locked|can't lock file/.test(said);

/** Whether the node that was asked does not have the VM. */
export const isElsewhere = (said: string): boolean => /Configuration file '[^']*' does not exist/.test(said);

/** Whether this is one of the checks that Proxmox makes before it touches a VM (qemu-server, PVE/API2/Qemu.pm). */
export const changedNothing = (said: string): boolean =>
  isLocked(said) || isElsewhere(said) || /already running|not running|is paused|no quorum|checksum mis|modified configuration/.test(said);

function judge(status: number, said: string): { code: DeviceErrorCode; hint?: string } {
  if (status === 401) return { code: "LO_BMC_AUTH", hint: "Check the token's id in bmc.user, its secret in bmc.password, and its expiry" };
  if (status === 403) return { code: "LO_BMC_REFUSED", hint: "Give the token that right; `lightsout doctor` lists what it lacks" };
  if (status === 200) return { code: "LO_BMC_PROTOCOL", hint: "Check that Proxmox VE answers at this address and port" };
  // pveproxy answers 595 to 599 if it cannot pass a request on.
  if (status >= 595) return { code: "LO_BMC_UNREACHABLE", hint: "The VM's node does not answer, and the VM may still run there" };
  return isLocked(said) ? { code: "LO_BMC_BUSY", hint: "Try again when its task has ended" } : { code: "LO_BMC_REFUSED" };
}
