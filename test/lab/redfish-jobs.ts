import type { Clock } from "#events";
import type { FirmwareStyle } from "./redfish-firmware-styles.ts";
import type { Paths } from "./redfish-resources.ts";
import type { Answer } from "./redfish-service.ts";

type Document = Record<string, unknown>;
export type Documents = Map<string, Document>;

/** How each phase shows in a task, a Dell job and an iLO. */
const phases = {
  downloading: { task: "Running", job: "Downloading", ilo: "Uploading", id: "RED003", message: "Downloading package." },
  scheduled: { task: "Starting", job: "Scheduled", ilo: "Idle", id: "JCP001", message: "Task successfully scheduled." },
  stuck: { task: "Starting", job: "Scheduled", ilo: "Idle", id: "PR30", message: "Job processing initialization failure." },
  running: { task: "Running", job: "Running", ilo: "Writing", id: "PR20", message: "Job in progress." },
  done: { task: "Completed", job: "Completed", ilo: "Complete", id: "PR19", message: "Job completed successfully." },
  failed: { task: "Exception", job: "Failed", ilo: "Error", id: "RED004", message: "Job failed." },
  critical: { task: "Completed", job: "Failed", ilo: "Error", id: "JCP052", message: "Unable to complete the job." },
} as const;

export interface LabJob {
  readonly id: string;
  readonly type: "FirmwareUpdate" | "BIOSConfiguration";
  /** The path of the request that made it. */
  readonly uri: string;
  readonly startedAt: number;
  name: string;
  phase: keyof typeof phases;
  endedAt?: number;
  /** The work of a scheduled job, which the next POST does. */
  apply?: () => void;
}

/** The updates and BIOS jobs of one BMC. */
export interface LabJobs {
  readonly all: LabJob[];
  add(job: Pick<LabJob, "type" | "uri" | "phase"> & Partial<LabJob>): LabJob;
  end(job: LabJob, phase: "done" | "failed" | "critical"): void;
  /** The answer to the request that made the job. */
  accepted(job: LabJob): Answer;
  /** Answers a GET of a task monitor. */
  monitor(path: string): Answer | undefined;
  addDocuments(docs: Documents): void;
}

/** Adds properties to a document, or creates it. */
export function extend(docs: Documents, path: string, more: Document): void {
  docs.set(path, { "@odata.id": path, ...docs.get(path), ...more });
}

/** Adds documents with an Id to a collection. */
export function addMembers(docs: Documents, collection: string, members: readonly Document[]): void {
  const links = [docs.get(collection)?.Members ?? []].flat();
  for (const member of members) {
    const path = collection.endsWith("/") ? `${collection}${member.Id}/` : `${collection}/${member.Id}`;
    extend(docs, path, member);
    links.push({ "@odata.id": path });
  }
  extend(docs, collection, { Members: links, "Members@odata.count": links.length });
}

/** iDRAC9 5.00 deletes a finished task after this long. Its job stays. */
const taskKeptMs = 10 * 60_000;

