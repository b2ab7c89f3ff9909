import type { InstallerRun } from "../port.ts";
import type { Client } from "./client.ts";
import { readServiceLog } from "./logs.ts";
import { readVersion, since } from "./versions.ts";

// Talos's internal/app/lifecycle/lifecycle.go writes plain lines in 1.13, and from 1.14 on a time, a level, a message and JSON.
// The patterns are anchored, because other lines quote the installer's output.
const started = /^(?:\[talos\] starting upgrade: installer_image=|\S+ \S+ starting upgrade \{[^{]*?"installer_image": ")([^\s,"]+)/;
const ended =
  /^(?:\[talos\] upgrade (?:completed successfully|failed): exit_code=|\S+ \S+ upgrade (?:completed|failed) \{[^{]*?"exit_code": )(-?\d+)/;
/** The API's own log line for a call that failed after its checks. */
const aborted = /^machined Internal \[\/machine\.LifecycleService\/Upgrade\]/;

/** Talos puts the time before every line of this one log (timeStampWriter in runtime/logging/circular.go). */
const timestamp = /^\d{4}\/\d\d\/\d\d [\d:.]+ /;

/** Finds the last run of the installer in the log of machined. */
export function findLastUpgrade(lines: readonly string[]): InstallerRun | undefined {
  const messages = lines.map((line) => line.replace(timestamp, ""));
  const at = messages.findLastIndex((message) => started.test(message));
  const image = started.exec(messages[at] ?? "")?.[1];
  const id = timestamp.exec(lines[at] ?? "")?.[0].trim();
  if (image === undefined || id === undefined) return undefined;
  // After a disconnect, the exit code is followed by the failure of the call.
  const end = messages.slice(at).find((message) => ended.test(message) || aborted.test(message));
  return end === undefined ? { id, image } : { id, image, exitCode: Number(ended.exec(end)?.[1] ?? -1) };
}

/** Reads the last run of the installer. Talos has no resource for it. */
export async function readLastUpgrade({ ask, machine }: Client, signal: AbortSignal | undefined): Promise<InstallerRun | undefined> {
  const { tag } = await readVersion(ask, machine, signal);
  return since(tag, 13) ? findLastUpgrade(await readServiceLog(ask, "machined", signal)) : undefined;
}
