/** Signals a process that was started with `detached`, and all processes that it has started. */
export function signalGroup(pid: number | undefined, name: NodeJS.Signals): void {
  try {
    if (pid !== undefined) process.kill(-pid, name);
  } catch {
    // The process has already ended.
  }
}
