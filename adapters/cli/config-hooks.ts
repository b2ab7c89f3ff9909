export const defaultConfig = "lightsout.yaml";

/** A problem, and what to do about it. */
export interface Advice {
  readonly message: string;
  readonly fix: string;
}

/** What a command needs of a configuration. */
export interface ConfigRequest {
  /** The file that the user has named. */
  readonly given?: string | undefined;
  /**
   * - `site`: the configuration that is in effect. That is the service's in its setup folder, and in a folder without a configuration.
   * - `optional`: the same for a command that also works without a configuration, so an empty folder does not select the service.
   * - `file`: only the file `given`.
   * - `store`: that file, and the store beside it.
   * - `api`: none, because the command asks a server. It only gets the warnings.
   */
  readonly use: "site" | "optional" | "file" | "store" | "api";
  /** How to apply this command to the service, if not with `--config`. */
  readonly forService?: string;
  /** The site of the Lightsout that commands ask, if it is on this host and answers. */
  servedSite(): Promise<string | undefined>;
}

/** The configuration that a command uses. */
export interface ConfigChoice {
  readonly file: string;
  readonly warnings: readonly Advice[];
  /** Set if the file is the service's, and this user has no access to the service's files. */
  readonly denied?: Advice;
  /** Continues as the service's user, for good. Call it before you run the site's code or write to the service's state folder. */
  readonly dropRoot?: () => void;
}
