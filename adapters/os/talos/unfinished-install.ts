import { present } from "#events";
import type { UnfinishedInstall } from "../port.ts";
import { findFailedTask } from "./boot-errors.ts";
import type { Client } from "./client.ts";
import { readStatus } from "./facts.ts";
import { readDmesg } from "./logs.ts";
import { getResource } from "./resources.ts";
import { text } from "./spec.ts";
import { readVersion, since } from "./versions.ts";

const maxErrorLength = 300;

/** Reads the state of an unattended installation, or the error of an ordinary one; `undefined` if there is neither. */
export async function readUnfinishedInstall(client: Client, signal: AbortSignal | undefined): Promise<UnfinishedInstall | undefined> {
  return (await readUnattendedInstall(client, signal)) ?? (await readFailedInstall(client, signal));
}

async function readUnattendedInstall({ ask, machine }: Client, signal: AbortSignal | undefined): Promise<UnfinishedInstall | undefined> {
  if (!since((await readVersion(ask, machine, signal)).tag, 14)) return undefined;
  const kind = { namespace: "runtime", type: "UnattendedInstallStatuses.runtime.talos.dev", id: "unattended-install" };
  const spec = await getResource(ask, kind, { operation: "install status", signal });
  // Talos omits the first phase.
  const phase = text(spec?.phase) ?? "pending";
  return !spec || phase === "installed" ? undefined : { phase, ...present({ error: text(spec.error)?.slice(0, maxErrorLength) }) };
}

/** Only the kernel log has the error, until Talos reboots. The task gives an exit code, and the installer has printed the cause before. */
async function readFailedInstall(client: Client, signal: AbortSignal | undefined): Promise<UnfinishedInstall | undefined> {
  const { stage } = await readStatus(client.ask, signal);
  if (stage !== "installing" && stage !== "rebooting") return undefined;
  let cause: string | undefined;
  async function* kernelLog(): AsyncGenerator<string> {
    for await (const entry of readDmesg(client, {}, signal)) {
      cause = /^ *user: +\w+: \[[^\]]*\]: Error: (.*)/.exec(entry)?.[1] ?? cause;
      yield entry;
    }
  }
  const task = await findFailedTask(kernelLog());
  if (task?.name !== "install") return undefined;
  return { phase: "failed", error: (cause === undefined ? task.message : `${cause} (${task.message})`).slice(0, maxErrorLength) };
}
