import { DeviceError, type Step, TerminalError, upgradeRequested } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { passive } from "../shared/rules/traits.ts";
import { clearNextStart } from "../shared/steps/boot.ts";
import { checkBeforeChange, checkWhenDrained, type Proof } from "../shared/steps/checks.ts";
import { cordonAndDrain } from "../shared/steps/drain.ts";
import { forfeitLeadership } from "../shared/steps/etcd.ts";
import { pullInstaller } from "../shared/steps/pull.ts";
import { untaint } from "../shared/steps/service.ts";
import type { Taken } from "../shared/steps/snapshot.ts";
import { prefixed } from "../shared/steps/steps.ts";
import { failIfMisconfigured } from "../shared/steps/talos-health.ts";
import { removeOwnCordon } from "../shared/steps/uncordon.ts";
import { returnChecked, uncordonAfterFailure } from "../shared/steps/uncordon-verified.ts";
import { finishUpgrade, noteProvenSystem, notStartedCold } from "./steps/finish-upgrade.ts";
import { cycledText } from "./steps/hung-reboot.ts";
import { movedText } from "./steps/moved.ts";
import { startNewSystem } from "./steps/new-system.ts";
import { previewUpgrade } from "./steps/preview.ts";
import { reportRollback, waitForRollback } from "./steps/rollback.ts";
import { renewSnapshot, snapshotIfIndispensable } from "./steps/small-cluster.ts";
import { type Outcome, oldVersionText, requireServing, requireUpgraded, type Started, waitForOutcome } from "./steps/upgrade.ts";
import { type UpgradePlan, wakeAndPlan } from "./steps/upgrade-plan.ts";
import { type ChangeRequest, waitForJobsBeforeDrain } from "./steps/wait-for-jobs.ts";

/** Upgrade Talos on one machine: drain it, install the new version beside the running one, reboot and verify it. */
export default defineRunbook(
  {
    id: "upgrade",
    revision: 7,
    // If Lightsout is upgraded after one of these actions, the run only verifies the machine. It never installs a second time.
    ifInterrupted: { after: ["upgrade", "os-reboot"], finish: finishUpgrade },
    on: upgradeRequested,
    acts: ["cordon", "boot-once", "upgrade", "os-reboot", "force-off", "power-on", "mains-on"],
    certain: ["upgrade"],
    aim: "on",
    timeout: "12h",
    traits: {
      operation: "a Talos upgrade",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "waits",
      mayRestartOneOfTwo: true,
      ifParentTimesOut: "cancel",
      wakesFirst: true,
      cyclesIfRebootHangs: true,
      checks: "after",
      label: "Upgrading",
      phrases: passive("upgraded"),
      preview: previewUpgrade,
    },
  },
  async ({ event, step: stepBeforeWake, ports }) => {
    const request = event.data;
    const { machine } = request;

    // Choose the installer, and refuse an unhealthy machine or an unsupported upgrade path. A sleeping machine is woken first.
    const plan = await wakeAndPlan(event, stepBeforeWake, ports);
    if (plan.is === "needless") return endWithoutUpgrade(request, plan.version, stepBeforeWake);
    // After a wake, the run needs a `Step` that knows that the cordon from the sleep is gone.
    const { step } = plan;

    const early = await prepareWhileServing(machine, plan, step, ports);
    const preparation = await waitForJobs(event, plan, early, step, ports);
    await drainForReboot(machine, preparation, step, ports);
    const reboot = await installAndReboot(request, plan, preparation, step, ports);
    const outcome = await waitForUpgradeOrRollback(request, plan, reboot, step, ports);
    await verifyAndUncordon(machine, plan, preparation, outcome, step, ports);
    return await reportResult(request, { plan, reboot, outcome }, step, ports);
  },
);

interface Request {
  readonly machine: string;
  /** Reboot through the firmware instead of by kexec, to prove that the new version starts from cold. */
  readonly cold: boolean;
  /** If the reboot hangs, power-cycle the machine once without asking for approval. */
  readonly cycleIfHung?: boolean | undefined;
}

interface Preparation {
  /** The site's checks and the machine's DaemonSets, against which the upgraded machine is verified. */
  readonly expected: Proof;
  /** The installer, as the machine has pulled it. */
  readonly image: string;
  readonly etcdSnapshot: Taken | undefined;
}

type Reboot = Started & { readonly cold: boolean };

/** The machine already runs the version. */
function endWithoutUpgrade({ cold }: Request, version: string, step: Step): string {
  step.endsAs("needless");
  return cold ? notStartedCold : `it already runs Talos ${version}`;
}

/** Does the slow work that may fail before any pod is evicted. An etcd snapshot is taken if etcd cannot run without this machine. */
async function prepareWhileServing(machine: string, { target }: UpgradePlan, step: Step, ports: Ports): Promise<Preparation> {
  const expected = await checkBeforeChange(machine, step, ports);
  const image = await pullOn(machine, target.image, step, ports);
  const etcdSnapshot = await snapshotIfIndispensable(machine, step, ports);
  return { expected, image, etcdSnapshot };
}

