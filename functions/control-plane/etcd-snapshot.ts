import { etcdSnapshotRequested, etcdSnapshotTaken } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { takeSnapshot } from "../shared/steps/snapshot.ts";

/** Store a verified copy of etcd, and delete old copies that the retention does not keep. */
export default defineRunbook(
  {
    id: "etcd-snapshot",
    revision: 3,
    on: etcdSnapshotRequested,
    traits: { operation: "an etcd snapshot", startsRuns: false },
    timeout: "2h",
  },
  async ({ step, ports }) => {
    const { name, from, bytes, sha256, where } = await takeSnapshot(step, ports);
    await step.emit("tell of it", etcdSnapshotTaken, { name, from, bytes, sha256, where });
    await step.run("delete what the retention does not keep", async (signal) => [...(await ports.snapshots.prune(signal))]);
  },
);
