export interface ServiceOptions {
  /** The configuration to copy. Default: `lightsout.yaml`, which need not exist if the service has a configuration. */
  readonly config?: string | undefined;
  /** Changes nothing. */
  readonly plan: boolean;
  /** Replaces a unit that was edited or installed by hand. */
  readonly replaceUnit: boolean;
  /** Prints a line of progress. */
  say(line: string): void;
}

export interface ServiceResult {
  /** What was changed, or what would be with `plan`. */
  readonly steps: readonly string[];
  /** What was left as it is, and what the service will lack. */
  readonly notes: readonly string[];
  /** The configuration that the service reads. */
  readonly config: string;
  /** The URL of the running service, for a client on its host. */
  readonly url?: string;
  readonly planned: boolean;
}
