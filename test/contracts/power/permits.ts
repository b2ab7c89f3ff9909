import { describe, expect, it } from "vitest";
import type { Capability, Power } from "#adapters/power/port.ts";
import { type ActVerb, effectOf, GateClosedError, type Permit } from "#events";
import { mintPermit } from "#events/runs/permit.ts";
import { eventually } from "#test/eventually.ts";
import { codeOf, type Differences, failure, type MakeRig, use } from "./rig.ts";

const nowhere = { uuid: "7d0e1a52-93c4-4b1f-8a6e-0c2f5d917b34", serial: "SN-OF-ANOTHER" };

const needs: Partial<Record<ActVerb, Capability>> = {
  "force-off": "off",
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
export function permitted(make: MakeRig, { cannot = [] }: Differences): void {
  // The act that stands for all: a hard off, or the only one that the device has.
  const sample = cannot.includes("off")
    ? ({ from: "off", verb: "power-on", presses: "on", act: (power: Power, permit: Permit) => power.on(permit) } as const)
    : ({ from: "on", verb: "force-off", presses: "force-off", act: (power: Power, permit: Permit) => power.off(permit, "hard") } as const);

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
      expect(codeOf(await failure(power.off(permit("power-off"), "hard")))).toBeOneOf(await refusals(power, "force-off"));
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
      const { power, permit, pressed } = await use(make, sample.from);
      const atGate: string[][] = [];
      await sample.act(power, mintPermit({ ...permit(sample.verb), gate: async () => void atGate.push(pressed()) }));
      expect(atGate[0]).toEqual([]);
      await eventually(() => expect(pressed()).toEqual([sample.presses]));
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
      const { power, permit, pressed } = await use(make, sample.from);
      const over = mintPermit({ ...permit(sample.verb), signal: AbortSignal.abort() });
      expect(effectOf(await failure(sample.act(power, over)))).toBe("none");
      expect(pressed()).toEqual([]);
    });
  });

  describe("identity", () => {
    if (cannot.includes("identity")) {
      it("is not claimed: the device says only what it is configured for", async () => {
        const { configured, serial, uuids } = await (await use(make)).power.identity();
        expect({ configured, serial, uuids }).toEqual({ configured: expect.stringMatching(/./), serial: undefined, uuids: [] });
      });
      return;
    }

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
