import { onTestFinished } from "vitest";
import { createRedfishPower } from "#adapters/power/redfish/power.ts";
import type { RedfishOptions } from "#adapters/power/redfish/session.ts";
import type { ActVerb } from "#events";
import { systemClock } from "#events";
import { mintPermit } from "#events/runs/permit.ts";
import type { Recording } from "#test/lab/redfish-replay.ts";
import { replayLogin, startReplay } from "#test/lab/redfish-replay.ts";

/** A replay and a client of it, which end with the test. `pass` moves the client's clock, and its waits take no time. */
export async function replayed(recording: Recording, options: Partial<RedfishOptions> = {}, atEnd = onTestFinished) {
  const bmc = await startReplay(recording);
  let passed = 0;
  const pass = (ms: number) => {
    passed += ms;
  };
  const power = createRedfishPower({
    machine: "m",
    address: `127.0.0.1:${bmc.port}`,
    ...replayLogin,
    tls: { pin: bmc.fingerprint() },
    expect: {},
    clock: { ...systemClock, mono: () => passed, sleep: async (ms) => pass(ms) },
    ...options,
  });
  atEnd(async () => {
    await power.close();
    await bmc.close();
  });
  return { bmc, power, pass, at: (path: string) => bmc.resources[`/redfish/v1/${path}`] ?? {} };
}

export const permitTo = (verb: ActVerb) =>
  mintPermit({ run: "r1", step: "s", attempt: 1, machine: "m", verb, async gate() {}, signal: new AbortController().signal });
