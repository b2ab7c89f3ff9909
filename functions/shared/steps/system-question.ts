import { type Build, readBuild } from "#adapters/os/port.ts";
import { listed, RefusedError, resolvedIf, type Step } from "#events";
import type { Ports } from "../define/define.ts";
import { beyond, changesOf, type SystemTarget } from "../rules/system-changes.ts";
import { planSystem, type SystemPlan } from "../rules/system-target.ts";
import { type RolloutPlan, subjects } from "../rules/upgrade/rollout-plan.ts";
import { upgradeWarnings } from "../rules/upgrade/upgrade-path.ts";
import { agreedTo } from "./agreed.ts";
import type { Running } from "./talos.ts";

/** The Talos build that a machine runs. A sleeping machine cannot be read, so its last observed build is used. */
async function buildOf(
  machine: string,
  saved: Pick<Build, "schematic"> | null | undefined,
  { history, talos }: Ports,
  signal: AbortSignal,
): Promise<Build> {
  if (!saved) return await readBuild(talos.of(machine), signal);
  const seen = await history.lastBuild(machine);
  return seen?.schematic === saved.schematic ? seen : { schematic: saved.schematic };
}

/**
 * What an upgrade would install, and what it would change. Facts that are unknown about a sleeping machine are not listed, because the
 * machine is read again after it wakes.
 */
export async function planUpgrade(
  machine: string,
  { saved, version }: { readonly version: string | undefined; readonly saved?: Pick<Running, "schematic" | "version"> | null | undefined },
  ports: Ports,
  signal: AbortSignal,
): Promise<SystemPlan> {
  const plan = planSystem(await buildOf(machine, saved, ports, signal), ports.configs.declared(machine), version);
  const from = saved?.version ?? (await ports.talos.of(machine).version(signal)).tag;
  return { ...plan, unknown: [...(saved ? [] : plan.unknown), ...upgradeWarnings(from, plan.target.version)] };
}

/** The changes and unknown effects of a plan, all of which need approval. */
export const toAgreeTo = ({ changes, unknown }: SystemPlan): string[] => [...changes, ...unknown];

/** A plan as `--plan` shows it. */
export const planText = (plan: SystemPlan): string => [`installs ${plan.target.image}`, ...toAgreeTo(plan)].join("; ");

/** The sentences in a rollout's approval request about what its machines lose or gain besides the version. */
export const changesText = ({ changes = [] }: RolloutPlan): string =>
  changes.map(({ lines, machines }) => ` ${listed(machines)}: ${lines.join("; ")}.`).join("");

/**
 * Asks an operator to approve what an upgrade removes or changes, at any trust level. The approval of a rollout covers the changes that the
 * rollout listed for this machine. Returns the plan as it is after the answer.
 *
 * @param read reads the plan again, and throws if the upgrade is refused by then
 */
export async function agreeToChanges(
  event: { readonly source: string; readonly id: string; readonly data: { readonly machine: string } },
  { found, read }: { readonly found: SystemPlan; readonly read: (signal: AbortSignal) => Promise<SystemPlan> },
  step: Step,
  { childRuns }: Ports,
): Promise<SystemPlan> {
  const { machine } = event.data;
  if (toAgreeTo(found).length === 0) return found;
  const covered = await step.read("see what its rollout has listed", async () => {
    const plan = await childRuns.agreed(event, {
      function: "rollout",
      asked: subjects.rollout.approvalStep,
      emitted: subjects.rollout.childStep(machine),
    });
    return (plan as RolloutPlan | undefined)?.changes?.find(({ machines }) => machines.includes(machine))?.lines ?? [];
  });
  if (beyond(covered, toAgreeTo(found)).length === 0) return found;
  const needsNoApproval = (now: SystemPlan): boolean => toAgreeTo(now).length === 0;
  const needless = resolvedIf(async (signal) => needsNoApproval(await read(signal)));
  const ask = (plan: SystemPlan, name: string) => {
    const { image, version } = plan.target;
    const changes = toAgreeTo(plan);
    const question = `Upgrade ${machine} to Talos ${version}, although ${changes.join("; ")}?`;
    return step.approve(name, { ask: question, plan: { machine, version, image, changes }, within: "24h", needless, backsOff: true });
  };
  const covers = (shown: SystemPlan, now: SystemPlan) =>
    now.target.image === shown.target.image && beyond(toAgreeTo(shown), toAgreeTo(now)).length === 0;
  const steps = { read: "what the upgrade changes", ask: "change its system" };
  return await agreedTo({ steps, read, ask, covers, needsNoApproval }, step, found);
}

/** Refuses if installing the target would now change anything on the machine that was not approved. */
export function requireNoOtherChange(
  machine: string,
  running: Build,
  { changes, target }: { readonly target: SystemTarget; readonly changes: readonly string[] },
): void {
  const news = beyond(changes, changesOf(running, target));
  if (news.length === 0) return;
  throw new RefusedError(`The system on ${machine} has changed since the plan, and these effects were not approved: ${news.join("; ")}`, {
    hint: "Nothing was installed. Repeat the command",
  });
}
