/** Resolves host names, and remembers their last addresses. */
export interface Resolver {
  /** Looks these names up again. Never rejects, and returns early if DNS does not answer. */
  refresh(names: readonly string[], signal?: AbortSignal): Promise<void>;
  /** The last known addresses of a name, without a lookup. An IP address resolves to itself. */
  known(host: string): readonly string[];
  /** The error code of a name's last lookup, if that failed. `ETIMEOUT` while it waits for a DNS server that does not answer. */
  failureOf(name: string): string | undefined;
  /** The addresses of this host's DNS servers, including those behind a local stub. */
  servers(): Promise<readonly string[]>;
  /** Saves the addresses for the next start, if they have changed. Returns false if they cannot be written. */
  save(): boolean;
}
