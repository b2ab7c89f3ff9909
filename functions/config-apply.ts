import { configApplyRequested, driftCheckRequested, RefusedError, type Step, TerminalError } from "#events";
import { defineFunction, type Ports } from "./define.ts";
import { flawOf, stage, tryThenKeep } from "./fragments/apply-config.ts";
import { clearNextStart } from "./fragments/boot.ts";
import { checkBeforeChange, checkWhenDrained, conditionsOf, requireChecks, returnChecked } from "./fragments/checks.ts";
import { type ConfigChange, digestOf, readChange, runningFingerprint } from "./fragments/config-change.ts";
import { cordonAndDrain } from "./fragments/drain.ts";
import { actWhenDrained } from "./fragments/drained.ts";
import { forfeitLeadership } from "./fragments/etcd.ts";
import { finishOwnChange } from "./fragments/finish-upgrade.ts";
import { orBackInService, uncordon, untaint } from "./fragments/service.ts";
import { noteSleep } from "./fragments/sleeper.ts";
import { reboot, runningNow } from "./fragments/talos.ts";
import { requireServing } from "./fragments/upgrade.ts";
import { wakeFirst } from "./fragments/wake-first.ts";
import { alreadyConfigured, storeStep } from "./rules/journals.ts";

const uses = [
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
] as const;

/**
 * Give one machine the configuration that a rollout's plan has shown: on trial first wherever Talos accepts that, and with a drain only
 * before a reboot.
 */
export default defineFunction(
  {
    id: "config-apply",
    revision: 1,
    ifInterrupted: { after: ["apply-config", "os-reboot"] },
    on: configApplyRequested,
    uses,
    acts: ["cordon", "apply-config", "boot-once", "os-reboot", "power-on", "mains-on"],
    certain: ["apply-config"],
    aim: "on",
    timeout: "4h",
  },
  async ({ event, step: first, ports }) => {
    const { digest, machine, reboot: reboots } = event.data;
    const step = await wakeFirst(event, await noteSleep(machine, first, ports), first, ports);
    const change = await step.read("see what differs", (signal) => readChange(machine, ports, signal), { timeout: "2m" });
    if (!change) {
      await finishOwnChange(machine, step, ports);
      step.endsAs("needless");
      return alreadyConfigured;
    }
    const refuse = (why: string, hint: string) => new RefusedError(`${machine} does not get its declared configuration: ${why}`, { hint });
    if (digestOf(change) !== digest || (change.needsReboot && !reboots))
      throw refuse("the difference is no longer the one that was approved", `lightsout config apply ${machine} --plan`);
    const flaw = await step.read("see that it serves", (signal) => flawOf(machine, change.from, ports, signal));
    if (flaw !== null) throw refuse(flaw, `lightsout why ${machine}`);

    const proof = await checkBeforeChange(machine, step, ports);
    if (reboots) {
      await cordonAndDrain(machine, step, ports);
      await checkWhenDrained(proof, step, ports);
      await clearNextStart(machine, step, ports);
    }
    const failure = await orBackInService(machine, step, ports, async () => {
      if (!change.needsReboot) return await tryThenKeep(machine, change, step, ports);
      await step.act(storeStep, stage(machine, change, ports));
      return undefined;
    });
    if (failure !== undefined) {
      await uncordon(machine, step, ports);
      step.endsAs("rolled-back");
      throw new TerminalError(`${machine} failed with the new configuration: ${failure}. Talos has reverted it, and it serves again`, {
        hint: "Correct its base or its patches",
      });
    }
    if (reboots) {
      await restartInto(machine, change, step, ports);
      await returnChecked(proof, "after", step, ports);
    } else await requireChecks(machine, conditionsOf(proof.checks), "after", step, ports);
    await step.emit("compare it anew", driftCheckRequested, { machine });
    const boot = reboots ? ", with a reboot" : change.neverAsks ? "; some changes wait for its next boot" : "";
    return step.endsAs(undefined, `configuration ${change.from} to ${change.to}${boot}`);
  },
);

/** Reboots a drained machine, and waits until it is Ready with the new configuration. */
async function restartInto(machine: string, { to }: ConfigChange, step: Step, ports: Pick<Ports, (typeof uses)[number]>): Promise<void> {
  await forfeitLeadership(machine, step, ports);
  const boot = await step.read("note its boot", (signal) => ports.talos.of(machine).bootId(signal), { attempts: 60 });
  await orBackInService(machine, step, ports, () => actWhenDrained("restart", reboot(machine, boot, "default", ports), step, ports));
  const runsAgain = async (signal: AbortSignal) => {
    const { bootId, ready, stage } = await runningNow(machine, ports, signal);
    return bootId !== boot && stage === "running" && ready && (await runningFingerprint(machine, ports, signal));
  };
  const { within } = ports.policy.upgrade;
  const runs = await step.until("it runs in a new boot", runsAgain, { every: "5s", within, planned: to });
  if (runs === undefined) {
    step.endsAs("not-booted");
    throw new TerminalError(`${machine} has not come up with the new configuration within ${within}. It stays cordoned`, {
      hint: `lightsout why ${machine}`,
    });
  }
  if (runs !== to) {
    throw new TerminalError(`${machine} has come up with the configuration ${runs} instead of ${to}. It stays cordoned`, {
      hint: `lightsout config diff ${machine}`,
    });
  }
  await requireServing(machine, step, ports);
  await untaint(machine, step, ports);
}
