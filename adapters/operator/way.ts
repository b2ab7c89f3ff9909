/** One way to switch a machine. */
export interface Way {
  /** Where `lightsout.yaml` has it. */
  readonly key: "bmc" | "mains";
  /** The kind of the `bmc`, or the outlets. */
  readonly name: string;
  readonly can: readonly string[];
  readonly proves: readonly string[];
  /** What a person must know who expects it to be a full BMC. */
  readonly limits: readonly string[];
}

/** What a way can do and prove, in one line. */
export const wayText = ({ can, limits, proves }: Way): string =>
  [`can ${can.join(", ") || "do nothing"}`, `proves ${proves.join(", ") || "nothing"}`, ...limits].join("; ");
