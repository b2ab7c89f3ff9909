import { type PodView, podName } from "#adapters/cluster/port.ts";
import { type Duration, listed, type Step } from "#events";
import type { Ports } from "../define/define.ts";
import { outageAttempts } from "./steps.ts";

/** A wait for the jobs of one machine. */
interface JobWait<Reason extends string> {
  readonly machine: string;
  readonly isJob: (pod: PodView) => boolean;
  readonly within: Duration;
  /** Gives a reason to stop waiting while jobs are still running. */
  readonly endsEarly: (signal: AbortSignal) => Promise<Reason | undefined>;
}

type JobFilter = Pick<JobWait<string>, "isJob" | "machine">;

const readJobs = async ({ isJob, machine }: JobFilter, { cluster }: Ports, signal: AbortSignal): Promise<string[]> =>
  (await cluster.pods(machine, signal)).filter(isJob).map(podName);

/** Records the machine's running jobs, and returns whether there are any. */
export async function findJobs(name: string, filter: JobFilter, step: Step, ports: Ports): Promise<boolean> {
  const jobs = await step.read(name, (signal) => readJobs(filter, ports, signal), { attempts: outageAttempts });
  return jobs.length > 0;
}

/** Waits until the jobs have ended, and returns `undefined` if the time is over first. The wait does not count against the run's timeout. */
export function untilJobsEnd<Reason extends string>(
  name: string,
  wait: JobWait<Reason>,
  step: Step,
  ports: Ports,
): Promise<Reason | "ended" | undefined> {
  const probe = async (signal: AbortSignal): Promise<Reason | "ended"> => {
    const jobs = await readJobs(wait, ports, signal);
    const end = jobs.length === 0 ? "ended" : await wait.endsEarly(signal);
    // Run lists show this error as the reason for the wait.
    if (end === undefined) throw new Error(`waiting up to ${wait.within} for running Jobs: ${listed(jobs)}`);
    return end;
  };
  return step.until<Reason | "ended">(name, probe, { every: "15s", within: wait.within, paused: true });
}
