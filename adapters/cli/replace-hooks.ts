import type { MachineRow } from "#adapters/operator/port.ts";

/** The values that change with a mainboard. */
export interface Board {
  readonly uuid?: string | undefined;
  readonly serial?: string | undefined;
  readonly macs: readonly string[];
  /** The SHA-256 fingerprint of the BMC's certificate, if it is pinned. */
  readonly certificate?: string | undefined;
}

/** A BMC's certificate that is not the pinned one. */
export interface NewCertificate {
  readonly address: string;
  readonly pinned: string | undefined;
  readonly fingerprint: string;
  readonly subject: string;
}

export interface ReplaceOptions {
  readonly config: string;
  readonly machine: string;
  /** The fingerprint that the certificate must have. */
  readonly pin?: string | undefined;
  /** Used instead of the MAC addresses that the BMC lists. */
  readonly macs?: readonly string[] | undefined;
  /** The site and all machines of the running Lightsout. */
  readonly site: string;
  readonly fleet: readonly MachineRow[];
  /** Throws unless the user confirms the certificate. No password is sent before it returns. */
  confirmCertificate(certificate: NewCertificate): Promise<void>;
  readonly askSecret: ((question: string) => Promise<string>) | undefined;
}

/** A checked replacement that is not saved yet. */
export interface Replacement {
  readonly before: Board;
  readonly after: Board;
  readonly changed: readonly (keyof Board)[];
  readonly notes: readonly string[];
  /** The file that lists the machine. */
  readonly file: string;
  /** The certificate is pinned in the store, not in the file. */
  readonly isPinStored: boolean;
  save(): Promise<void>;
}
