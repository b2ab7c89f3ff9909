import type { SecureContextOptions } from "node:tls";
import type { Clock } from "#events";
import type { TalosPresence } from "../port.ts";
import { wrongDateRemedy, wrongDateText } from "../wrong-date.ts";
import { type Handshake, maintenanceName, PeerError, type TalosAddress, tlsHandshake } from "./handshake.ts";

/** Identifies the peer by its certificate. */
function judgePeer(handshake: Pick<Handshake, "trusted" | "why" | "name" | "wrongDate">): TalosPresence {
  if (handshake.trusted) return { is: "ours", seen: "a certificate signed by the cluster's CA" };
  const { name, why, wrongDate } = handshake;
  if (wrongDate) return { is: "foreign", seen: wrongDateText(wrongDate), wrongDate };
  const seen = name === undefined ? "a certificate without a name" : `a certificate for ${name}`;
  if (name === maintenanceName) return { is: "maintenance", seen };
  return { is: "foreign", seen: `${seen}, which Lightsout does not trust (${why || "no certificate"})` };
}

/** Throws unless the peer is a machine of our cluster. */
export function verifyOurs(handshake: Handshake): void {
  const { is, seen, wrongDate } = judgePeer(handshake);
  if (wrongDate) throw new PeerError(`it presented ${seen}`, wrongDateRemedy);
  if (is === "maintenance")
    throw new PeerError(
      "the machine is in maintenance mode: it has no configuration",
      "Apply its configuration first, or find out why the configuration is gone",
    );
  if (is === "foreign")
    throw new PeerError(`it presented ${seen}`, "Check that the address belongs to this machine and the talosconfig to its cluster");
}

/** Throws unless the peer presents itself as Talos without a configuration. If a fingerprint is given, the peer's key must match it. */
export function verifyMaintenance(handshake: Handshake, fingerprint: string | undefined): void {
  const { is, seen } = judgePeer(handshake);
  if (is !== "maintenance") {
    throw new PeerError(
      `it is not in maintenance mode: it presented ${seen}`,
      "It already has a configuration; to install another one, wipe the machine first",
    );
  }
  const shown = fingerprint === undefined ? undefined : handshake.fingerprint;
  if (shown !== fingerprint) {
    throw new PeerError(
      `its key has the fingerprint ${shown}, expected ${fingerprint}`,
      "The machine generates a new key at every boot: read the fingerprint again",
    );
  }
}

/** Does a TLS handshake and closes the connection. */
export async function askPresence(
  address: TalosAddress,
  tls: SecureContextOptions,
  limits: { clock: Clock; timeoutMs: number; signal: AbortSignal | undefined },
): Promise<TalosPresence> {
  try {
    const handshake = await tlsHandshake(address, tls, limits);
    try {
      return judgePeer(handshake);
    } finally {
      handshake.socket.destroy();
    }
  } catch (error) {
    limits.signal?.throwIfAborted();
    const { code, message } = error as NodeJS.ErrnoException;
    return { is: "silent", seen: code ?? message };
  }
}
