import { setTimeout as sleep } from "node:timers/promises";
import { test } from "vitest";
import type { RedfishBmc } from "#test/lab/redfish-bmc.ts";
import { hostileLog, hostileLogs } from "#test/lab/redfish-hostile.ts";
import { backInService, recovered, smallRack, startScene } from "./lab.ts";

/** Runs a short timer again and again until it is stopped. Returns how often it fired, and the most CPU time between two times. */
function goRound() {
  let going = true;
  const rounds = (async () => {
    const found = { rounds: 0, longestMs: 0 };
    while (going) {
      const before = process.threadCpuUsage();
      await sleep(10);
      const { system, user } = process.threadCpuUsage(before);
      found.rounds += 1;
      found.longestMs = Math.max(found.longestMs, (system + user) / 1000);
    }
    return found;
  })();
  return async () => {
    going = false;
    return await rounds;
  };
}

test.concurrent.for(Object.keys(hostileLogs) as (keyof typeof hostileLogs)[])(
  "a machine whose BMC has %s in its log is recovered, and everything else continues meanwhile",
  async (kind, { expect, onTestFinished }) => {
    const scene = await startScene({ onTestFinished }, { machines: smallRack("dell") });
    const bmc = scene.rack.bmcs.get("gpu") as RedfishBmc;
    const answer = hostileLog(kind);
    let asked = 0;
    bmc.intercept = (request) => {
      const instead = answer(request);
      if (instead) asked += 1;
      return instead;
    };
    const stop = goRound();
    scene.host("gpu").faults.hang = true;
    const end = await recovered(scene, "gpu");
    const { longestMs, rounds } = await stop();
    expect(end).toEqual(backInService);
    expect(asked).toBeGreaterThan(0);
    expect(rounds).toBeGreaterThan(100);
    // An id of 100,000 digits took over ten seconds of CPU time with a quadratic parser. Now it takes less than a tenth.
    expect(longestMs).toBeLessThan(5000);
  },
);
