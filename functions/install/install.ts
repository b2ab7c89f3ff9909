import { type CloudEvent, installRequested, neverNeedless, type Step } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewStart } from "../shared/previews/power.ts";
import { passive } from "../shared/rules/traits.ts";
import { agreedTo, type Question } from "../shared/steps/agreed.ts";
import { disarmEarlier } from "../shared/steps/arm.ts";
import { proveJoined } from "../shared/steps/joined.ts";
import { uncordonWhenBack } from "../shared/steps/uncordon-verified.ts";
import { isAgreed } from "./steps/cluster-plan.ts";
import { type DiskPlan, isAsShown, planDisks } from "./steps/disks.ts";
import { requireAccepted } from "./steps/dry-run.ts";
import { type BeforeInstall, installMachine, prepareBoot } from "./steps/install.ts";
import { offerDisks } from "./steps/offer-disks.ts";
import { requireSettings } from "./steps/settings.ts";
import { refuseSleeper, requireUnused, type UnusedMachine, untilOthersAnswer } from "./steps/unused.ts";

/** Install a machine that is off or in maintenance and that the cluster does not know. Nothing that is in use is touched. */
export default defineRunbook(
  {
    id: "install",
    revision: 7,
    ifInterrupted: { after: ["power-on", "configure"] },
    on: installRequested,
    acts: ["boot-once", "power-on", "configure", "approve-serving"],
    aim: "on",
    timeout: "4h",
    traits: {
      operation: "an installation",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Installing",
      phrases: passive("installed"),
      preview: previewStart,
    },
  },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    await untilOthersAnswer(machine, step, ports);
    const lacks = await step.read("its configuration is right", (signal) => requireSettings(machine, ports, signal));
    await step.read("see that it carries nothing", (signal) => requireUnused(machine, ports, signal));
    if (lacks?.missing === "talos.disk") return offerDisks(machine, step, ports);

    const initial = await step.read(steps.read, (signal) => readMachine(machine, ports, signal));
    await step.read("Talos accepts its configuration", (signal) => requireAccepted(machine, initial.disks, ports, signal));
    const { disks, is, joins } = await agreeToInstall(event, initial, step, ports);

    const found: BeforeInstall = is === "off" ? { is, profile: await prepareBoot(machine, false, step, ports) } : { is };
    await disarmEarlier(machine, step, ports);
    await installMachine(machine, found, disks, step, ports);
    if (ports.inventory.machine(machine).role === "control-plane")
      await step.run("it has no old etcd data", () => ports.restrictions.setOldEtcd(machine, undefined));

    // If there is no cluster yet, a control plane waits for etcd. The run that starts etcd verifies the rest.
    if (!joins) return;
    await proveJoined(machine, step, ports, null);
    await uncordonWhenBack(machine, {}, step, ports);
  },
);

const steps = { read: "look at its disks", ask: "install it" };

/** The facts that an operator approves. */
type Installable = UnusedMachine & { readonly disks: DiskPlan };

async function readMachine(machine: string, ports: Ports, signal: AbortSignal): Promise<Installable> {
  const unused = await requireUnused(machine, ports, signal);
  return { ...unused, disks: await planDisks(machine, ports, signal) };
}

/** Asks for approval, unless an approved bootstrap already covers these disks. Returns the facts that were approved. */
async function agreeToInstall(
  event: CloudEvent<{ readonly machine: string }>,
  initial: Installable,
  step: Step,
  ports: Ports,
): Promise<Installable> {
  const { machine } = event.data;
  const agreed = await step.read("see whether an agreed bootstrap asks for it", () => isAgreed(machine, initial.disks, event, ports));
  if (agreed) return initial;
  await refuseSleeper(machine, step, ports);
  const question: Question<Installable> = {
    steps,
    read: (signal) => readMachine(machine, ports, signal),
    ask: (found, name) => askToInstall(machine, found, name, step, ports),
    covers: (shown, now) => shown.is === now.is && isAsShown(shown.disks, now.disks),
  };
  return await agreedTo(question, step, initial);
}

/**
 * Asks an operator to approve overwriting the disks. A machine that is declared disposable needs no approval, unless the site requires a
 * second person.
 */
async function askToInstall(
  machine: string,
  { disks, is }: Installable,
  name: string,
  step: Step,
  ports: Ports,
): Promise<{ readonly by: string }> {
  const { disposable, role } = ports.inventory.machine(machine);
  const { version } = disks;
  const unread = disks.unread === undefined ? "" : ` Its disks could not be read: ${disks.unread}.`;
  const ask = `Install Talos ${version} on ${disks.wiped} of ${machine} (${role}, ${is})?${unread}`;
  const plan = { machine, role, version, disks };
  return await step.approve(name, { ask, plan, within: "24h", needless: neverNeedless, kinds: ["wipes"], needed: !disposable });
}
