import { machineRebootRequested, RefusedError } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { readBootMarker } from "../shared/probes/boot-marker.ts";
import { type BootSeen, lookAtBoot } from "../shared/probes/start.ts";
import { bootIdStep } from "../shared/rules/journals.ts";
import { passive } from "../shared/rules/traits.ts";
import { clearNextStart } from "../shared/steps/boot.ts";
import { finishingRestart } from "../shared/steps/bring-back.ts";
import { detachedOrAgreed } from "../shared/steps/detached.ts";
import { drain } from "../shared/steps/drain.ts";
import { actWhenDrained } from "../shared/steps/drained.ts";
import { forfeitLeadership } from "../shared/steps/etcd.ts";
import { cordonUnless } from "../shared/steps/restart.ts";
import { startedSince } from "../shared/steps/restarted.ts";
import { noteSystem, proveReturned } from "../shared/steps/service.ts";
import { channelOf } from "../shared/steps/switch-off.ts";
import { inAnyBoot, noteLastAgents } from "../shared/steps/takes-pods.ts";
import { rebootThroughFirmware } from "../shared/steps/talos-role.ts";
import { uncordonWhenBack } from "../shared/steps/uncordon-verified.ts";

/** Drain a machine, reboot it through Talos and its firmware, and check that it returns. Any restart since the request fulfils it. */
export default defineRunbook(
  {
    id: "machine-reboot",
    revision: 5,
    ifInterrupted: finishingRestart,
    on: machineRebootRequested,
    acts: ["cordon", "boot-once", "os-reboot"],
    aim: "on",
    question: (machine) => `May Lightsout drain and reboot ${machine}?`,
    timeout: "2h",
    notes: { step: bootIdStep, read: lookAtBoot },
    traits: {
      operation: "a reboot",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Restarting",
      phrases: passive("rebooted"),
    },
  },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    const seen = await step.read<BootSeen | null>(bootIdStep, (signal) => lookAtBoot(machine, ports, signal));
    const bootMarker = await step.read("check that Talos can reboot it", (signal) => requireRebootable(machine, ports, signal));
    if (!seen?.bootId)
      throw new RefusedError(`${machine} cannot be rebooted, because no Node reports its boot id`, { hint: cycleHint(machine) });
    const { bootId } = seen;
    const { system } = await noteSystem(machine, bootId, step, ports);
    const agents = await noteLastAgents(machine, step, ports);

    const since = startedSince(machine, { ...seen, position: step.self.position }, ports);
    const fulfilled = await cordonUnless(machine, async (signal) => (await since(signal)) ?? null, step, ports);
    if (fulfilled === null) {
      await drain(machine, step, ports);
      await detachedOrAgreed(machine, step, ports);
      await clearNextStart(machine, step, ports);
      await forfeitLeadership(machine, step, ports);
      await actWhenDrained("restart", rebootThroughFirmware({ machine, bootId, bootMarker }, ports), step, ports);
    }

    await proveReturned(machine, step, ports, bootId, system);
    await uncordonWhenBack(machine, fulfilled === null ? agents : inAnyBoot(Object.keys(agents)), step, ports);
    if (fulfilled !== null) step.endsAs("needless");
    return fulfilled ?? undefined;
  },
);

const cycleHint = (machine: string): string => `Power-cycle it instead: lightsout power cycle ${machine}`;

/** Refuses a machine that is meant to be off, or that Talos cannot reboot. Returns the marker by which the reboot is recognised later. */
async function requireRebootable(machine: string, ports: Ports, signal: AbortSignal): ReturnType<typeof readBootMarker> {
  if (await ports.restrictions.isMeantToBeOff(machine))
    throw new RefusedError(`${machine} is off or asleep, so it is not rebooted`, {
      hint: `To power it on: lightsout power on ${machine}`,
    });
  if ((await channelOf(machine, ports, signal)) === "Talos") return readBootMarker(machine, ports, signal);
  throw new RefusedError(`${machine} cannot be rebooted: Talos does not answer, or the talosconfig lacks the role os:operator`, {
    hint: cycleHint(machine),
  });
}
