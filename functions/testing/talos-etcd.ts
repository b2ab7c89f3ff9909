import type { Talos } from "#adapters/os/port.ts";
import { DeviceError, humanDuration, UnsupportedError } from "#events";
import type { FakeMember } from "./etcd.ts";
import type { TalosContext } from "./talos-context.ts";

/** The end marker of a complete snapshot of the fake etcd. */
const snapshotEnd = "\nwhole";

/** Whether these bytes are a complete snapshot of the fake etcd, and not a truncated one. */
export const isWholeSnapshot = (bytes: Uint8Array): boolean => Buffer.from(bytes).toString().endsWith(snapshotEnd);

/** Talos does not respond to etcd calls while etcd is unavailable. The real port times out after this long. */
const deadlineMs = 5000;

/** The etcd API of one fake control plane. */
export function createFakeTalosEtcd(context: TalosContext): Pick<Talos, "etcd" | "bootstrap"> {
  const { machine, around, act, fail } = context;
  const { name, facts, system, did } = machine;
  const { faults } = system;
  const { etcd } = around;
  const read = <T>(operation: string, work: () => T) =>
    context.read(operation, work).catch(async (error: unknown) => {
      if (error instanceof DeviceError && error.code === "LO_TALOS_TIMEOUT") await context.sleep(deadlineMs);
      throw error;
    });
  const noAnswer = (operation: string) => fail(operation, "LO_TALOS_TIMEOUT", "none", `no answer within ${humanDuration(deadlineMs)}`);
  const requireControlPlane = (operation: string) => {
    if (facts.role !== "control-plane") throw fail(operation, "LO_TALOS_REFUSED", "none", "it is not a control plane");
  };
  const own = (operation: string): FakeMember => {
    requireControlPlane(operation);
    const member = etcd.of(name);
    if (member && machine.canRunEtcd()) return member;
    throw noAnswer(operation);
  };
  const quorate = (operation: string): FakeMember => {
    const member = own(operation);
    if (!etcd.quorate()) throw noAnswer(operation);
    return member;
  };
  /** After a start, etcd serves its clients only once it has published itself to a quorum (server/embed/serve.go). */
  const hasSeenQuorum = (): boolean => {
    const voters = etcd.members.filter(({ learner }) => !learner);
    const met = context
      .machines()
      .filter((one) => voters.some((voter) => voter.machine === one.name) && one.lastUp() >= machine.listensFrom());
    return 2 * met.length > voters.length;
  };
  /** A member shows its name only after it has started once. */
  const nameOf = ({ machine: on, started }: FakeMember) =>
    started ? (context.machines().find((one) => one.name === on)?.facts.node ?? on) : "";

  return {
    etcd: {
      running: () => read("etcd service", () => !machine.isStuck() && (etcd.of(name) !== undefined || etcd.replaced.has(name))),
      failure: () => read("service etcd", () => system.etcdFailure),
      members: () =>
        read("etcd members", () => {
          own("etcd members");
          if (!etcd.quorate()) throw fail("etcd members", "LO_TALOS_REFUSED", "none", "etcdserver: no leader");
          return etcd.members.map((member) => ({
            ...{ id: member.id, learner: member.learner, name: nameOf(member) },
            peerUrls: [`https://${member.machine}:2380`],
          }));
        }),
      status: () =>
        read("etcd status", () => {
          const { id, learner, errors } = own("etcd status");
          const leader = etcd.leader()?.id;
          if (leader === undefined && !hasSeenQuorum()) throw noAnswer("etcd status");
          const raft = BigInt(etcd.revision);
          return {
            ...{ member: id, leader, learner, dbSize: 4096, raftIndex: raft, raftApplied: raft },
            errors: leader === undefined ? [...errors, "etcdserver: no leader"] : [...errors],
          };
        }),
      alarms: () =>
        read("etcd alarms", () => {
          quorate("etcd alarms");
          return [...etcd.alarms];
        }),
      async *snapshot() {
        const revision = await read("etcd snapshot", () => {
          own("etcd snapshot");
          return etcd.revision;
        });
        yield Buffer.from(`etcd of revision ${revision}, taken on ${name}`);
        if (faults.snapshotBreaks) throw fail("etcd snapshot", "LO_TALOS_UNREACHABLE", "none", "the connection ended before the answer");
        yield Buffer.from(snapshotEnd);
      },
      async upload(snapshot) {
        const chunks: Uint8Array[] = [];
        for await (const chunk of snapshot) chunks.push(chunk);
        await read("etcd recover", () => {
          requireControlPlane("etcd recover");
          system.uploaded = Buffer.concat(chunks);
        });
      },
      forfeitLeadership: () =>
        read("etcd forfeit-leadership", () => {
          quorate("etcd forfeit-leadership");
          return etcd.forfeit(name)?.machine;
        }),
      leave: (permit) =>
        act(permit, "etcd-remove-member", () => {
          const member = quorate("etcd leave");
          did.etcdRemove += 1;
          etcd.remove(member, "leave");
          return { did: "sent", answer: "left the etcd cluster" };
        }),
      async removeMember(permit, dead) {
        if (dead.machine === name) throw new UnsupportedError(name, "etcd remove-member", "a machine cannot remove its own member");
        return await act(
          permit,
          "etcd-remove-member",
          () => {
            quorate("etcd remove-member");
            const member = etcd.members.find((one) => one.id === dead.id);
            if (!member) return { did: "already", answer: `there is no member ${dead.id}` };
            if (nameOf(member) !== dead.name) throw fail("etcd remove-member", "LO_TALOS_REFUSED", "none", `it is ${nameOf(member)}`);
            const box = context.machines().find((one) => one.name === dead.machine);
            if (box) box.did.etcdRemove += 1;
            etcd.remove(member, "remove");
            return { did: "sent", answer: `removed member ${dead.id}` };
          },
          { about: dead.machine },
        );
      },
    },
    bootstrap: (permit, { recover = false } = {}) =>
      act(permit, "bootstrap", () => {
        const refuse = (why: string) => fail("bootstrap", "LO_TALOS_REFUSED", "none", why);
        requireControlPlane("bootstrap");
        if (faults.notReadyToBootstrap-- > 0) throw refuse("bootstrap is not available yet");
        if (etcd.of(name)) {
          if (recover) throw refuse("etcd data directory is not empty");
          return { did: "already", answer: "etcd data directory is not empty" };
        }
        did.bootstrap += 1;
        const fails = recover && (faults.recoveryFails || !system.uploaded || !isWholeSnapshot(system.uploaded));
        system.etcdFailure = fails ? `Failed to run pre stage: error verifying snapshot (start ${did.bootstrap})` : undefined;
        if (!fails) etcd.begin(name, recover);
        return { did: "sent", answer: "bootstrap acknowledged" };
      }),
  };
}
