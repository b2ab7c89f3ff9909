// The state of the running service.
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { type Host, ifPossible, outputOf } from "./host.ts";
import { service } from "./paths.ts";

export interface ServiceState {
  readonly isEnabled: boolean;
  readonly needsReload: boolean;
  /** The main process, and the time at which it started. */
  readonly process: { readonly pid: number; readonly since: number } | undefined;
}

/** Asks systemd. A service that is not installed is neither enabled nor running. */
export function readState(host: Host): ServiceState {
  const wanted = "--property=UnitFileState,NeedDaemonReload,ActiveState,MainPID,ExecMainStartTimestampMonotonic";
  const lines = outputOf(host, "systemctl", "show", service.name, wanted).split("\n");
  const state: Readonly<Record<string, string>> = Object.fromEntries(lines.map((line) => line.split("=")));
  const pid = Number(state.MainPID);
  const since = host.clock.now() - host.monotonicMs() + Number(state.ExecMainStartTimestampMonotonic) / 1000;
  return {
    isEnabled: state.UnitFileState === "enabled",
    needsReload: state.NeedDaemonReload === "yes",
    process: state.ActiveState === "active" && pid > 0 ? { pid, since } : undefined,
  };
}

/** How long a command waits for a start. This is less than the timeout of its request. */
const usualStartMs = 30_000;

/** The id of the service's process, if that process is so new that it may not listen yet. */
export function startingProcess(host: Host): number | undefined {
  const main = ifPossible(() => readState(host).process);
  return main && host.clock.now() - main.since < usualStartMs ? main.pid : undefined;
}

const startWithinMs = 120_000;
const pollMs = 250;
/** Lightsout opens its ports one after another, and exits if one is taken. */
const settleMs = 2000;

/**
 * Waits until the service's process listens, and returns why it does not. systemd calls the service active as soon as the process exists,
 * and an answer on the API's port could come from another Lightsout.
 */
export async function whyNotServing(host: Host): Promise<string | undefined> {
  const pid = readState(host).process?.pid;
  const isAlive = (): boolean => pid !== undefined && readState(host).process?.pid === pid;
  for (const end = host.monotonicMs() + startWithinMs; pid !== undefined && isAlive(); await host.clock.sleep(pollMs)) {
    if (host.monotonicMs() > end) return `The service has not opened its port within ${startWithinMs / 1000} seconds`;
    if (!isListening(host.at(`/proc/${pid}`))) continue;
    await host.clock.sleep(settleMs);
    if (isAlive()) return undefined;
  }
  return "The service exited while it was starting";
}

/** Whether a process has a TCP socket in the state LISTEN, which proc_net(5) writes as 0A. */
function isListening(folder: string): boolean {
  // A process can exit or close a file at any moment, and a host may lack IPv6.
  const descriptors = ifPossible(() => readdirSync(`${folder}/fd`)) ?? [];
  const open = new Set(descriptors.map((name) => ifPossible(() => readlinkSync(`${folder}/fd/${name}`))));
  const rows = ["tcp", "tcp6"].flatMap((table) => ifPossible(() => readFileSync(`${folder}/net/${table}`, "utf8"))?.split("\n") ?? []);
  return rows.map((row) => row.trim().split(/\s+/)).some((fields) => fields[3] === "0A" && open.has(`socket:[${fields[9]}]`));
}
