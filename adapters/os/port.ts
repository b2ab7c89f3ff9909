export { type Build, readBuild } from "./build.ts";
export { ImageNotFoundError } from "./image-not-found.ts";
export { type RollbackSources, talosRecord } from "./seen.ts";
export type * from "./talos-facts.ts";
export type * from "./talos-port.ts";

/** Checks over the network whether the operating system of a machine responds. */
export interface Os {
  /**
   * Checks whether the kubelet and the Talos API respond. Any real response (a TLS handshake, an HTTP status) counts; a TCP accept alone
   * does not. An unreachable address counts as no response. The result is empty when no address is known, because then nothing was checked.
   */
  signsOfLife(machine: string, signal?: AbortSignal): Promise<SignOfLife[]>;
  /** Whether `signsOfLife` knows an address to check. Sends nothing. */
  hasAddress(machine: string): boolean;
  /** Tries a machine's `alive` once. Throws `LO_ALIVE` if it cannot be tried; that does not mean that the machine is silent. */
  probe(sign: string, signal?: AbortSignal): Promise<Probed>;
}

export interface SignOfLife extends Probed {
  readonly service: "kubelet" | "talos";
  /** The connection was refused. That is no response of the service, but suggests a kernel that still runs. */
  readonly refused?: true;
}

/** The result of one try to reach a machine. */
export interface Probed {
  readonly answered: boolean;
  /** What was seen: `"TLS, CN=…"`, `"ECONNREFUSED"`, `"no answer in 3s"`. */
  readonly seen: string;
}
export { type WrongDate, wrongDateRemedy, wrongDateText } from "./wrong-date.ts";
