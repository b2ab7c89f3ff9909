import { describe, expect, test } from "vitest";
import { outletOf, outletsOf, pi, serves, startFed } from "./mains-site.ts";

describe("an outlet whose last report is an old off", () => {
  test.each(["on", "off"] as const)("gets the order while it is really %s, and ends off", async (really) => {
    const { box, order, result, sent } = await startFed(pi, "drilled");
    outletOf(box).press(really);
    outletOf(box).oldOff = true;
    const end = await result(await order("power-off-requested", { hard: true }));
    expect([end.slice(0, 2), sent(), box.power()]).toEqual(["ok", ["mains-off"], "off"]);
    expect(end.includes("this is not confirmed")).toBe(really === "off");
    expect([await result(await order("power-on-requested")), serves(box)]).toEqual([expect.stringMatching(/^ok/), true]);
  });

  test("does not start a machine unasked that somebody has switched off, and frees no storage", async () => {
    const { answer, box, lose, question, result, sent } = await startFed(pi, "drilled");
    outletOf(box).press("off");
    outletOf(box).oldOff = true;
    const run = await lose();
    await question(run);
    expect(sent()).not.toContain("mains-on");
    await answer(run, true);
    expect([await result(run), box.did.taint, serves(box)]).toEqual([expect.stringMatching(/^ok/), 0, true]);
  });

  test("stays off beside one that is cycled, and that cut frees no storage", async () => {
    const { box, lose, result } = await startFed({ ...pi, outlets: 2 }, "drilled");
    outletOf(box).press("off");
    outletOf(box).oldOff = true;
    expect(await result(await lose())).toMatch(/^ok/);
    expect([outletsOf(box), box.did.taint, serves(box)]).toEqual([[false, true], 0, true]);
  });
});
