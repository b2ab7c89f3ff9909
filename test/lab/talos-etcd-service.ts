import { createHash } from "node:crypto";
import { Code, type HandlerContext, type ServiceImpl } from "@connectrpc/connect";
import type { MachineService } from "#adapters/os/talos/gen/machine_pb.ts";
import type { LabScene } from "./talos-api.ts";
import { hang, refuse } from "./talos-rules.ts";
import { isWholeSnapshot } from "./talos-snapshot.ts";

/** The calls of Talos's machine service that are about etcd. A call that etcd cannot answer gets no answer. */
export function etcdService(scene: LabScene): Partial<ServiceImpl<typeof MachineService>> {
  const { os, etcd, clock, membership } = scene;
  const own = async ({ signal }: HandlerContext) => (membership?.runs() && membership.own()) || hang(signal);
  const quorum = (context: HandlerContext) => (etcd?.quorate() ? own(context) : hang(context.signal));

  return {
    // Talos needs cri and an empty data directory, and answers before etcd starts (1.9.0 to 1.14: Bootstrap in v1alpha1_server.go).
    bootstrap({ recoverEtcd, recoverSkipHashCheck }) {
      if (os.faults.notReadyToBootstrap || !os.servicesRun()) refuse(Code.FailedPrecondition, "bootstrap is not available yet");
      if (!membership || membership.hasData()) refuse(Code.AlreadyExists, "etcd data directory is not empty");
      scene.effects.push("bootstrap");
      const flaw = recoverEtcd ? flawOf(scene.uploaded, recoverSkipHashCheck) : undefined;
      os.boot.etcdFailure = flaw ? { message: `Failed to run pre stage: ${flaw}`, at: clock.now() } : undefined;
      if (!flaw) membership.begin(recoverEtcd ? scene.uploaded : undefined);
      return { messages: [{}] };
    },
    async etcdMemberList({ queryLocal }, context) {
      // Talos asks the etcd of any control plane, unless it is told to ask its own.
      if (queryLocal || !etcd?.quorate()) await own(context);
      if (!etcd?.quorate()) refuse(Code.Unknown, "etcdserver: no leader");
      const members = etcd.members.map(({ id, name, started, learner }) => ({
        id,
        hostname: started ? name : "",
        isLearner: learner,
        peerUrls: [`https://127.0.0.1:2380/${name}`],
      }));
      return { messages: [{ members }] };
    },
    async etcdStatus(_, context) {
      const { id, learner, errors } = await own(context);
      const alarms = (etcd?.alarms ?? []).map((one) => `memberID:${one.id} alarm:${one.alarm.replace("-", "").toUpperCase()} `);
      const noLeader = etcd?.quorate() ? [] : ["etcdserver: no leader"];
      const memberStatus = {
        memberId: id,
        isLearner: learner,
        errors: [...errors, ...noLeader, ...alarms],
        leader: etcd?.leader()?.id ?? 0n,
        dbSize: 4096n,
        raftIndex: 42n,
        raftAppliedIndex: 42n,
      };
      return { messages: [{ memberStatus }] };
    },
    async etcdAlarmList(_, context) {
      await quorum(context);
      const memberAlarms = (etcd?.alarms ?? []).map(({ id, alarm }) => ({ memberId: id, alarm: alarm === "no-space" ? 1 : 2 }) as const);
      return { messages: [{ memberAlarms }] };
    },
    async *etcdSnapshot(_, context) {
      await own(context);
      const whole = etcd?.snapshot() ?? Buffer.alloc(0);
      const part = Math.ceil(whole.length / 4);
      for (let index = 0; index < 4; index += 1) {
        if (scene.snapshotBreaksAt === index) refuse(Code.Internal, "snapshot: read failed");
        context.signal.throwIfAborted();
        yield { bytes: whole.subarray(index * part, (index + 1) * part) };
      }
    },
    async etcdRecover(request, context) {
      // It needs /var/lib (1.9.0 to 1.14: EtcdRecover in v1alpha1_server.go).
      if (os.boot.volumeError) refuse(Code.FailedPrecondition, "etcd service is not ready for recovery yet");
      const chunks: Uint8Array[] = [];
      for await (const { bytes } of request) chunks.push(bytes);
      // A stream that was reset ends here as one that was sent whole does; the signal tells them apart.
      context.signal.throwIfAborted();
      const uploaded = Buffer.concat(chunks);
      scene.uploaded = uploaded;
      const hash = createHash("sha256").update(uploaded).digest("hex");
      scene.effects.push(`etcd-recover ${uploaded.length} bytes ${hash.slice(0, 8)}`);
      return { messages: [{}] };
    },
    async etcdForfeitLeadership(_, context) {
      const { name } = await quorum(context);
      scene.effects.push("forfeit-leadership");
      return { messages: [{ member: etcd?.forfeit(name) ?? "" }] };
    },
    // It removes the member, stops etcd and deletes its data before it answers (1.9.0 to 1.14: internal/pkg/etcd/etcd.go).
    async etcdLeaveCluster(_, context) {
      const { id } = await quorum(context);
      if (etcd?.members.length === 1) {
        const why = "etcdserver: re-configuration failed due to not enough started members";
        refuse(Code.Unknown, `failed to leave cluster: 1 error(s) occurred:\n\tfailed to remove member ${id}: ${why}`);
      }
      scene.effects.push("etcd-leave");
      membership?.leave();
      return { messages: [{}] };
    },
    async etcdRemoveMemberByID({ memberId }, context) {
      await quorum(context);
      etcd?.remove(memberId, "remove");
      scene.effects.push("etcd-remove-member");
      return { messages: [{}] };
    },
  };
}

function flawOf(snapshot: Buffer | undefined, unchecked: boolean): string | undefined {
  if (!snapshot) return "error verifying snapshot: stat /var/lib/etcd.snapshot: no such file or directory";
  return unchecked || isWholeSnapshot(snapshot) ? undefined : "error verifying snapshot: invalid database";
}
