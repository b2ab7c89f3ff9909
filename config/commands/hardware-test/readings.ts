import { explain } from "#events";
import type { Subject } from "../../transcripts/checks.ts";

/** Many BMCs are busy for a while after a change of power. */
const patienceMs = 60_000;

/** Reads until the BMC gives a usable answer, for up to a minute. Rejects with the last error. */
export async function readPatiently<Value>({ clock, signal }: Subject, read: () => Promise<Value>): Promise<Value> {
  const until = clock.mono() + patienceMs;
  for (;;) {
    try {
      return await read();
    } catch (error) {
      if (clock.mono() >= until || signal?.aborted) throw error;
      await clock.sleep(5000);
    }
  }
}

/** Why the power must not be switched now. */
export interface Flash {
  readonly why: string;
  readonly isRunning?: true;
}

/** `undefined` only if the BMC reports that it has no firmware update. */
export async function readFlash(subject: Subject): Promise<Flash | undefined> {
  const read = async (): Promise<Flash | undefined> => {
    const { firmwareUpdate, stagedUpdate, update, updatesUnknown } = await subject.power.activity(subject.signal);
    if (firmwareUpdate) return { why: `a firmware update is running${update === undefined ? "" : ` (${update})`}`, isRunning: true };
    if (stagedUpdate !== undefined) return { why: `a firmware update will run at the next boot (${stagedUpdate})` };
    if (updatesUnknown) throw new Error("the BMC failed to list its updates");
    return undefined;
  };
  return readPatiently(subject, read).catch((error: unknown) => ({ why: `a firmware update may be running: ${explain(error)}` }));
}
