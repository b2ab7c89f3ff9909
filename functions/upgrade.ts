import { upgradeRequested } from "#events";
import { defineFunction } from "./define.ts";
import { clearNextStart } from "./fragments/boot.ts";
import { checkBeforeChange, checkWhenDrained, returnChecked } from "./fragments/checks.ts";
import { cordonAndDrain } from "./fragments/drain.ts";
import { forfeitLeadership } from "./fragments/etcd.ts";
import { finishOwnChange, finishUpgrade } from "./fragments/finish-upgrade.ts";
import { movedText } from "./fragments/moved.ts";
import { startNewSystem } from "./fragments/new-system.ts";
import { uncordon, untaint } from "./fragments/service.ts";
import { noteSleep, systemBeforeSleep } from "./fragments/sleeper.ts";
import { renewSnapshot, requireConsent, snapshotIfIndispensable } from "./fragments/small-cluster.ts";
import { agreeToChanges, planUpgrade } from "./fragments/system-question.ts";
import { runningNow } from "./fragments/talos.ts";
import { isNeedless, requireServing, requireUpgradable, requireUpgraded, waitForOutcome } from "./fragments/upgrade.ts";
import { wakeFirst } from "./fragments/wake-first.ts";
import { notStartedCold } from "./rules/journals.ts";
import type { SystemPlan } from "./rules/system-target.ts";

/**
 * Bring one machine to a version of Talos: drain it, install the new system beside the running one, restart it, and check what runs then.
 */
export default defineFunction(
  {
    id: "upgrade",
    revision: 2,
    ifInterrupted: { after: ["upgrade", "os-reboot"], finish: finishUpgrade },
    on: upgradeRequested,
    uses: [
      "inventory",
      "cluster",
      "talos",
      "configs",
      "history",
      "policy",
      "power",
      "netboot",
      "storage",
      "scheduling",
      "capacity",
      "os",
      "mains",
      "drills",
      "childRuns",
      "snapshots",
    ],
    acts: ["cordon", "boot-once", "upgrade", "os-reboot", "force-off", "power-on", "mains-on"],
    certain: ["upgrade"],
    aim: "on",
    timeout: "12h",
  },
  async ({ event, step: first, ports }) => {
    const { machine, cold, confirm, schematic } = event.data;
    const { version } = await first.read("what it should run", () => ({
      version: event.data.version ?? ports.configs.declared(machine).version,
    }));
    const request = { again: confirm === machine, schematic };
    const already = () => {
      first.endsAs("needless");
      return cold ? notStartedCold : `it already runs Talos ${version}`;
    };
    const sleep = await noteSleep(machine, first, ports);
    const saved = sleep && systemBeforeSleep(sleep);
    const asleep =
      saved && (await first.read("what it ran before it slept", (signal) => planUpgrade(machine, { version, saved }, ports, signal)));
    if (saved && asleep) {
      if (isNeedless(saved, asleep)) return already();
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
      return already();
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
    const proof = await checkBeforeChange(machine, step, ports);
    const pull = (signal: AbortSignal) => ports.talos.of(machine).pullImage(target.image, signal);
    const image = await step.run("pull the installer", pull, { timeout: "16m", planned: target.image });
    const snapshot = await snapshotIfIndispensable(machine, step, ports);

    await cordonAndDrain(machine, step, ports);
    await renewSnapshot(snapshot, step, ports);
    await checkWhenDrained(proof, step, ports);
    await clearNextStart(machine, step, ports);
    await forfeitLeadership(machine, step, ports);
    const isCold = cold || (await step.read("see whether it restarts cold", () => ports.inventory.machine(machine).coldUpgrade === true));
    const started = await startNewSystem(machine, { before, target, changes, image, cold: isCold }, step, ports);

    const outcome = await waitForOutcome(
      machine,
      { ...started, cold: isCold, isAgreed: event.data.cycleIfHung === true },
      target,
      step,
      ports,
    );
    if (outcome.bootId !== null && outcome.bootId !== started.from.bootId)
      await step.run("it has restarted", () => undefined, { clears: "pending-upgrade" });
    if (["upgraded", "rolled-back", "interrupted"].includes(outcome.is)) {
      await requireServing(machine, step, ports);
      await untaint(machine, step, ports);
      await (outcome.is === "upgraded" ? returnChecked(proof, "after", step, ports) : uncordon(machine, step, ports));
    }
    await requireUpgraded(machine, outcome, target, step);
    const proven = () => ({ profile: ports.configs.declared(machine).profile, version: target.version, schematic: target.schematic });
    if (ports.policy.scale.size > 0) await step.run("sleepers may wake with this system", () => ports.capacity.noteProven(proven()));
    const cycled = outcome.wasCycled ? "; its reboot hung, and one power cycle ended that" : "";
    step.endsAs(undefined, `${change(before.version, target.version)}${cycled}${movedText(machine, outcome.movedTo, ports)}`);
    return cold && started.restart !== "ours" ? notStartedCold : undefined;
  },
);

const change = (from: string, to: string): string => (from === to ? `Talos ${to}, with the declared schematic` : `Talos ${from} to ${to}`);
