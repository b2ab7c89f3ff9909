import { servingRequested } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { beginningAnew } from "../shared/steps/bring-back.ts";
import { approveServing } from "../shared/steps/kubelet-certificates.ts";
import { noteSleep } from "../shared/steps/sleeper.ts";

/** Approve a kubelet's serving certificate request if its machine confirms the request. Other requests stay pending. */
export default defineRunbook(
  {
    id: "csr-approver",
    revision: 3,
    ifInterrupted: beginningAnew,
    on: servingRequested,
    acts: ["approve-serving"],
    timeout: "30m",
    traits: {
      operation: "a certificate approval",
      worksOn: "cluster-records",
      takesOverFrom: ["drift-repair"],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
    },
  },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    const isMeantOff = async (): Promise<boolean> => (await ports.capacity.of(machine)).entry.want === "off";
    // A sleeping machine cannot confirm a certificate request. The `wake` run approves the request later.
    if (!(await noteSleep(machine, step, ports))) await approveServing(machine, step, ports, isMeantOff);
  },
);
