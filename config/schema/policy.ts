import { z } from "zod";
import type { Role } from "#adapters/http/mod.ts";
import { duration, watts } from "#adapters/quantities.ts";
import { choice, flag, path, Refused, section, text, value, word } from "#adapters/values.ts";
import type { ApprovalKind, Approvals } from "#events";
import { cron, quiet } from "./schedule.ts";
import { storage } from "./storage.ts";
import { maxUnavailable } from "./upgrade.ts";

const whoAgrees = choice(["anybody", "somebody-else"], { somebody: "Write somebody-else" }).prefault("anybody");

const decimal = /^\d{1,6}(\.\d{1,6})?$/;
const price = value(
  "a number such as 0.27",
  (given) => (decimal.test(given) ? Number(given) : new Refused("is not a price", "Write a number such as 0.27, without a currency")),
  word(decimal, "0.27"),
);

/** Settings of a site for functions that work on many machines. */
export const policies = {
  upgrade: section({
    soak: duration("7d").prefault("10m").describe("How long the first machine of a rollout must stay healthy."),
    within: duration("4h").prefault("30m").describe("Timeout for each machine."),
    waitForJobs: duration("30d")
      .optional()
      .describe(
        "How long a cordoned machine waits for its running Jobs before an upgrade, a configuration change or a firmware update drains it; default: no wait.",
      ),
    propose: flag
      .optional()
      .describe(
        "Propose a rollout for approval when a declared version, schematic or configuration differs from the running one; default false.",
      ),
    maxUnavailable: maxUnavailable
      .optional()
      .describe(
        "Maximum number of unavailable workers in a rollout, after the canaries: a number, or a percentage such as 10%; default 1. Also limits simultaneous restarts by your own functions and programs.",
      ),
  })
    .prefault({})
    .describe("Talos upgrade settings."),
  coldStart: section({
    pools: z.array(text("the name of a pool")).default([]).describe("The order in which pools are powered on."),
    stagger: duration("1h").prefault("15s").describe("Delay between machines, to limit inrush current."),
  })
    .prefault({})
    .describe("How a cold start brings everything back after a power failure."),
  watts: section({
    limit: watts(100_000_000).optional().describe("Power limit for all machines combined, in watts."),
    perRack: watts(100_000_000).optional().describe("Power limit for each rack, in watts."),
    price: price.optional().describe("Price per kWh."),
  })
    .optional()
    .describe("Power metering and limits. A machine is not powered on if that would exceed a limit."),
  quiet: quiet
    .optional()
    .describe(
      "Quiet hours, during which drills, upgrades and notifications that are not urgent wait: a time span such as 22:00-07:00 or Fri 12:00-Mon 09:00, or a list of them.",
    ),
  drift: section({
    schedule: cron.optional().describe("When running machines are compared with their declared configuration; default never."),
    repair: z
      .array(choice(["labels", "taints"]))
      .default([])
      .describe("Which drift is corrected without approval."),
  })
    .prefault({})
    .describe("Detection of machines that have drifted from their declared configuration."),
  cni: section({
    manifests: z.array(path).min(1).optional().describe("Manifests to apply to the new cluster."),
    command: z
      .array(text("a program and its arguments"))
      .min(1)
      .optional()
      .describe("A command that installs the CNI, with its arguments."),
  })
    .transform(({ manifests, command }, context) => {
      if (manifests && !command) return { manifests };
      if (command && !manifests) return { command };
      const message = command ? "manifests and command cannot be used together" : "No method for installing the CNI is set";
      context.addIssue({ code: "custom", message, params: { fix: "Set manifests: [file] or command: [program]" }, input: undefined });
      return z.NEVER;
    })
    .optional()
    .describe("How to install the CNI in a new cluster: manifests or a command."),
  serving: choice(["report", "approve"])
    .prefault("report")
    .describe(
      "Kubelet serving certificate requests: report them, or approve those that Talos confirms (requires the role in `lightsout file rbac-approve.yaml`).",
    ),
  approvals: section({
    wipes: whoAgrees.describe("Who may approve operations that wipe a machine's disks: rebuild, install, bootstrap, restore."),
    fleet: whoAgrees.describe("Who may approve operations on many machines: a rollout, a Kubernetes upgrade, a cold start."),
  })
    .prefault({})
    .describe("Who may approve operations that are hard to undo."),
  storage: storage.prefault("auto").describe("Storage systems that the machines use. A single word is shorthand for `replicated`."),
};

/** The parsed `policies`. */
export type Policies = { readonly [Key in Exclude<keyof typeof policies, "cni" | "watts" | "quiet">]: z.output<(typeof policies)[Key]> } & {
  readonly watts?: z.output<typeof policies.watts>;
  readonly quiet?: z.output<typeof policies.quiet>;
  /** How the pods of a new cluster get a network. */
  readonly cni?: NonNullable<z.output<(typeof policies)["cni"]>>;
};

/** Names in a list of pools that are not a pool of this site. */
export const unknownPools = (pools: readonly string[], known: ReadonlySet<string>) =>
  pools.flatMap((pool, index) => (known.has(pool) ? [] : [{ pool, index }]));

/** The kinds of approval that need a second person although fewer than two may approve. A token and a person of one name count once. */
export function impossibleApprovals(
  approvals: Approvals,
  tokens: readonly { readonly name: string; readonly role: Role; readonly program?: boolean | undefined }[],
  people: Readonly<Record<string, { readonly role: Role }>>,
): readonly ApprovalKind[] {
  const all = [...tokens.filter(({ program }) => !program), ...Object.entries(people).map(([name, { role }]) => ({ name, role }))];
  const deciders = new Set(all.flatMap(({ name, role }) => (role === "viewer" ? [] : name))).size;
  return (["wipes", "fleet"] as const).filter((kind) => approvals[kind] === "somebody-else" && deciders < 2);
}
