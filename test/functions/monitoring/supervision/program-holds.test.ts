import { expect, test } from "vitest";
import { holdText } from "#functions/shared/rules/holds.ts";
import { machine, startWith } from "./site.ts";

const holdUntil = (hour: number, reason: string) => ({ scope: "machine", name: machine, reason, until: `2026-01-01T0${hour}:00:00.000Z` });

test("a program that extends a person's hold changes only its end, and replaces its own hold", async () => {
  const rig = await startWith([]);
  const holds = () => rig.runtime.settings.holds(rig.clock.now());
  await rig.say("hold-requested", holdUntil(1, "new disks"));
  for (const hour of [2, 3]) await rig.asProgram("hold-requested", holdUntil(hour, "backup"));
  expect((await holds()).map(holdText)).toEqual([
    `held by alice (machine ${machine}, until 2026-01-01T03:00:00.000Z, extended by ci): new disks`,
  ]);

  await rig.say("hold-requested", holdUntil(4, "new fans"), { actor: "bob" });
  expect((await holds()).map(holdText)).toEqual([`held by bob (machine ${machine}, until 2026-01-01T04:00:00.000Z): new fans`]);

  await rig.pass(5 * 60);
  await rig.asProgram("hold-requested", holdUntil(6, "backup"));
  await rig.asProgram("hold-requested", holdUntil(7, "restore"));
  expect(await holds()).toMatchObject([{ by: "ci", reason: "restore" }]);
});

test("a program does not take over a person's freeze", async () => {
  const rig = await startWith([]);
  await rig.say("freeze-requested", { reason: "audit" });
  await rig.asProgram("freeze-requested", { reason: "deploy" });
  expect(await rig.runtime.settings.freeze()).toMatchObject({ by: "alice", reason: "audit" });
});
