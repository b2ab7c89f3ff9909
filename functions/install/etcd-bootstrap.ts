import { etcdBootstrapRequested, RefusedError, TerminalError } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { memberHealthy } from "../shared/steps/joined.ts";
import { onlyIf } from "../shared/steps/steps.ts";
import { requireRestorable, uploadSnapshot } from "./steps/restore.ts";
import { startEtcd } from "./steps/start-etcd.ts";

/** Start etcd on its first member: never if etcd already runs somewhere, and never twice. */
export default defineRunbook(
  {
    id: "etcd-bootstrap",
    revision: 6,
    ifInterrupted: {
      after: ["bootstrap"],
      async finish({ acts, machine, ports, step }) {
        // If this run's bootstrap request was refused and etcd runs anyway, somebody else has started etcd, perhaps without the snapshot.
        if (!acts.some(({ attempt, outcome }) => outcome?.attempt === attempt))
          return { is: "park", why: "Somebody else may have started etcd" };
        await memberHealthy(machine, step, ports);
        return { is: "done" };
      },
    },
    on: etcdBootstrapRequested,
    acts: ["bootstrap"],
    timeout: "2h",
    traits: {
      operation: "an etcd bootstrap",
      worksOn: "machine",
      takesOverFrom: ["power-on"],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "cancel",
    },
  },
  async ({ event, step, ports }) => {
    const { agreed, machine, snapshot } = event.data;
    // If the machine has etcd data, etcd starts by itself, but only some time after the machine has booted.
    await step.sleep("give etcd the time to start where it lives", "2m");
    if (snapshot !== undefined) await uploadSnapshot(machine, snapshot, agreed?.sha256, step, ports);
    const start = startEtcd(machine, snapshot !== undefined, ports);
    const act = agreed ? onlyIf((signal) => requireRestorable(machine, agreed, ports, signal), start) : start;
    const { code, seen } = await step.act("start etcd", act, { attempts: 60 });
    if (snapshot !== undefined && code === "etcd-running")
      throw new RefusedError(`${snapshot} was not restored: ${seen}`, { hint: "Somebody else has started etcd" });
    if (code === "etcd-failed") {
      const other =
        snapshot === undefined ? "" : `. If ${snapshot} is broken, restore another snapshot: docs/how-to/control-plane.md#restore-etcd`;
      throw new TerminalError(seen, { hint: `talosctl -n ${machine} service etcd${other}` });
    }
    await memberHealthy(machine, step, ports);
  },
);
