import { etcdJoinTimeoutMs, joinTimeoutEvent } from "#functions/testing/deadlines.ts";
import type { LabEtcd, LabMember } from "./talos-etcd.ts";
import type { TalosOs } from "./talos-os.ts";

/** A control plane's etcd member. Its data is on the machine's disk: a machine that loses the data is no longer that member. */
export interface TalosMembership {
  /** The member whose data is here, if the cluster still has it. */
  own(): LabMember | undefined;
  /** The member is up. */
  runs(): boolean;
  /** There is data here, of whichever cluster. */
  hasData(): boolean;
  join(options?: { learner?: boolean }): LabMember;
  begin(snapshot?: Buffer): void;
  /** Resolves when etcd runs here: as the same member as before, or as soon as there is a cluster to join. Or when it gives up. */
  start(pause: (ms: number) => Promise<void>): Promise<void>;
  leave(): void;
}

/** From a learner to a voter. */
const catchUpMs = 5000;

export function createMembership(os: () => TalosOs, etcd: LabEtcd): TalosMembership {
  const storage = () => os().storage;
  const name = () => os().reading()?.hostname ?? os().host.name;
  const keep = (member: LabMember) => {
    storage().member = member.id;
    return member;
  };
  /** A member counts only if it has its data and its etcd runs. */
  const up = () => os().servicesRun() && os().boot.etcdFlag === undefined && membership.own() !== undefined;
  const membership: TalosMembership = {
    own: () => etcd.members.find(({ id }) => id === storage().member),
    runs: up,
    hasData: () => storage().member !== undefined,
    join: (options) => keep(etcd.join(name(), up, options)),
    begin: (snapshot) => void keep(etcd.begin(name(), up, snapshot)),
    async start(pause) {
      const { boot, clock } = os();
      for (const end = clock.mono() + etcdJoinTimeoutMs; ; ) {
        if (!membership.hasData() && clock.mono() >= end) {
          boot.etcdFailure ??= { message: joinTimeoutEvent, at: clock.now() };
          return;
        }
        const own = membership.own();
        if (own && !own.learner && etcd.quorate()) return;
        // A machine without data removes the member that has its name, and joins. A removed member must be wiped first
        // (1.9.0 to 1.14: addMember in system/services/etcd.go).
        const free = !membership.hasData() && etcd.quorate();
        const old = free && etcd.members.find((member) => member.name === name());
        if (old) etcd.remove(old.id, "replace");
        const learner = own?.learner ? own : free ? membership.join({ learner: true }) : undefined;
        await pause(learner ? catchUpMs : 1000);
        if (learner && etcd.members.includes(learner) && etcd.quorate()) learner.learner = false;
      }
    },
    leave() {
      const own = membership.own();
      if (own) etcd.remove(own.id, "leave");
      storage().member = undefined;
    },
  };
  return membership;
}
