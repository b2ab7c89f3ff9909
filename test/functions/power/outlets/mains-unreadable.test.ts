import { expect, test } from "vitest";
import { journalLines } from "#adapters/cli/journal.ts";
import { detailsOf } from "#functions/operator/screen/run.ts";
import { traitsById } from "#functions/shared/rules/traits.ts";
import { operatorOf } from "../../scaling/operator.ts";
import { minutes } from "../../scaling/site.ts";
import { outletOf, pi, serves, startFed } from "./mains-site.ts";

test("an outlet that cannot be read while it is off gets its on, and the steps that were left undone are shown so", async () => {
  const site = await startFed(pi);
  const { agreed, box, clock, order, sent } = site;
  outletOf(box).isUnreadableWhileOff = true;
  const run = await order("drill-requested");
  expect(await agreed(run)).toMatch(/^failed: box may have lost power, and its outlets are on again/);
  expect([sent(), serves(box)]).toEqual([["os-shutdown", "mains-off", "mains-on"], true]);

  const { journal, summary } = await operatorOf(site).run(run);
  expect(journal.flatMap(({ undone }) => undone ?? [])).toEqual(["cannot-tell", "not-done"]);
  expect(JSON.stringify(journalLines(journal, clock.now(), {}))).toMatch(
    /not confirmed {2}Turn off [^"]*".*not done {2}Turn [^"]* back on".*\d {2}done {2}Turn [^"]* back on, although it cannot be read/,
  );
  const faults = detailsOf(summary, journal, "test", traitsById([])).steps.filter(({ is }) => is === "fault");
  expect(faults.map(({ seen }) => seen.split(";")[0])).toEqual(["not confirmed", "not done"]);
  expect(JSON.stringify(await operatorOf(site).audit({ limit: 50 }))).toMatch(/mains-off \(cannot-tell\).*back on \(not-done\)/);
});

test("a machine whose outlet stops responding after the cut is urgent, and comes first", async () => {
  const { answer, box, clock, order, result, runtime, until } = await startFed(pi);
  await runtime.attention.raise({ id: "older", severity: "urgent", what: "Something else", machines: [], commands: [] });
  outletOf(box).isUnreadableWhileOff = true;
  const run = await order("drill-requested");
  await answer(run, true);
  await until("it has no power", () => !outletOf(box).isOn());
  outletOf(box).silent = true;
  expect(await result(run)).toMatch(/^parked/);
  await clock.sleep(minutes);
  expect((await runtime.attention.all())[0]).toMatchObject({
    severity: "urgent",
    down: true,
    what: expect.stringContaining("box may have no power"),
  });
});

test("the request to use the outlets says how the BMC has failed", async () => {
  const { box, lose, question } = await startFed({ outlets: 1 }, "drilled");
  box.bmc.ignores = 99;
  expect(await question(await lose())).toMatch(/cannot power it off.*Last seen at .*device response/);
});
