import { type Act, functionsIn, powerOnRequested, RefusedError } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewStart } from "../shared/previews/power.ts";
import { passive } from "../shared/rules/traits.ts";
import { probeWhileOff, proveAlive } from "../shared/steps/alive.ts";
import { clearNextStart } from "../shared/steps/boot.ts";
import { beginningAnew } from "../shared/steps/bring-back.ts";
import { startGuests } from "../shared/steps/guests.ts";
import { memberHealthy } from "../shared/steps/joined.ts";
import { stayOffSince } from "../shared/steps/power.ts";
import { noteBefore, proveReturned, untilTheClusterAnswers } from "../shared/steps/service.ts";
import { restoreIfAsleep } from "../shared/steps/sleeper.ts";
import { switchOn } from "../shared/steps/switch-on.ts";
import { inAnyBoot, noteLastAgents } from "../shared/steps/takes-pods.ts";
import { uncordonWhenBack } from "../shared/steps/uncordon-verified.ts";

/** Power a machine on, verify it and return it to service. */
export default defineRunbook(
  {
    id: "power-on",
    revision: 7,
    ifInterrupted: beginningAnew,
    on: powerOnRequested,
    acts: ["power-on", "mains-on", "boot-once"],
    aim: "on",
    timeout: "3h",
    traits: {
      operation: "a power-on",
      worksOn: "machine",
      acceptsHypervisor: true,
      takesOverFrom: ["power-off", "remove", "node-lost", "recover", "control-plane-lost", "hypervisor-lost", "wake", "sleep"],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Starting",
      undo: "off",
      phrases: passive("powered on"),
      preview: previewStart,
    },
  },
  async ({ event, step, ports }) => {
    const { confirm, machine } = event.data;
    const isColdStart = functionsIn(event).at(-1) === "cold-start";
    const before = await noteBefore(machine, step, ports, { unlessAway: true });
    // Check the DaemonSets only if this power-on ends a fence. While a whole site starts, they wait for machines that are still off.
    const agents = !isColdStart && step.self.marks.includes("out-of-service-taint") ? await noteLastAgents(machine, step, ports) : {};
    await restoreIfAsleep(machine, step, ports);
    await clearNextStart(machine, step, ports);
    await stayOffSince(machine, step, ports);
    const whileOff = await probeWhileOff(machine, step, ports);
    const result = await switchOn(machine, step, ports, isColdStart ? endingIfStillOff : undefined);
    if (ports.cluster.absent) {
      const proof = await proveAlive(machine, result === "already" ? null : whileOff, step, ports);
      // A cold start has its own order for a hypervisor's guests.
      return isColdStart ? proof : await startGuests(machine, proof, step, ports);
    }
    await untilTheClusterAnswers(step, ports);
    await proveReturned(machine, step, ports, result === "already" ? null : before.bootId, before.system);
    await uncordonWhenBack(machine, inAnyBoot(Object.keys(agents)), step, ports);
    if (confirm !== machine || !(await step.read("see whether it was kept off", () => ports.restrictions.hasOldEtcd(machine)))) return;
    // Until the machine is a member of the restored etcd, it may run on its old etcd data, and a rebuild must not start another old member
    // beside it.
    await memberHealthy(machine, step, ports);
    await step.run("it has no old etcd data", () => ports.restrictions.setOldEtcd(machine, undefined));
  },
);

/** Ends the run if the machine has certainly not started. A parked run would keep the machine, so that no recovery could free its pods. */
function endingIfStillOff(act: Act): Act {
  if (act.verb !== "power-on") return act;
  const hint = "Check its power supplies and its BMC";
  return { ...act, refusal: (seen) => new RefusedError(`${act.machine} did not power on (last seen: ${seen})`, { hint }) };
}
