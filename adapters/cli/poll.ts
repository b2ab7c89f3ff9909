import { Failure } from "./failure.ts";
import type { Shell } from "./shell.ts";

const everyMs = 2000;

/** Reads again and again for `--watch`, until the program is ended. Continues after a restart of the server. */
export async function* poll<Answer extends object>(shell: Shell, read: () => Promise<Answer>): AsyncIterable<Answer> {
  let reachable = true;
  for (;;) {
    await shell.clock.sleep(everyMs);
    const now = await read().catch((error: unknown) => {
      if (!(error instanceof Failure) || error.exit !== "unreachable") throw error;
      if (reachable) shell.hooks.err(`${error.message}; trying again`);
    });
    if (now && !reachable) shell.hooks.err("Lightsout answers again");
    reachable = now !== undefined;
    if (now) yield now;
  }
}
