import { messageOf, type Problem, type RuntimeContext, type SiteController } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { askMembers, canAskEtcd, combineAnswers, controlPlanesOf, etcdOf } from "../../shared/probes/etcd-picture.ts";
import { lastEtcdReading, storeEtcdReading } from "../../shared/records/control-plane.ts";
import { etcdProblems, isEtcdWell } from "./etcd-problems.ts";
import { readControlPlanes } from "./machines.ts";

/**
 * Reads the members and alarms of etcd, and reports faults that Ready Nodes do not reveal. `undefined` if etcd cannot be queried at this
 * site.
 */
export function etcdController(runtime: RuntimeContext, ports: Ports): SiteController | undefined {
  if (!canAskEtcd(ports) || controlPlanesOf(ports).length === 0) return undefined;
  return {
    name: "etcd",
    task: "watch etcd",
    runsOn: "leader",
    source: "etcd",
    everyMs: 60_000,
    async reconcile({ signal }): Promise<void> {
      const answers = await askMembers(controlPlanesOf(ports), etcdOf(ports), signal);
      if (signal.aborted) return;
      const { alarms, members } = combineAnswers(answers);
      // Sizes and indexes are left out, because they change all the time.
      const statuses = answers.flatMap(({ machine, status }) =>
        status ? { machine, member: status.member, leader: status.leader, learner: status.learner, errors: status.errors } : [],
      );
      const failures = answers.flatMap(({ error, machine, status }) => (status ? [] : { machine, error: messageOf(error) }));
      await storeEtcdReading(runtime, { at: runtime.clock.now(), members, alarms, statuses, failures });
    },
    async problems(): Promise<Problem[] | undefined> {
      const reading = await lastEtcdReading(runtime);
      const seen = ports.cluster.seen();
      if (!reading || !seen) return undefined;
      if (isEtcdWell(reading)) return [];
      return etcdProblems({
        reading,
        planes: await readControlPlanes(runtime, ports),
        nodes: seen.reachable ? seen.nodes.filter(({ controlPlane }) => controlPlane) : undefined,
        viaTalos: ports.etcd === undefined,
      });
    },
  };
}
