import { readFile } from "node:fs/promises";
import type { Socket } from "node:net";
import { oneAtATime } from "#events";

/**
 * The TCP sockets of this host, IPv4 and IPv6. The paths below `self` are readable even for a service that can see nothing else of /proc.
 */
const files = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];

/** The user id that Linux reports for a user that it cannot map. */
const nobody = 65_534;

/** The users of each connection, by local and remote port. Empty on systems that do not report them; only Linux does. */
type Owners = ReadonlyMap<string, readonly number[]>;

/**
 * Finds the user of this host that has the other end of a connection open; `undefined` if that is root or this process's own user, and if
 * the system does not report users.
 *
 * @param own the user of this process
 */
export function createUserLookup(
  own = process.getuid?.(),
): (socket: Pick<Socket, "localPort" | "remotePort">) => Promise<number | undefined> {
  const inTurn = oneAtATime();
  let next: Promise<Owners> | undefined;
  /**
   * Returns users that were read after the call, so that new connections are included. The kernel goes through all sockets for each read,
   * so callers that wait at the same time share one.
   */
  const owners = (): Promise<Owners> => {
    next ??= inTurn(() => {
      next = undefined;
      return readOwners();
    });
    return next;
  };
  return async ({ localPort, remotePort }) => {
    const known = await owners();
    if (known.size === 0) return undefined;
    // No user has the other end open: the connection was closed, or its other end is not on this host.
    const users = known.get(`${remotePort} ${localPort}`) ?? [nobody];
    return users.find((user) => user !== 0 && user !== own);
  };
}

async function readOwners(): Promise<Owners> {
  const texts = await Promise.all(files.map((file) => readFile(file, "utf8").catch(() => "")));
  const found = new Map<string, readonly number[]>();
  const port = (address = "") => Number.parseInt(address.slice(address.indexOf(":") + 1), 16);
  for (const line of texts.flatMap((text) => text.split("\n").slice(1))) {
    // `0: 0100007F:C350 0100007F:1D38 01 …:… …:… … 1000 0 5974`: number, local address, remote address, state, queues, timer,
    // retransmissions, user, timeout, inode. A socket that its user has closed has the inode 0 and is listed as root's.
    const [, near, far, , , , , user, , inode] = line.trim().split(/\s+/);
    if (inode === undefined) continue;
    const ports = `${port(near)} ${port(far)}`;
    found.set(ports, [...(found.get(ports) ?? []), inode === "0" ? nobody : Number(user)]);
  }
  return found;
}
