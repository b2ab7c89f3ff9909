/** The result of a reload of the configuration and the site's functions. */
export interface Reloaded {
  /** What has changed, such as `adds gpu-05`. */
  readonly changes: readonly string[];
  /** The warnings about the new configuration, and what clients must know, such as a new address. */
  readonly warnings: readonly string[];
  /** If nothing has changed: the last reload that changed something. `at` is ISO 8601. */
  readonly lastChange?: { readonly at: string; readonly changes: readonly string[] };
  /** The store is NATS, so there may be other instances. They were not reloaded. */
  readonly sharedStore: boolean;
}
