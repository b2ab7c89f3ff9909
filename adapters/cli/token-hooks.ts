import type { Role } from "../operator/port.ts";
import type { Login } from "./logins.ts";

/** An item of `http.tokens`, as it is written. */
export interface TokenEntry {
  readonly name: string;
  readonly role: Role;
  readonly program?: boolean;
  readonly expires?: string;
  readonly sha256: string;
}

/** The result of adding a token to a configuration file. */
export interface AddedToken {
  readonly site: string;
  /** How this host reaches the API. */
  readonly local: Login;
  /** `http.url`, or else the address of the listener. */
  readonly url: string;
  /** The admin token that was added too, because the first token ends the owner's access without one. */
  readonly owner?: { readonly name: string; readonly token: string };
  readonly warnings: readonly string[];
}
