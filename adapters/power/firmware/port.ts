import type { Permit } from "#events";

/**
 * The firmware and the BIOS settings of one machine. Errors, permits and identity checks are those of `Power`. No call restarts the host,
 * deletes a job or resets anything to its defaults. All results are plain JSON, so a step can record them.
 */
export interface Firmware {
  /** Only these versions prove that an update has succeeded. */
  running(signal?: AbortSignal): Promise<RunningFirmware>;
  /**
   * Checks the image's file, checksum, size and model, and that the BMC can take it. Changes nothing. Throws `LO_FIRMWARE_IMAGE` for a
   * wrong image, and `LO_UNSUPPORTED` if Lightsout cannot update this BMC.
   */
  planUpdate(image: FirmwareImage, signal?: AbortSignal): Promise<UpdatePlan>;
  /** The BMC's updates and BIOS jobs, finished or not, whoever started them. Throws if they cannot all be read. */
  tasks(signal?: AbortSignal): Promise<readonly FirmwareTask[]>;
  /**
   * Sends the image once (verb `flash`), and returns when the BMC has it. Repeats the checks of `planUpdate`, and refuses while any task
   * is unfinished (`LO_BMC_BUSY`, effect none). Only the permit's signal limits the transfer. Some BMCs restart the host by themselves.
   */
  update(permit: Permit, image: FirmwareImage, onProgress?: (progress: UploadProgress) => void): Promise<TaskReceipt>;
  /**
   * The task of a request, also after a lost answer. `undefined` proves nothing, because BMCs forget their tasks: read the version, and
   * never send the image again.
   */
  findTask(query: TaskQuery, signal?: AbortSignal): Promise<FirmwareTask | undefined>;
  /** Throws `LO_UNSUPPORTED` if the BMC shows no BIOS settings, or lacks the licence for them. */
  bios(signal?: AbortSignal): Promise<BiosState>;
  /**
   * Compares `settings` with the machine's and with its attribute registry. Changes nothing. Throws `LO_UNSUPPORTED` if settings differ
   * and the BMC cannot change or validate them.
   */
  planBios(settings: BiosSettings, signal?: AbortSignal): Promise<BiosPlan>;
  /**
   * Stages the differences for the next start through the firmware (verb `set-bios`). Returns `already` if they are set or staged. Refuses
   * (effect none) invalid settings, pending changes of others and unfinished tasks.
   */
  setBios(permit: Permit, settings: BiosSettings): Promise<TaskReceipt>;
}

export type FirmwareComponent = "bios" | "bmc";

/** Versions are texts: compare them only for equality. A value is absent if the BMC does not report it. */
export type RunningFirmware = { readonly model?: string; readonly bios?: string; readonly bmc?: string };

export type FirmwareImage = {
  readonly component: FirmwareComponent;
  /** An absolute path. The BMC gets the file's name too. */
  readonly file: string;
  /** In hexadecimal digits. */
  readonly sha256: string;
  /** The model that the image is for, as `running` reports it. */
  readonly model: string;
};

export type UpdatePlan = {
  /** `push`: a multipart upload. `pull`: SimpleUpdate, where the BMC downloads the image from the boot server. */
  readonly method: "push" | "pull";
  readonly bytes: number;
  /** What makes the new version run, once its task is `staged` or `done`. `automatic`: the BMC restarts by itself. */
  readonly activation: "host-restart" | "bmc-restart" | "automatic";
  /** The host must be off before `update`. */
  readonly needsHostOff?: true;
};

export type UploadProgress = { readonly sentBytes: number; readonly totalBytes: number };

/** A BMC that has restarted uses ids again, so the start time belongs to a task's identity. */
export type TaskRef = { readonly id: string; readonly startedAt?: string; readonly path?: string };

export type FirmwareTask = TaskRef & {
  readonly kind: "update" | "settings";
  readonly name: string;
  /** `staged`: it waits for a restart. `done` does not prove that the new version runs. */
  readonly state: "running" | "staged" | "done" | "failed";
  /** With `running`: nothing is being written yet. That blocks no power cut, but an update still waits for the task. */
  readonly isQueued?: true;
  /** With `failed`: the BMC only stopped tracking the flash, which has ended since and may have succeeded. */
  readonly isAbandoned?: true;
  readonly percent?: number;
  /** The state and the last message as the BMC gave them, for evidence. */
  readonly raw: string;
};

export type TaskQuery = {
  readonly kind: FirmwareTask["kind"];
  /** The result of `tasks` before the request. */
  readonly before: readonly TaskRef[];
  /** From the receipt, if there is one. */
  readonly task?: TaskRef | undefined;
};

/** A `Receipt` with the task that the BMC has named, if any. */
export type TaskReceipt = { readonly did: "sent" | "already"; readonly answer: string; readonly task?: TaskRef };

export type BiosValue = string | number | boolean;
export type BiosSettings = Readonly<Record<string, BiosValue>>;

export type BiosState = {
  /** Without passwords. Dell shows new values before its job has ended, so check the task too. */
  readonly attributes: BiosSettings;
  /** The values that wait for the next start and differ from `attributes`. */
  readonly pending: BiosSettings;
  /** The BMC lacks the licence to show `pending`, which is then empty. */
  readonly isPendingUnknown?: true;
  /** The BMC's complaints about the last change that it applied. */
  readonly messages: readonly string[];
};

export type BiosPlan = {
  readonly changes: readonly { readonly name: string; readonly from: BiosValue; readonly to: BiosValue }[];
  /** `why` follows the name in a sentence: `must be at most 600, not 900`. */
  readonly invalid: readonly { readonly name: string; readonly why: string }[];
  /** The differing attributes that the registry marks as read-only, if there are any. */
  readonly readOnly?: readonly string[];
  /** Pending values that were not asked for. A restart would apply them too. */
  readonly othersPending: BiosSettings;
};
