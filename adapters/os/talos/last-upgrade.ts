import { createHash } from "node:crypto";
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

/** The start has no time in 1.13. The lines before it identify it: they log API calls, with their durations in nanoseconds. */
const contextLines = 2;

/** Finds the last run of the installer in the log of machined. */
export function findLastUpgrade(lines: readonly string[]): InstallerRun | undefined {
  const at = lines.findLastIndex((line) => started.test(line));
  const image = started.exec(lines[at] ?? "")?.[1];
  // A run that is about to drop out of the log must not get another id. The log's first line may be cut.
  if (image === undefined || at <= contextLines) return undefined;
  const context = lines.slice(at - contextLines, at + 1).join("\n");
  const id = createHash("sha256").update(context).digest("hex").slice(0, 16);
  const end = lines.slice(at).find((line) => ended.test(line) || aborted.test(line));
  return end === undefined ? { id, image } : { id, image, exitCode: Number(ended.exec(end)?.[1] ?? -1) };
}

/** Reads the last run of the installer. Talos has no resource for it. */
export async function readLastUpgrade({ ask, machine }: Client, signal: AbortSignal | undefined): Promise<InstallerRun | undefined> {
  const { tag } = await readVersion(ask, machine, signal);
  return since(tag, 13) ? findLastUpgrade(await readServiceLog(ask, "machined", signal)) : undefined;
}
