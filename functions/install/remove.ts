import { removalRequested } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { passive } from "../shared/rules/traits.ts";
import { takeSnapshot } from "../shared/steps/snapshot.ts";
import { previewRemoval } from "./steps/preview.ts";
import { isRunning, requireAccess } from "./steps/removal/facts.ts";
import { deleteNode, recordRemoval, removeLeftoverMember } from "./steps/removal/forget.ts";
import { agreeToRemoval, whileAgreed } from "./steps/removal/question.ts";
import { fenceDead, shutDownRunning } from "./steps/removal/take-down.ts";

/** Remove a machine from the cluster: drain it, leave etcd, optionally wipe it, power it off and delete its Node. It always asks first. */
export default defineRunbook(
  {
    id: "remove",
    revision: 5,
    // An interrupted run cannot restart after a reset, because nothing shows whether a machine that is off was wiped. For every other step,
    // a restarted run can tell that it is done.
    ifInterrupted: { after: ["os-reset"] },
    on: removalRequested,
    acts: [
      "cordon",
      "etcd-remove-member",
      "os-reset",
      "os-shutdown",
      "power-off",
      "force-off",
      "mains-off",
      "mains-on",
      "taint-out-of-service",
      "delete-node",
    ],
    aim: "off",
    keeps: ["no-mains"],
    question: (machine) => `May Lightsout remove ${machine} from the cluster?`,
    timeout: "3h",
    traits: {
      operation: "a removal",
      worksOn: "machine",
      takesOverFrom: ["node-lost", "recover", "control-plane-lost", "power-on", "wake", "sleep"],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Being removed",
      phrases: passive("removed from the cluster"),
      preview: previewRemoval,
    },
  },
  async ({ event, step, ports }) => {
    const request = event.data;
    await step.read("check permissions", (signal) => requireAccess(request, ports, signal));
    const facts = await agreeToRemoval(request, step, ports);
    const snapshot = facts.member ? await takeSnapshot(step, ports) : undefined;

    const premise = whileAgreed(facts, step, ports);
    const proof = isRunning(facts)
      ? await shutDownRunning(facts, snapshot, premise, step, ports)
      : await fenceDead(facts, premise, step, ports);
    await removeLeftoverMember(facts, snapshot, premise, step, ports);
    await deleteNode(facts, proof, premise, step, ports);
    step.endsAs(undefined, await recordRemoval(facts, request.reason, step, ports));
  },
);
