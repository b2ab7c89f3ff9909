import type { ChildProcess } from "node:child_process";
import { once } from "node:events";

/** Whether a program was started, and has not ended. */
export const isRunning = (child: ChildProcess | undefined): boolean => child?.exitCode === null && child.signalCode === null;

/** Ends a program as a power cut would, and waits until it is gone. */
export async function kill(child: ChildProcess | undefined): Promise<void> {
  if (child?.kill("SIGKILL")) await once(child, "exit");
}
