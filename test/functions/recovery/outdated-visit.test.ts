import { expect, test } from "vitest";
import { startRig } from "../rig.ts";

test("a visit to a machine that failed without an incident is forgotten when a run has verified the machine", async () => {
  const rig = await startRig({ machines: ["w-1", "w-2"] });
  const life = { mark: { power: "on" }, starts: 1, graceMs: 60_000, visit: { since: 0, startedAt: 1 } };
  await rig.runtime.ledger.change("w-1", (entry) => ({ ...entry, life }));
  expect(await rig.ports.history.life("w-1")).toEqual(life);
  expect(await rig.ended(await rig.say("power-cycle", { machine: "w-1" }))).toBe("ok");
  expect(await rig.ports.history.life("w-1")).toBeUndefined();
});
