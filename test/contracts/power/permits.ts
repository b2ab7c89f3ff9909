import { describe, expect, it } from "vitest";
import type { Capability, Power } from "#adapters/power/port.ts";
import { type ActVerb, effectOf, GateClosedError, type Permit } from "#events";
import { mintPermit } from "#events/runtime/permit.ts";
import { codeOf, failure, type MakeRig, use } from "./rig.ts";

const nowhere = { uuid: "7d0e1a52-93c4-4b1f-8a6e-0c2f5d917b34", serial: "SN-OF-ANOTHER" };

const needs: Partial<Record<ActVerb, Capability>> = {
  "power-off": "graceful-off",
  reset: "reset",
  "boot-once": "boot-once",
  "reset-controller": "reset-controller",
};

/** The codes with which an act may refuse a wrong permit. A device that cannot do the act need not check the permit. */
async function refusals(power: Power, verb: ActVerb): Promise<string[]> {
  const needed = needs[verb];
  return needed === undefined || (await power.capabilities()).has(needed) ? ["LO_PERMIT"] : ["LO_PERMIT", "LO_UNSUPPORTED"];
}

/** Tests that acts need a valid permit and the right machine. */
export function permitted(make: MakeRig): void {
  describe("permits", () => {
    const acts: [string, ActVerb, (power: Power, permit: Permit) => Promise<unknown>][] = [
      ["on", "power-on", (power, permit) => power.on(permit)],
      ["hard off", "force-off", (power, permit) => power.off(permit, "hard")],
      ["graceful off", "power-off", (power, permit) => power.off(permit, "graceful")],
      ["reset", "reset", (power, permit) => power.reset(permit)],
      ["boot once", "boot-once", (power, permit) => power.bootOnce(permit, "pxe")],
      ["controller reset", "reset-controller", (power, permit) => power.resetController(permit)],
    ];
    it.each(acts)("%s refuses an invalid permit, and one for another machine or verb", async (_, verb, act) => {
      const { power, permit, pressed } = await use(make);
      const allowed = await refusals(power, verb);
      const mine = permit(verb);
      for (const wrong of [{ ...mine }, mintPermit({ ...mine, machine: "another" }), mintPermit({ ...mine, verb: "cordon" })]) {
        expect(codeOf(await failure(act(power, wrong)))).toBeOneOf(allowed);
      }
      expect(pressed()).toEqual([]);
    });

    it("for a graceful off do not allow a hard off, and the reverse", async () => {
      const { power, permit, pressed } = await use(make);
      expect(codeOf(await failure(power.off(permit("power-off"), "hard")))).toBe("LO_PERMIT");
      expect(codeOf(await failure(power.off(permit("force-off"), "graceful")))).toBeOneOf(await refusals(power, "power-off"));
      expect(pressed()).toEqual([]);
    });

    it("are valid once", async () => {
      const { power, permit } = await use(make);
      const once = permit("power-on");
      await power.on(once);
      expect(codeOf(await failure(power.on(once)))).toBe("LO_PERMIT");
    });

    it("pass the gate before the write", async () => {
      const { power, permit, pressed } = await use(make);
      const atGate: string[][] = [];
      await power.off(mintPermit({ ...permit("force-off"), gate: async () => void atGate.push(pressed()) }), "hard");
      expect(atGate[0]).toEqual([]);
      expect(pressed()).toEqual(["force-off"]);
    });

    it("allow no write if the gate is closed", async () => {
      const { power, permit, pressed } = await use(make, "off");
      const gate = async () => {
        throw new GateClosedError(power.machine, "power-on", "too late");
      };
      const error = await failure(power.on(mintPermit({ ...permit("power-on"), gate })));
      expect(error).toBeInstanceOf(GateClosedError);
      expect(effectOf(error)).toBe("none");
      expect(pressed()).toEqual([]);
    });

    it("allow no write after the act's time has run out", async () => {
      const { power, permit, pressed } = await use(make);
      const over = mintPermit({ ...permit("force-off"), signal: AbortSignal.abort() });
      expect(effectOf(await failure(power.off(over, "hard")))).toBe("none");
      expect(pressed()).toEqual([]);
    });
  });

  describe("identity", () => {
    it("includes the machine's uuid, and its serial if the BMC reports one", async () => {
      const { power, identity } = await use(make);
      const { uuids, serial } = await power.identity();
      expect(uuids).toContain(identity.uuid.toLowerCase());
      expect(uuids).toEqual(uuids.map((uuid) => uuid.toLowerCase()));
      expect(serial).toBe(identity.serial);
    });

    it.each(["uuid", "serial"] as const)("stops an act if the machine has another %s than expected, and nothing is sent", async (which) => {
      const { expecting, permit, identity, pressed } = await use(make);
      const other = expecting({ ...identity, [which]: nowhere[which] });
      // A BMC that reports no serial cannot contradict the inventory.
      if (identity[which] === undefined) return;
      const error = await failure(other.off(permit("force-off"), "hard"));
      expect(codeOf(error)).toBe("LO_BMC_IDENTITY");
      expect(effectOf(error)).toBe("none");
      expect(pressed()).toEqual([]);
    });
  });
}
