import { DeviceError } from "#events";
import type { DriverOptions, Life } from "../driver.ts";
import type { Fields } from "../fields.ts";
import type { Downloads } from "../firmware/downloads.ts";
import { createGovernor } from "../governor.ts";
import type { HttpDevice } from "../http.ts";
import { createPassword, type PasswordSource } from "../password.ts";
import type { Power, PowerStatus } from "../port.ts";
import { createAuth, type RedfishAuth } from "./auth.ts";
import { createChassisCheck } from "./chassis-power.ts";
import { type Client, createClient } from "./client.ts";
import type { Service } from "./discovery.ts";
import { createDiscoveryCache } from "./discovery-cache.ts";
import { readPower } from "./front-panel.ts";
import { createHttp } from "./http.ts";
import { type Expected, isUncheckable } from "./identity.ts";
import { accepted, isPartialResource, type Reply } from "./reply.ts";

/** Everything needed to talk to one machine's BMC. */
export interface RedfishOptions extends HttpDevice, Pick<DriverOptions, "machineClock"> {
  /** Default `auto`. */
  readonly auth?: RedfishAuth;
  /** The expected identity. A BMC that reports another one is refused. */
  readonly expect: Expected;
  /** Asked where the BMC reads the power from an LED, contradicts itself, or reports that the machine is in its firmware. */
  readonly life?: Life;
  /** How long a start of the machine may take. */
  readonly bootMs?: number;
  /** Creates the IPMI client for the same BMC and login, which carries the serial console. */
  readonly overIpmi?: (port: number) => Power;
  /** The server from which BMCs download firmware images, if the site has one. */
  readonly downloads?: (() => Downloads | undefined) | undefined;
  /** Creates the IPMI client that restarts the BMC while Redfish hangs. */
  readonly restartOverIpmi?: () => Power;
  /** The account that restarts the BMC. Default: the usual one. */
  readonly admin?: PasswordSource & { readonly user: string };
  /** Timeout of one read with all its requests, in real milliseconds. Default 120 000. */
  readonly readMs?: number;
}

/** One login and one discovery, shared by the connection for reads and the connections for single acts. */
export interface Session {
  readonly reads: Client;
  /** `reads`, for every resource but the system: one that is denied says nothing about the login. */
  readonly extras: Client;
  /** Runs `work` on its own connection. */
  alone<T>(work: (client: Client) => Promise<T>): Promise<T>;
  /** The resources of the machine. Discovered once, and again when the BMC may have changed. */
  service(client: Client, signal?: AbortSignal): Promise<Service>;
  /** The last discovery that succeeded, however old. */
  lastService(): Service | undefined;
  /** The current system resource. */
  system(client: Client, signal?: AbortSignal): Promise<{ service: Service; system: Fields; reply: Reply }>;
  /** The power state of a system that was just read, checked against the other sources that this BMC needs. */
  power(reading: Parameters<typeof readPower>[0], signal?: AbortSignal): Promise<PowerStatus>;
  close(): Promise<void>;
}

/**
 * Nothing is sent before the first read or act.
 *
 * @param saw gets every reading of the system
 */
export function createSession(options: RedfishOptions, saw: (system: Fields, service: Service) => void): Session {
  const { machine, address, tls, user, clock, expect, tap } = options;
  const password = createPassword(options);
  const governor = createGovernor(options, password);
  const auth = createAuth({ machine, user, password, governor, clock, ...(options.auth ? { mode: options.auth } : {}) });
  const open = () =>
    createHttp({ machine, address, tls, tap, secret: password.current, ...(options.timeouts ? { timeouts: options.timeouts } : {}) });
  const http = open();
  const reads = createClient({ machine, http, auth, governor, clock });
  const discovery = createDiscoveryCache(machine, expect, clock);
  const checkChassis = createChassisCheck(options.machineClock ?? clock, options.life);
  let closed = false;

  const assertOpen = () => {
    if (!closed) return;
    throw new DeviceError("LO_BMC_UNREACHABLE", { target: machine, operation: "connect", effect: "none" }, "this connection was closed");
  };
  const service = async (client: Client, signal?: AbortSignal) => {
    assertOpen();
    return discovery.service(client, signal);
  };
  return {
    reads,
    extras: reads.withProof(() => discovery.last()?.system),
    async alone(work) {
      const client = createClient({ machine, http: open(), auth, governor, clock });
      try {
        return await work(client);
      } finally {
        await client.close();
      }
    },
    service,
    lastService: discovery.last,
    async system(client, signal) {
      const found = await service(client, signal);
      try {
        const { body, reply } = await client.get(found.system, signal);
        // A system that comes with an error may lack the very value that identifies the machine.
        if (isPartialResource(reply) && isUncheckable(body, expect))
          accepted(reply, { target: machine, operation: `GET ${found.system}`, changes: false });
        password.accepted();
        discovery.systemAnswered();
        saw(body, found);
        return { service: found, system: body, reply };
      } catch (error) {
        // A caller that gives up says nothing about the BMC.
        if (!signal?.aborted) discovery.systemFailed(error);
        throw error;
      }
    },
    async power(reading, signal) {
      const status = await readPower(reading, options.life, signal);
      return checkChassis(status, reading.client, reading.service, signal);
    },
    async close() {
      if (closed) return;
      closed = true;
      await auth.close(http);
      await reads.close();
    },
  };
}