/** Waits as `upgrade.waitForJobs` says. Talos deletes unused images, so the installer is pulled again after a wait. */
async function waitForJobs(
  event: ChangeRequest,
  { target }: UpgradePlan,
  early: Preparation,
  step: Step,
  ports: Ports,
): Promise<Preparation> {
  const { machine } = event.data;
  const expected = await waitForJobsBeforeDrain(event, step, ports);
  if (!expected) return early;
  try {
    return { ...early, expected, image: await pullOn(machine, target.image, prefixed(step, "again: "), ports) };
  } catch (error) {
    if (error instanceof DeviceError || error instanceof TerminalError) await removeOwnCordon(machine, step, ports);
    throw error;
  }
}

const pullOn = (machine: string, image: string, step: Step, { talos }: Ports): Promise<string> =>
  pullInstaller(image, (signal) => talos.of(machine).pullImage(image, signal), step);

async function drainForReboot(machine: string, { etcdSnapshot, expected }: Preparation, step: Step, ports: Ports): Promise<void> {
  await cordonAndDrain(machine, step, ports);
  // The drain may have taken so long that the snapshot is out of date.
  await renewSnapshot(etcdSnapshot, step, ports);
  await checkWhenDrained(expected, step, ports);
  // A network boot that an earlier run has set up would reinstall the machine.
  await clearNextStart(machine, step, ports);
  // If the machine is the leader of etcd, another member takes over, so that the reboot causes no election.
  await forfeitLeadership(machine, step, ports);
}

/** Talos installs the new version beside the running one, and can return to the old version if the new one does not boot. */
async function installAndReboot(request: Request, plan: UpgradePlan, { image }: Preparation, step: Step, ports: Ports): Promise<Reboot> {
  const { machine } = request;
  const { before, changes, target } = plan;
  const isAlwaysCold = (): boolean => ports.inventory.machine(machine).coldUpgrade === true;
  const cold = request.cold || (await step.read("see whether it restarts cold", isAlwaysCold));
  const started = await startNewSystem(machine, { before, target, changes, image, cold }, step, ports);
  return { ...started, cold };
}

/**
 * Waits until the machine is ready in a new boot. A reboot that hangs may get one power cycle, which needs approval unless the request or
 * the machine's `repair` setting allows it. If the new version does not finish booting, waits until Talos rolls it back.
 */
async function waitForUpgradeOrRollback(request: Request, plan: UpgradePlan, reboot: Reboot, step: Step, ports: Ports): Promise<Outcome> {
  const { machine, cycleIfHung } = request;
  const { target } = plan;
  let outcome = await waitForOutcome(machine, { ...reboot, isAgreed: cycleIfHung === true }, target, step, ports);

  // After the reboot, operators need no warning that an installed version waits for the next boot.
  const hasRebooted = outcome.bootId !== null && outcome.bootId !== reboot.from.bootId;
  if (hasRebooted) await step.run("it has restarted", () => undefined, { clears: "pending-upgrade" });

  // The outcome `lost` means that the machine was not ready in time.
  if (outcome.is === "lost") {
    await failIfMisconfigured(machine, step, ports);
    outcome = await waitForRollback(machine, outcome, { from: reboot.from, target }, step, ports);
  }
  // The rollback event keeps Lightsout from trying this version on this machine again.
  if (outcome.is === "rolled-back") outcome = await reportRollback(machine, outcome, target, step, ports);
  return outcome;
}

/**
 * Returns the machine to service if it runs the new version or its old one. The new version must also pass the site's checks. After any
 * other outcome, the machine stays cordoned, and `reportResult` fails the run.
 */
async function verifyAndUncordon(
  machine: string,
  { target }: UpgradePlan,
  { expected }: Preparation,
  outcome: Outcome,
  step: Step,
  ports: Ports,
): Promise<void> {
  // The outcome `interrupted` means that the machine restarted before the installer had finished.
  const runsOldVersion = outcome.is === "rolled-back" || outcome.is === "interrupted";
  if (outcome.is !== "upgraded" && !runsOldVersion) return;
  await requireServing(machine, step, ports);
  // The Node has the out-of-service taint only if an earlier run has left it.
  await untaint(machine, step, ports);
  if (runsOldVersion) await uncordonAfterFailure(machine, oldVersionText(machine, outcome, target), step, ports);
  else await returnChecked(expected, "after", step, ports);
}

/** Fails the run unless the machine was upgraded, even if it is back in service with its old version. Otherwise sets the run's result. */
async function reportResult(
  { cold, machine }: Request,
  { outcome, plan, reboot }: { readonly plan: UpgradePlan; readonly reboot: Reboot; readonly outcome: Outcome },
  step: Step,
  ports: Ports,
): Promise<string | undefined> {
  const { before, target } = plan;
  requireUpgraded(machine, outcome, target, step);
  await noteProvenSystem(machine, target, step, ports);

  const isSameVersion = before.version === target.version;
  const change = isSameVersion ? `Talos ${target.version}, with the declared schematic` : `Talos ${before.version} to ${target.version}`;
  const cycled = outcome.wasCycled ? cycledText : "";
  // If somebody else rebooted the machine, the cold boot that was requested is not proven.
  const lacksColdBoot = cold && reboot.restart !== "ours";
  step.endsAs(lacksColdBoot ? "not-cold" : undefined, `${change}${cycled}${movedText(machine, outcome.movedTo, ports)}`);
  return lacksColdBoot ? notStartedCold : undefined;
}