export function createLabJobs({ cancelsAfterMs, handsOver, tracking }: FirmwareStyle, paths: Paths, clock: Clock): LabJobs {
  const all: LabJob[] = [];
  const taskPath = ({ id }: LabJob): string => paths.at("TaskService", "Tasks", id);
  const monitorPath = ({ id }: LabJob): string => paths.at("TaskService", "TaskMonitors", id);
  const percentOf = ({ endedAt, phase }: LabJob): number => (endedAt !== undefined ? 100 : phase === "running" ? 50 : 0);
  const isHandedOver = ({ phase, type }: LabJob): boolean => handsOver === true && type === "FirmwareUpdate" && phase !== "downloading";
  const isCancelled = ({ endedAt = clock.now(), startedAt }: LabJob): boolean =>
    cancelsAfterMs !== undefined && endedAt - startedAt > cancelsAfterMs;
  const serviceJobId = ({ id }: LabJob): string => `JobR${id}-Update`;
  const jobDocument = (job: LabJob): Document => ({
    Id: job.id,
    Name: job.name,
    Description: "Job Instance",
    JobType: job.type,
    JobState: phases[job.phase].job,
    Message: phases[job.phase].message,
    MessageId: phases[job.phase].id,
    PercentComplete: percentOf(job),
    StartTime: "TIME_NOW",
  });
  const taskDocument = (job: LabJob): Document => ({
    "@odata.id": taskPath(job),
    "@odata.type": "#Task.v1_5_1.Task",
    Id: job.id,
    Name: job.name,
    TaskState: phases[job.phase].task,
    TaskStatus: phases[job.phase].job === "Failed" ? "Critical" : "OK",
    PercentComplete: percentOf(job),
    StartTime: new Date(job.startedAt).toISOString(),
    Messages: [{ Message: phases[job.phase].message, MessageId: phases[job.phase].id }],
    ...(tracking === "job" ? { Oem: { Dell: jobDocument(job) } } : { Payload: { TargetUri: job.uri }, TaskMonitor: monitorPath(job) }),
    ...(isCancelled(job) && { TaskState: "Cancelled", TaskStatus: "Warning" }),
    ...(isHandedOver(job) && {
      TaskState: "Completed",
      TaskStatus: "OK",
      Payload: undefined,
      Messages: [{ MessageId: "Update.1.0.OperationTransitionedToJob", MessageArgs: [paths.at("JobService", "Jobs", serviceJobId(job))] }],
    }),
  });
  const serviceJobDocument = (job: LabJob): Document => ({
    Id: serviceJobId(job),
    Name: serviceJobId(job),
    JobState: phases[job.phase].task,
    JobStatus: phases[job.phase].job === "Failed" ? "Critical" : "OK",
    PercentComplete: percentOf(job),
  });

  return {
    all,
    add(given) {
      const id = tracking === "job" ? `JID_${700_000_000_000 + all.length}` : `${1000 + all.length}`;
      const job: LabJob = { id, name: `Task ${id}`, startedAt: clock.now(), ...given };
      all.push(job);
      return job;
    },
    end: (job, phase) => void Object.assign(job, { phase, endedAt: clock.now() }),
    accepted(job) {
      if (tracking === "state") return { status: 200, body: { error: { "@Message.ExtendedInfo": [{ MessageId: "Base.1.4.Success" }] } } };
      if (tracking === "job") return { status: 202, headers: { Location: taskPath(job) } };
      return { status: 202, headers: { Location: monitorPath(job), "Retry-After": "1" }, body: taskDocument(job) };
    },
    monitor(path) {
      const job = all.find((one) => monitorPath(one) === path);
      const headers = { Location: path, "Retry-After": "1" };
      return job && { status: job.endedAt === undefined ? 202 : 200, headers, body: taskDocument(job) };
    },
    addDocuments(docs) {
      if (tracking === "state") {
        const last = all.at(-1);
        if (last) extend(docs, paths.at("UpdateService"), { Oem: { Hpe: { State: phases[last.phase].ilo } } });
        return;
      }
      const kept = all.filter(({ endedAt }) => tracking === "task" || endedAt === undefined || clock.now() - endedAt < taskKeptMs);
      addMembers(docs, paths.at("TaskService", "Tasks"), kept.map(taskDocument));
      if (handsOver) {
        extend(docs, paths.root, { JobService: { "@odata.id": paths.at("JobService") } });
        extend(docs, paths.at("JobService"), { Jobs: { "@odata.id": paths.at("JobService", "Jobs") } });
        addMembers(docs, paths.at("JobService", "Jobs"), all.filter(isHandedOver).map(serviceJobDocument));
      }
      if (tracking !== "job") return;
      const jobs = `${paths.manager}/Oem/Dell/Jobs`;
      extend(docs, paths.manager, { Links: { Oem: { Dell: { Jobs: { "@odata.id": jobs } } } } });
      addMembers(docs, jobs, all.map(jobDocument));
    },
  };
}
