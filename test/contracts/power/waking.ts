import { describe, expect, it } from "vitest";
import { effectOf, LightsoutError, UnsupportedError } from "#events";
import { type Differences, failure, type MakeRig, readingOf, reads, use } from "./rig.ts";

/** Takes the place of `acting` for a device that can only switch on. */
export function waking(make: MakeRig, differs: Differences): void {
  describe("a device that can only switch on", () => {
    it.each(["on", "off"] as const)("reports a machine that is %s as far as it can tell", async (state) => {
      expect(await (await use(make, state)).power.state()).toMatchObject(readingOf(state, differs));
    });

    it("switches the machine on once", async () => {
      const { power, permit, pressed } = await use(make, "off");
      expect((await power.on(permit("power-on"))).did).toBe("sent");
      await reads(power, "on");
      expect((await power.on(permit("power-on"))).did).toBe("already");
      expect(pressed()).toEqual(["on"]);
    });

    it.each(["on", "off"] as const)("refuses to cut the power of a machine that is %s, and never says already", async (state) => {
      const { power, permit, pressed } = await use(make, state);
      expect(await failure(power.off(permit("force-off"), "hard"))).toBeInstanceOf(UnsupportedError);
      expect(pressed()).toEqual([]);
    });

    it("can be closed twice, and sends nothing after that", async () => {
      const { power, permit, pressed } = await use(make, "off");
      await power.close();
      await power.close();
      expect(await failure(power.state())).toBeInstanceOf(LightsoutError);
      expect(effectOf(await failure(power.on(permit("power-on"))))).toBe("none");
      expect(pressed()).toEqual([]);
    });
  });
}
