import type { ConfigChoice } from "./config-hooks.ts";
import type { Login } from "./logins.ts";

export interface BackupOptions {
  readonly file: string;
  /** Without a configuration, the Lightsout of `target` makes the backup. */
  readonly config?: string | undefined;
  readonly denied?: ConfigChoice["denied"];
  /** The value of `--token`. */
  readonly token?: string | undefined;
  /** The Lightsout that other commands ask. */
  target(): Login;
}

interface Transferred {
  readonly file: string;
  readonly site: string;
  /** When the backup was made. ISO 8601. */
  readonly at: string;
  readonly records: number;
}

export interface BackupResult extends Transferred {
  readonly from: string;
  readonly bytes: number;
  /** How many records were left out because no worker of the site has written them. */
  readonly foreign: number;
}

export interface RestoreOptions {
  readonly file: string;
  readonly config: string;
  /** A person says that the Lightsout of the backup is stopped. */
  readonly stopped: boolean;
  /** Called once the backup is open, so that the service's user owns the new store. */
  readonly dropRoot?: ConfigChoice["dropRoot"];
}

export interface RestoreResult extends Transferred {
  readonly into: string;
  readonly openRuns: number;
}

/** What the commands need from the program that runs them. */
export interface StoreHooks {
  backup(asked: BackupOptions): Promise<BackupResult>;
  restore(asked: RestoreOptions): Promise<RestoreResult>;
}
