import { inspect } from "node:util";
import { describe, expect, it } from "vitest";
import type { OpenOutlet } from "#adapters/power/mains/outlets.ts";
import { parseConfig } from "#config/load.ts";
import { createMains } from "#config/wire/powers.ts";
import { type ActVerb, effectOf, GateClosedError, type Permit, systemClock } from "#events";
import { mintPermit } from "#events/runs/permit.ts";
import { permitFor } from "#test/adapters/power/ipmi/rig.ts";
import { codeOf, failure } from "./power/rig.ts";

/** A device with two outlets that are on. It is closed when the test ends. */
export interface OutletRig {
  /** The entry in `mains:` for an outlet, counted from 0. */
  keys(index: number, secret: string): Readonly<Record<string, unknown>>;
  /** What it reports as its MAC address or serial number. */
  readonly id: string | undefined;
  /** How long a request may take, for a slow program. */
  readonly timeoutMs?: number;
  /** The orders that each outlet has got, oldest first. */
  orders(): readonly (readonly boolean[])[];
}

/** The password, token or community of every device under test. URLs must escape it. */
export const outletSecret = "s3cret&p4ss=+w0rd";
export const secretReference = `\${env:OUTLET}`;

/** Opens entries of `mains:` as Lightsout does, for the machines `m0`, `m1` and so on. */
export function openOutlets(
  entries: readonly object[],
  { secret = outletSecret, timeoutMs = 5000, clock = systemClock } = {},
): OpenOutlet[] {
  const text = JSON.stringify({ machines: entries.map((mains, index) => ({ name: `m${index}`, mains })) });
  const { machines } = parseConfig(text, { file: "lightsout.yaml", folder: "/", env: { OUTLET: secret } });
  const mains = createMains({ machines, clock, timeoutMs });
  return machines.flatMap(({ name }) => mains.outlets(name));
}

/** Opens one entry of `mains:`, for the machine `m0`. */
export const openOutlet = (entry: object, options?: Parameters<typeof openOutlets>[1]) => openOutlets([entry], options)[0] as OpenOutlet;

/** A permit for `m0`. */
export const mainsPermit = (verb: ActVerb, over: Partial<Permit> = {}): Permit => mintPermit({ ...permitFor("m0", verb), ...over });

/** Whether an error shows the secret anywhere, its causes included. */
export const showsSecret = (error: unknown): boolean => /s3cret|p4ss/.test(inspect(error, { depth: null }));

/** Tests the `Outlet` port against one device: a simulator or a third-party program. */
export function outletContract(name: string, make: () => Promise<OutletRig>): void {
  const second = async (more: object = {}) => {
    const rig = await make();
    return { ...rig, outlet: openOutlet({ ...rig.keys(1, secretReference), ...more }, { timeoutMs: rig.timeoutMs }) };
  };

  describe(`outlet contract: ${name}`, () => {
    it("switches its own outlet off and on, each once, and sends nothing if it is so already", async () => {
      const { orders, outlet } = await second();
      expect((await outlet.on(mainsPermit("mains-on"))).did).toBe("already");
      expect((await outlet.off(mainsPermit("mains-off"))).did).toBe("sent");
      expect((await outlet.state()).state).toBe("off");
      expect((await outlet.off(mainsPermit("mains-off"))).did).toBe("already");
      expect((await outlet.on(mainsPermit("mains-on"))).did).toBe("sent");
      expect((await outlet.state()).state).toBe("on");
      expect(orders()).toEqual([[], [false, true]]);
    });

    it("switches nothing without a valid permit, through a closed gate, or too late", async () => {
      const { orders, outlet } = await second();
      for (const wrong of [{ ...mainsPermit("mains-off") }, mainsPermit("mains-on"), mainsPermit("mains-off", { machine: "m1" })])
        expect(codeOf(await failure(outlet.off(wrong)))).toBe("LO_PERMIT");
      const gate = () => Promise.reject(new GateClosedError("m0", "mains-off", "frozen"));
      expect(await failure(outlet.off(mainsPermit("mains-off", { gate })))).toBeInstanceOf(GateClosedError);
      expect(effectOf(await failure(outlet.off(mainsPermit("mains-off", { signal: AbortSignal.abort() }))))).toBe("none");
      expect(orders()).toEqual([[], []]);
    });

    it("fails for an outlet that the device does not have, and does not call it off", async () => {
      const { keys, orders, timeoutMs } = await make();
      const outlet = openOutlet(keys(7, secretReference), { timeoutMs });
      expect(await failure(outlet.state())).toMatchObject({ code: "LO_BMC_REFUSED", hint: expect.stringContaining("Check") });
      expect(effectOf(await failure(outlet.off(mainsPermit("mains-off"))))).toBe("none");
      expect(orders()).toEqual([[], []]);
    });

    it("switches nothing with a wrong secret, and does not show it", async () => {
      const { keys, orders, timeoutMs } = await make();
      const entry = keys(1, secretReference);
      // A PDU ignores a wrong secret. Every other device answers, and needs time for that on a busy host.
      const isPdu = ["apc", "apc-rpdu", "raritan"].includes(entry.kind);
      const outlet = openOutlet(entry, { secret: `${outletSecret}2`, timeoutMs: isPdu ? 50 : timeoutMs });
      const error = await failure(outlet.off(mainsPermit("mains-off")));
      expect([effectOf(error), showsSecret(error), orders()]).toEqual(["none", false, [[], []]]);
    });

    it("neither switches nor believes another device than the configured one", async () => {
      const { id, keys, orders, outlet } = await second();
      expect((await outlet.deviceId())?.replaceAll(":", "")).toBe(id);
      if (id === undefined) return;
      const expecting = (expected: string) => openOutlet({ ...keys(1, secretReference), id: expected });
      expect((await expecting(id.toLowerCase()).state()).state).toBe("on");
      expect(codeOf(await failure(expecting("another").state()))).toBe("LO_BMC_IDENTITY");
      expect(await failure(expecting("another").off(mainsPermit("mains-off")))).toMatchObject({ code: "LO_BMC_IDENTITY", effect: "none" });
      expect(orders()).toEqual([[], []]);
    });
  });
}
