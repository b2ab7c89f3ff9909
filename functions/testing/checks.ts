import type { CheckState, ClusterChecks } from "#adapters/checks/port.ts";
import { type Clock, DeviceError } from "#events";
import type { FakeApi, FakeChecks } from "./faults.ts";
import type { FakeMachine } from "./machine.ts";

export const passingChecks = (): FakeChecks => ({ failing: new Map(), jobMs: 30_000, jobs: [] });

/** The checks of the fake cluster. `of` finds a machine, and throws while the API does not answer. */
export function createFakeChecks(api: FakeApi, clock: Clock, of: (name: string, operation: string) => FakeMachine): ClusterChecks {
  const faultOf = (check: string, machine: string) => api.checks?.failing.get(`${check} ${machine}`) ?? api.checks?.failing.get(check);
  const find = (name: string) => api.checks?.jobs.find((job) => job.name === name && !job.isRemoved);
  const admit = (machine: string) => {
    const box = of(machine, "create Job");
    if (api.checks?.refusesJobs)
      throw new DeviceError("LO_CLUSTER_REFUSED", { target: machine, operation: "create Job", effect: "none" }, "HTTP 403 Forbidden");
    return box;
  };
  return {
    hasClaims: () => false,
    async tryJob(machine) {
      admit(machine);
    },
    async evaluate(machine, { name }) {
      of(machine, "list");
      const fault = faultOf(name, machine);
      return fault === undefined ? { is: "passed", seen: "it is true" } : { is: "not-yet", seen: fault };
    },
    async startJob(machine, check, id, _signal, options) {
      const { node } = admit(machine);
      api.checks ??= passingChecks();
      const name = `${check.name} ${id}`;
      for (const job of api.checks.jobs) if (job.machine === machine && job.name !== name && !options?.isPreemptible) job.isRemoved = true;
      if (!find(name))
        api.checks.jobs.push({ name, check: check.name, machine, at: clock.mono(), wasCordoned: node.unschedulable, isRemoved: false });
      return { namespace: "lightsout-checks", name };
    },
    async jobState(machine, { name }): Promise<CheckState> {
      const box = of(machine, "read Job");
      const job = find(name);
      if (!job) return { is: "failed", seen: `somebody has removed the Job ${name}`, interrupted: true };
      if (api.checks?.pending) return { is: "not-yet", seen: `its pod is Pending: ${api.checks.pending}`, notStarted: true };
      if (!box.isReady()) return { is: "not-yet", seen: "its pod is Pending" };
      if (clock.mono() < job.at + (api.checks?.jobMs ?? 0)) return { is: "not-yet", seen: "its pod is Running" };
      const fault = faultOf(job.check, machine);
      return fault === undefined ? { is: "passed", seen: "its Job succeeded" } : { is: "failed", seen: `its Job failed: ${fault}` };
    },
    async removeJob({ name }) {
      const job = find(name);
      if (!job) return;
      of(job.machine, "remove Job");
      job.isRemoved = true;
    },
  };
}
