import { expect, test } from "vitest";
import { renderProblem } from "#events";
import { findUpsFaults } from "#functions/ups/controllers/fault-problems.ts";
import { startCloset } from "./closet.ts";

const listed = async ({ runtime, supplies }) => (await findUpsFaults(runtime, supplies)).map(({ kind, what }) => `${kind}: ${what}`);

test.for([
  ["OL RB", "battery is worn out"],
  ["OL BYPASS", "on bypass"],
  ["OL OVER", "overloaded"],
  ["ALARM OL", "an alarm"],
])("%s is a problem once it lasts, and switches nothing", async ([status, words]) => {
  const closet = await startCloset();
  await closet.report(status, 8);
  await closet.report("OL", 1);
  await closet.report(status, 8);
  expect(await listed(closet)).toEqual([]);
  await closet.pass(3);
  expect(await listed(closet)).toEqual([expect.stringMatching(`^ups-fault: UPS eaton .*${words}`)]);
  await closet.report("OL", 1);
  expect([await listed(closet), closet.acts()]).toEqual([[], []]);
});

test("eco mode is no fault", async () => {
  const closet = await startCloset();
  await closet.report("OL BYPASS ECO", 11);
  expect(await listed(closet)).toEqual([]);
});

test("a fault outlasts a silent UPS and a self-test, and its acceptance does not cover another alarm", async () => {
  const closet = await startCloset();
  await closet.report("ALARM OL RB", 11, { alarm: "Replace battery!" });
  closet.ups.silent = true;
  await closet.pass(2);
  closet.ups.silent = false;
  await closet.report("OL CAL", 1);
  await closet.report("ALARM OL RB", 1);
  await closet.runtime.attention.sync("test", (await findUpsFaults(closet.runtime, closet.supplies)).map(renderProblem));
  await closet.say("problem-accepted", { problem: "ups-fault/eaton" });
  expect(await listed(closet)).toEqual([expect.stringMatching(/^accepted: .*worn out.*Replace battery!/)]);
  await closet.report("ALARM OL RB", 11, { alarm: "Fan failure!" });
  expect(await listed(closet)).toEqual([
    expect.stringMatching(/^ups-fault: .*Fan failure!$/),
    expect.stringMatching(/^accepted: .*worn out$/),
  ]);
});
