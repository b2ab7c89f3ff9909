import type { ConfigChoice } from "./config-hooks.ts";

/** What goes into a support bundle. */
export interface SupportOptions {
  readonly config: string;
  readonly out: string;
  /** The machines to cover in detail. If empty, those with problems come first. */
  readonly machines: readonly string[];
  /** A file with Lightsout's log. */
  readonly log?: string;
  /** Whether to run the checks of `doctor`, which contact the devices. */
  readonly doctor: boolean;
  /** Called before the checks of `doctor`, which run the site's functions. */
  readonly dropRoot?: ConfigChoice["dropRoot"];
  readonly version: string | undefined;
  /** Reads from the running server. */
  get<Answer>(path: string): Promise<Answer>;
}

export interface SupportResult {
  readonly file: string;
  readonly bytes: number;
  /** What could not be collected, and why. */
  readonly missing: readonly string[];
  /** Whether the secrets that the configuration refers to could be read, and so be searched for in messages. */
  readonly knowsSecrets: boolean;
}

/** How many machines a bundle covers in detail. */
export const maxSupportMachines = 20;
