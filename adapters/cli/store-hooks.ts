import type { Login } from "./logins.ts";

export interface BackupOptions {
  readonly file: string;
  /** Default: `lightsout.yaml`, if there is one and no Lightsout is named. */
  readonly config?: string | undefined;
  /** Whether `--url` or `--site` names a Lightsout. */
  readonly isRemote: boolean;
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
  readonly warnings?: readonly string[];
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
