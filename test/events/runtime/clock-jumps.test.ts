import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { approvalDecided, systemClock } from "#events";
import { uptimeOf } from "#events/util/uptime.ts";
import { createRig } from "./rig.ts";
import { pressed, toyFunction } from "./toy.ts";

const minute = 60_000;

/** The clock jumps in each of two waits of five minutes, and Lightsout restarts in the second. */
async function runWithJumps(jumpMs: number, timeout: string) {
  const spec = toyFunction(
    async ({ step }) => {
      await step.sleep("first", "5m", { paused: false });
      await step.sleep("second", "5m", { paused: false });
    },
    { timeout },
  );
  const rig = createRig();
  const spawn = (wallOffsetMs: number) =>
    rig.spawn({ functions: [spec], clock: { ...rig.time.clock({ wallOffsetMs }), boot: { id: "one", offsetMs: 0 } } });
  const first = await spawn(0);
  const id = await rig.send(pressed, { machine: "box" });
  await rig.clock.sleep(minute);
  first.clock.set(jumpMs);
  await rig.clock.sleep(6 * minute);
  await first.worker.stop();
  await spawn(2 * jumpMs);
  await rig.untilLine(spec, id, "finished");
  return { end: (await rig.lines(spec, id)).at(-1), minutes: Math.round(rig.time.passed() / minute) };
}

test.for([360, -360])("a jump by %i minutes changes neither a run's working time nor its waits", async (minutes) => {
  expect(await runWithJumps(minutes * minute, "20m")).toEqual({ end: "finished ok", minutes: 10 });
  expect(await runWithJumps(minutes * minute, "8m")).toEqual({ end: expect.stringContaining("timed out after 8m"), minutes: 8 });
});

test("a question can still be approved after a jump and a reload", async () => {
  const spec = toyFunction(async ({ step }) => void (await step.approve("wipe", { ask: "Wipe?", plan: {}, within: "2h" })), { acts: [] });
  const rig = createRig({ wrap: (store) => ({ ...store, kind: "embedded" }) });
  const first = await rig.spawn({ functions: [spec], clock: rig.clock });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.clock.sleep(minute);
  rig.clock.set(360 * minute);
  await first.worker.stop();
  await rig.spawn({ functions: [spec], clock: rig.clock });
  await rig.clock.sleep(minute);
  const { digest, nonce, step } = (await rig.entries(spec, id)).find(({ is }) => is === "asked");
  await rig.send(approvalDecided, { run: rig.run(spec, id), step, nonce, digest, approve: true }, { actor: "ana" });
  await rig.untilLine(spec, id, "finished");
  expect((await rig.lines(spec, id)).at(-1)).toBe("finished ok");
});

test.runIf(process.platform === "linux")("the processes of one host share their uptime", () => {
  const script =
    'import { systemClock } from "./events/util/clock.ts"; import { uptimeOf } from "./events/util/uptime.ts"; console.log(JSON.stringify(uptimeOf(systemClock)))';
  const before = uptimeOf(systemClock);
  const other = JSON.parse(execFileSync(process.execPath, ["--input-type=module", "-e", script], { encoding: "utf8" }));
  expect(other.boot).toBe(before.boot);
  expect(other.ms).toBeGreaterThan(before.ms);
});
