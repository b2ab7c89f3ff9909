import { describe, expect, it } from "vitest";
import type { Capability, Power } from "#adapters/power/port.ts";
import { type ActVerb, effectOf, type Permit, UnsupportedError } from "#events";
import { eventually } from "#test/eventually.ts";
import { codeOf, type Differences, failure, type MakeRig, reads, use } from "./rig.ts";

/** Tests boot overrides and optional capabilities. */
export function offering(make: MakeRig, differs: Differences): void {
  describe("boot override", () => {
    if (differs.bootOnce === undefined || differs.bootOnce === "kept") {
      it("applies to one boot from the target, and is read back", async () => {
        const { power, permit } = await use(make);
        if (!(await power.capabilities()).has("boot-once")) return;
        for (const target of [...(differs.bootTargets ?? (["pxe", "disk", "cd", "bios"] as const)), "none"] as const) {
          expect((await power.bootOnce(permit("boot-once"), target)).did).toBe("sent");
          const override = await power.bootOverride();
          expect(override.target).toBe(target);
          if (target !== "none") expect(override.once).toBe(true);
        }
      });

      it(differs.bootOnce === "kept" ? "stays until it is taken back" : "is over after the next start", async () => {
        const { power, permit } = await use(make, "off");
        if (!(await power.capabilities()).has("boot-once")) return;
        await power.bootOnce(permit("boot-once"), "pxe");
        await power.on(permit("power-on"));
        await eventually(async () => expect((await power.bootOverride()).target).toBe(differs.bootOnce === "kept" ? "pxe" : "none"));
      });
    }

    if (differs.bootOnce === "unmarked") {
      it("notes in the receipt which settings the BMC does not keep", async () => {
        const { power, permit } = await use(make);
        for (const target of ["pxe", "disk", "cd", "bios"] as const) {
          const { did, answer } = await power.bootOnce(permit("boot-once"), target);
          expect(did).toBe("sent");
          expect(answer).toContain("valid bit not kept");
          // A reader cannot see that an override is set.
          expect(await power.bootOverride()).toMatchObject({ target: "none", once: false });
        }
      });
    }

    if (differs.bootOnce === "every-start") {
      it("fails if the BMC would boot from the target at every start", async () => {
        const { power, permit } = await use(make);
        const error = await failure(power.bootOnce(permit("boot-once"), "pxe"));
        expect(codeOf(error)).toBe("LO_BMC_REFUSED");
        expect(effectOf(error)).toBe("unknown");
        expect(await power.bootOverride()).toMatchObject({ target: "pxe", once: false });
      });
    }
  });

  describe("optional capabilities", () => {
    const optional: [Capability, (power: Power, permit: (verb: ActVerb) => Permit) => Promise<unknown>][] = [
      ["graceful-off", (power, permit) => power.off(permit("power-off"), "graceful")],
      ["reset", (power, permit) => power.reset(permit("reset"))],
      ["boot-once", (power, permit) => power.bootOnce(permit("boot-once"), "pxe")],
      ["reset-controller", (power, permit) => power.resetController(permit("reset-controller"))],
      ["event-log", (power) => power.eventLog()],
      ["power-reading", (power) => power.powerReading()],
      ["identify", (power) => power.identify(1)],
    ];

    it.each(differs.cannot ?? [])("%s: is not among those that the device declares", async (capability) => {
      const { power } = await use(make);
      expect(await power.capabilities()).not.toContain(capability);
    });

    it.each(optional)("%s: is refused with a typed error if the BMC does not have it, and nothing is sent", async (capability, ask) => {
      const { power, permit, pressed } = await use(make);
      if ((await power.capabilities()).has(capability) && !differs.lacks?.includes(capability)) return;
      expect(await failure(ask(power, permit))).toBeInstanceOf(UnsupportedError);
      expect(pressed()).toEqual([]);
    });

    it("returns the newest log entries, newest last", async () => {
      const { power } = await use(make);
      if (!(await power.capabilities()).has("event-log")) return;
      const entries = await power.eventLog();
      const times = entries.flatMap(({ at }) => (at === undefined ? [] : [Date.parse(at)]));
      expect(times).not.toContain(Number.NaN);
      expect(times).toEqual(times.toSorted((a, b) => a - b));
      expect(await power.eventLog({ limit: 2 })).toEqual(entries.slice(-2));
    });

    it("reads the current power draw", async () => {
      const { power } = await use(make);
      if ((await power.capabilities()).has("power-reading")) expect(await power.powerReading()).toBeGreaterThan(0);
    });

    it("blinks the locator light without a permit", async () => {
      const { power, pressed } = await use(make);
      if (!(await power.capabilities()).has("identify") || differs.lacks?.includes("identify")) return;
      await power.identify(5);
      await power.identify(0);
      expect(pressed()).toEqual([]);
    });

    it("reports that no firmware update is running", async () => {
      const { power } = await use(make);
      expect((await power.activity()).firmwareUpdate).toBe(false);
    });

    it("restarts the BMC without affecting the machine", async () => {
      const { power, permit, pressed } = await use(make);
      if (!(await power.capabilities()).has("reset-controller") || differs.lacks?.includes("reset-controller")) return;
      expect((await power.resetController(permit("reset-controller"))).did).toBe("sent");
      await reads(power, "on");
      expect(pressed()).toEqual([]);
    });
  });
}
