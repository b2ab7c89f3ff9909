import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import drill from "#functions/power/drill.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { assemble } from "../functions/assemble.ts";
import { question } from "../functions/reload.ts";
import { startRig } from "../functions/rig.ts";
import { inNoTime, operatorOf } from "../functions/scaling/operator.ts";

const machine = "w-01";

/** The stored releases have no open drill. This one has a release's revision, and its question: 0.5.0 knew no forced power-off. */
function drillOf(version: string) {
  const { revision } = JSON.parse(readFileSync(join(import.meta.dirname, version, "revisions.json"), "utf8")).drill;
  const forceOff = version === "0.5.0" ? false : "if-safe";
  return {
    ...drill,
    revision,
    handler: (context) => drill.handler({ ...context, event: { ...context.event, data: { machine, forceOff } } }),
  };
}

test.each([
  ["0.5.0", {}, 0],
  ["0.6.0", {}, 0],
  ["0.6.0", { unprompted: false }, 1],
])(
  "a drill of %s that asks during the upgrade, approved through the API with %j, has %i forced power-offs",
  async (version, more, cuts) => {
    const rig = await startRig({ machines: [machine, "w-02"], functions: [drillOf(version)] });
    const run = await rig.say("drill-requested", { machine });
    await question(rig, run);
    await rig.worker.stop();
    const { ports, worker } = assemble({ store: rig.runtime.store, clock: rig.clock, world: rig.world, functions: [drill] });
    onTestFinished(() => worker.stop());
    await worker.start();
    await rig.clock.sleep(60_000);
    const entries = await rig.journal(run);
    expect(entries.map(({ is }) => is)).toContain("interrupted");

    const { digest, nonce, step } = entries.findLast(({ is }) => is === "asked");
    const { served } = await inNoTime(rig, createRig({ real: operatorOf({ ports, worker }) }));
    const body = JSON.stringify({ step, nonce, digest, approve: true, ...more });
    const request = { method: "POST", headers: { "content-type": "application/json" }, body };
    expect((await inNoTime(rig, fetch(`${served.url}/v1/runs/${run}/decide`, request))).status).toBe(202);
    expect([await rig.ended(run), rig.world.machine(machine).writes.filter(({ verb }) => verb === "force-off").length]).toEqual([
      "ok",
      cuts,
    ]);
  },
);
