import type { BootError } from "../port.ts";
import type { Client } from "./client.ts";
import { readStatus } from "./facts.ts";
import { volumeStatuses } from "./hardware.ts";
import { readDmesg } from "./logs.ts";
import { listResources } from "./resources.ts";
import { text } from "./spec.ts";

const maxMessageLength = 400;

/** The boot waits for system volumes, and for those named by a path: directories and `machine.disks`. User volumes and swap do not block it. */
const neededVolume = /^(STATE|EPHEMERAL|ETCD|CRI|KUBELET|LOG|\/.*)$/;
/** "No disks matched" is not among these, because a disk that has died causes that too. */
const misconfiguredVolume = /type mismatch|not enough space/;
const misconfiguredTask = /not allowed outside of \/var|file must exist|invalid mode|unknown operation|(is|not) a directory/;

/** Reads the errors that stop the current boot. */
export async function readBootErrors(client: Client, signal: AbortSignal | undefined): Promise<readonly BootError[]> {
  const { stage } = await readStatus(client.ask, signal);
  if (stage !== "booting") return [];
  const volumes = await readFailedVolumes(client, signal);
  const task = await findFailedTask(readDmesg(client, {}, signal));
  return task ? [...volumes, task] : volumes;
}

async function readFailedVolumes({ ask }: Client, signal: AbortSignal | undefined): Promise<BootError[]> {
  const volumes = await listResources(ask, volumeStatuses, { operation: "volumes", signal });
  return volumes
    .filter(({ id, spec }) => neededVolume.test(id) && text(spec.phase) === "failed")
    .map(({ id, spec }) => {
      const message = (text(spec.errorMessage) ?? "Talos gives no reason").slice(0, maxMessageLength);
      return { source: "volume", name: id, message, isConfiguration: misconfiguredVolume.test(message) };
    });
}

/** Talos's `pauseOnFailure` logs the error on the following lines, and `runTask` on the same line. */
const failedTask = /^\[talos\] task (\w+) \(\d+\/\d+\): (?:\w+ failed, rebooting in .*error:$|failed: (.*))/;

/** Finds the last task that failed. While a boot is paused, Talos has no event or resource with the error. */
export async function findFailedTask(kernelLog: AsyncIterable<string> | Iterable<string>): Promise<BootError | undefined> {
  let name: string | undefined;
  let message = "";
  let isInError = false;
  for await (const entry of kernelLog) {
    const line = /^ *user: +\w+: \[[^\]]*\]: (.*)/.exec(entry)?.[1]?.trim();
    if (line === undefined) continue;
    const failure = failedTask.exec(line);
    if (line.startsWith("[talos]")) isInError = failure !== null;
    if (failure) {
      name = failure[1];
      message = failure[2] ?? "";
    } else if (isInError && message.length < maxMessageLength) message = `${message} ${line}`.trim();
  }
  if (name === undefined || message === "context canceled") return undefined;
  const isConfiguration = name === "writeUserFiles" && misconfiguredTask.test(message);
  return { source: "task", name, message: message.slice(0, maxMessageLength), isConfiguration };
}
