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
    within: duration("4h").prefault("30m").describe("How long one machine may take."),
    propose: flag
      .optional()
      .describe(
        "A declared version, schematic or configuration that differs from what runs proposes its rollout, and asks; default false.",
      ),
    maxUnavailable: maxUnavailable
      .optional()
      .describe("How many workers a rollout lets be unavailable after its canaries: a number, or a share such as 10%; default 1."),
  })
    .prefault({})
    .describe("Upgrades of Talos."),
  coldStart: section({
    pools: z.array(text("the name of a pool")).default([]).describe("The order in which pools come back."),
    stagger: duration("1h").prefault("15s").describe("Time between two machines, so that inrush currents do not add up."),
  })
    .prefault({})
    .describe("How a cold start brings everything back after a power failure."),
  watts: section({
    limit: watts(100_000_000).optional().describe("The most that all machines may draw together, in watts."),
    perRack: watts(100_000_000).optional().describe("The most that the machines of one rack may draw together, in watts."),
    price: price.optional().describe("What a kWh costs."),
  })
    .optional()
    .describe("Measures what machines draw, and switches none on that would exceed a limit."),
  quiet: quiet
    .optional()
    .describe("When no drill or upgrade begins: a time span such as 22:00-07:00 or Fri 12:00-Mon 09:00, or a list of them."),
  drift: section({
    schedule: cron.optional().describe("When running machines are compared with their declared configuration; default never."),
    repair: z
      .array(choice(["labels", "taints"]))
      .default([])
      .describe("What is corrected without asking."),
  })
    .prefault({})
    .describe("Machines that differ from their declared configuration."),
  cni: section({
    manifests: z.array(path).min(1).optional().describe("Files that are applied to the new cluster."),
    command: z
      .array(text("a program and its arguments"))
      .min(1)
      .optional()
      .describe("A program that installs the network, and its arguments."),
  })
    .transform(({ manifests, command }, context) => {
      if (manifests && !command) return { manifests };
      if (command && !manifests) return { command };
      const message = command ? "manifests and command are two ways to install a network" : "The way to install the network is missing";
      context.addIssue({ code: "custom", message, params: { fix: "Write manifests: [file] or command: [program]" }, input: undefined });
      return z.NEVER;
    })
    .optional()
    .describe("How the pods of a new cluster get a network: manifests or a command."),
  serving: choice(["report", "approve"])
    .prefault("report")
    .describe("Kubelet serving certificates: report them, or approve what Talos confirms (needs deploy/kubernetes/rbac-approve.yaml)."),
  approvals: section({
    wipes: whoAgrees.describe("Who may approve what wipes the disks of a machine: rebuild, install, bootstrap, restore."),
    fleet: whoAgrees.describe("Who may approve what changes many machines: a rollout, a Kubernetes upgrade, a cold start."),
  })
    .prefault({})
    .describe("Who may approve what is hard to undo."),
  storage: storage.prefault("auto").describe("The storage of the machines. One word stands for `replicated`."),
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
