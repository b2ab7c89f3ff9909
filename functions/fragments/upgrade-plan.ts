import type { CloudEvent, Step } from "#events";
import type { Ports } from "../define.ts";
import type { SystemPlan } from "../rules/system-target.ts";
import { finishOwnChange } from "./finish-upgrade.ts";
import { noteSleep, systemBeforeSleep } from "./sleeper.ts";
import { requireConsent } from "./small-cluster.ts";
import { agreeToChanges, planUpgrade } from "./system-question.ts";
import { type Running, runningNow } from "./talos.ts";
import { isNeedless, requireUpgradable } from "./upgrade.ts";
import { wakeFirst } from "./wake-first.ts";
import type { Waking } from "./waking.ts";

interface Order {
  readonly machine: string;
  readonly version?: string | undefined;
  readonly schematic?: string | undefined;
  readonly confirm?: string | undefined;
}

/** An upgrade that may begin. `step` is for the rest of its run. */
interface Due extends Pick<SystemPlan, "changes" | "target"> {
  readonly is: "due";
  readonly before: Running;
  readonly step: Step;
}

/**
 * Finds what an upgrade installs, refuses one that must not happen, and asks about what the machine would lose. A sleeper is first judged by
 * what was saved of it, and woken only if that is worth it.
 */
export async function wakeAndPlan(
  event: CloudEvent<Order>,
  first: Step,
  ports: Waking & Pick<Ports, "storage" | "childRuns" | "snapshots">,
): Promise<Due | { readonly is: "needless"; readonly version: string }> {
  const { machine, confirm, schematic } = event.data;
  const { version } = await first.read("what it should run", () => ({
    version: event.data.version ?? ports.configs.declared(machine).version,
  }));
  const request = { again: confirm === machine, schematic };
  const sleep = await noteSleep(machine, first, ports);
  const saved = sleep && systemBeforeSleep(sleep);
  const asleep =
    saved && (await first.read("what it ran before it slept", (signal) => planUpgrade(machine, { version, saved }, ports, signal)));
  if (saved && asleep) {
    if (isNeedless(saved, asleep)) return { is: "needless", version };
    await first.read("see that it is worth a wake", (signal) =>
      requireUpgradable(machine, saved, { ...request, ...asleep, sleep }, ports, signal),
    );
  }
  const step = await wakeFirst(event, sleep, first, ports);
  const before = await step.read("what it runs", (signal) => runningNow(machine, ports, signal), { planned: saved ?? undefined });
  const plan = (signal: AbortSignal) => planUpgrade(machine, { version }, ports, signal);
  const found = await step.read("what the upgrade changes", plan, { planned: asleep ?? undefined });
  if (isNeedless(before, found)) {
    await finishOwnChange(machine, step, ports);
    return { is: "needless", version };
  }
  const check = async (one: SystemPlan, signal: AbortSignal) => {
    const may = await requireUpgradable(machine, before, { ...request, ...one }, ports, signal);
    await requireConsent({ machine, version, confirm }, ports);
    return may;
  };
  await step.read("see that it may go there", (signal) => check(found, signal), { planned: saved ? "it may" : undefined });
  const read = async (signal: AbortSignal) => {
    if (step.self.isPlan) return found;
    const now = await plan(signal);
    await check(now, signal);
    return now;
  };
  const { changes, target } = await agreeToChanges(event, { found, read }, step, ports);
  return { is: "due", before, changes, target, step };
}
