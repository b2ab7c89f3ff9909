import { inspect } from "node:util";
import { describe, expect, it, vi } from "vitest";
import type { CipherSuite } from "#adapters/power/ipmi/algorithms.ts";
import { createIpmiPower } from "#adapters/power/ipmi/power.ts";
import { createIpmiTransport } from "#adapters/power/ipmi/transport.ts";
import { systemClock } from "#events";
import { isOpenRequest, isOpenResponse, isRakp1, isRakp2, isRakp3, isSessionless, type Pass } from "./relay.ts";
import { failure, rigsPerTest, timeouts } from "./rig.ts";

const rigWith = rigsPerTest();

/** Authentication algorithm of an Open Session Request or Response. */
const askedSuite = (datagram: Buffer) => datagram[28] ?? 0;

describe("cipher suites", () => {
  const suitesAsked = (dropped: (datagram: Buffer) => boolean) => {
    const asked: number[] = [];
    const pass: Pass = (datagram) => {
      if (isOpenRequest(datagram)) asked.push(askedSuite(datagram) === 3 ? 17 : 3);
      return dropped(datagram) ? [] : [datagram];
    };
    return { asked, pass };
  };

  it("uses 17 if the BMC lists 17 and 3", async () => {
    const { asked, pass } = suitesAsked(() => false);
    const { power } = await rigWith({ pass });
    await power.state();
    expect(asked).toEqual([17]);
  });

  it("uses 3 at once if the BMC lists nothing better", async () => {
    const { asked, pass } = suitesAsked(() => false);
    const { power } = await rigWith({ bmc: { suites: [3] }, pass });
    await power.state();
    expect(asked).toEqual([3]);
  });

  it("tries 17, then 3, if the BMC lists neither and refuses 17", async () => {
    const { asked, pass } = suitesAsked(isSessionless);
    const { power } = await rigWith({ bmc: { suites: [3] }, pass });
    await power.state();
    expect(asked).toEqual([17, 3]);
  });

  it("tries 3 if the BMC lists nothing and does not answer 17, and remembers that", async () => {
    const { asked, pass } = suitesAsked((datagram) => isSessionless(datagram) || (isOpenRequest(datagram) && askedSuite(datagram) === 3));
    const { power, bmc } = await rigWith({ pass });
    await power.state();
    expect(asked).toEqual([17, 3]);
    bmc.forgetSessions();
    await power.state();
    expect(asked).toEqual([17, 3, 3]);
  });

  it.each([0x0a, 0x12])("tries 3 if the BMC lists 17 and refuses it with the status %i", async (status) => {
    const { asked, pass } = suitesAsked(() => false);
    const { power } = await rigWith({ bmc: { disabledSuites: { 17: status } }, pass });
    await power.state();
    expect(asked).toEqual([17, 3]);
  });

  it.each([0x0a, 0x11])("names the privilege if 3 is refused too (status %i), and logs in once that is mended", async (status) => {
    const disabledSuites = { 17: 0x0a, 3: status };
    const { power } = await rigWith({ bmc: { disabledSuites } });
    expect(await failure(power.state())).toMatchObject({ code: "LO_BMC_AUTH", hint: expect.stringContaining("privilege") });
    Object.assign(disabledSuites, { 17: undefined });
    expect((await power.state()).state).toBe("on");
  });

  it.each([0x01, 0x0b, 0x12, 0x42])("logs in again after the passing status %i", async (status) => {
    const disabledSuites = { 17: status, 3: status };
    const { power } = await rigWith({ bmc: { disabledSuites } });
    expect((await failure(power.state())).code).toMatch(/BUSY|PROTOCOL/);
    Object.assign(disabledSuites, { 17: undefined });
    expect((await power.state()).state).toBe("on");
  });

  it("never uses a weaker suite than one that worked", async () => {
    const suites: CipherSuite[] = [17, 3];
    const { power, bmc } = await rigWith({ bmc: { suites } });
    await power.state();
    suites.shift();
    bmc.forgetSessions();
    const error = await failure(power.state());
    expect(error).toMatchObject({ code: "LO_BMC_PROTOCOL", effect: "none" });
    expect(error.message).toContain("no cipher suite in common");
  });

  it("refuses a BMC that answers with another cipher suite", async () => {
    const downgrade: Pass = (datagram, direction) => {
      if (direction === "to-client" && isOpenResponse(datagram)) for (const offset of [32, 40, 48]) datagram[offset] = 1;
      return [datagram];
    };
    const { power } = await rigWith({ pass: downgrade, power: { cipherSuite: 17 } });
    const error = await failure(power.state());
    expect(error.code).toBe("LO_BMC_PROTOCOL");
    expect(error.message).toContain("answered with algorithms 1/1/1 to a request for cipher suite 17");
  });
});

describe("credentials", () => {
  const logins = () => {
    const seen: Buffer[] = [];
    const pass: Pass = (datagram) => {
      if (isRakp1(datagram)) seen.push(datagram);
      return [datagram];
    };
    return { seen, pass };
  };

  it("tries a wrong password once, frees the session slot, and sends no further login", async () => {
    const { seen, pass } = logins();
    const { power, bmc, permit } = await rigWith({ pass, power: { password: "hunter2-wrong" } });
    const error = await failure(power.state());
    expect(error).toMatchObject({ code: "LO_BMC_AUTH", effect: "none" });
    expect(error.message).toContain("the password is wrong");
    expect((await failure(power.state())).code).toBe("LO_BMC_LOCKED");
    expect(await failure(power.off(permit("force-off"), "hard"))).toMatchObject({ code: "LO_BMC_LOCKED", effect: "none" });
    expect(seen).toHaveLength(1);
    await vi.waitFor(() => expect(bmc.sessions()).toBe(0), { timeout: 60_000 });
  });

  it("tries an unknown user once", async () => {
    const { seen, pass } = logins();
    const { power } = await rigWith({ pass, power: { user: "nobody" } });
    const error = await failure(power.state());
    expect(error.code).toBe("LO_BMC_AUTH");
    expect(error.message).toContain("status 0D");
    await failure(power.state());
    expect(seen).toHaveLength(1);
  });

  it("says that the user name may be wrong if the BMC gives the same answer for both", async () => {
    const { power } = await rigWith({ bmc: { hidesUsers: true }, power: { user: "nobody" } });
    expect(await failure(power.state())).toMatchObject({ code: "LO_BMC_AUTH", hint: expect.stringContaining("or the user name") });
    expect(await failure(power.state())).toMatchObject({ code: "LO_BMC_LOCKED" });
  });

  it("logs in again from another port if the BMC ignores a second login from the first one", async () => {
    const { power, permit, bmc } = await rigWith({ bmc: { oncePerPort: true } });
    expect((await power.state()).state).toBe("on");
    // Asks for administrator, which the open session has not.
    expect((await power.resetController(permit("reset-controller"))).did).toBe("sent");
    expect((await power.state()).state).toBe("on");
    await power.close();
    expect(bmc.sessions()).toBe(0);
  });

  it("logs in with K_g, and names K_g if it is wrong or missing", async () => {
    const right = await rigWith({ bmc: { kg: "second" }, power: { kg: "second" } });
    expect((await right.power.state()).state).toBe("on");
    const wrong = await rigWith({ bmc: { kg: "second" }, power: { kg: "other" } });
    expect((await failure(wrong.power.state())).message).toContain("K_g is wrong");
    const missing = await rigWith({ bmc: { kg: "second" } });
    const error = await failure(missing.power.state());
    expect(error.code).toBe("LO_BMC_AUTH");
    expect(error.message).toContain("has a K_g and none is configured");
    expect((await failure(missing.power.state())).code).toBe("LO_BMC_LOCKED");
  });

  /** The first datagram of a kind is changed on its way; the others pass as they are. */
  const firstOf = (is: (datagram: Buffer) => boolean, change: (datagram: Buffer) => Buffer[]): Pass => {
    let left = 1;
    return (datagram) => (is(datagram) && left-- > 0 ? change(datagram) : [datagram]);
  };
  const damaged = (datagram: Buffer, at: number) => {
    const copy = Buffer.from(datagram);
    copy[at] = (copy[at] ?? 0) ^ 0x01;
    return copy;
  };
  // RAKP 1: the console's random number from byte 24 on, the user's name from byte 44. RAKP 2: the code from byte 56 on.
  it.each([
    ["a RAKP 1 that the network duplicated: the BMC generates new random numbers", firstOf(isRakp1, (one) => [one, one])],
    ["a RAKP 1 with a damaged user name, before the correct one", firstOf(isRakp1, (one) => [damaged(one, 44), one])],
    ["a RAKP 1 with a damaged random number, before the correct one", firstOf(isRakp1, (one) => [damaged(one, 30), one])],
    ["a RAKP 2 with a damaged code, before the correct one", firstOf(isRakp2, (two) => [damaged(two, 60), two])],
    ["a RAKP 3 with a damaged code, before the correct one", firstOf(isRakp3, (three) => [damaged(three, 26), three])],
  ])("does not report a wrong password after %s", async (_, pass) => {
    const { power } = await rigWith({ pass, power: { timeouts: { ...timeouts, setupTries: 3 } } });
    expect((await power.state()).state).toBe("on");
    expect((await power.identity()).uuids.length).toBeGreaterThan(0);
  });

  it.each([
    [1, "on"],
    [2, "LO_BMC_AUTH"],
  ])("tries credentials that have worked a second time, and no third: %i damaged logins", async (times, expected) => {
    let left = 0;
    const pass: Pass = (datagram) => [isRakp2(datagram) && left-- > 0 ? damaged(datagram, 60) : datagram];
    const { bmc, power } = await rigWith({ pass, power: { timeouts: { ...timeouts, setupTries: 3, idleMs: 20 } } });
    await power.state();
    await vi.waitFor(() => expect(bmc.sessions()).toBe(0), 60_000);
    left = times;
    expect(times === 1 ? (await power.state()).state : (await failure(power.state())).code).toBe(expected);
    expect(left).toBeLessThanOrEqual(0);
  });

  it("shows no secrets in errors or to an inspector", async () => {
    const { power } = await rigWith({ power: { password: "hunter2-wrong", kg: "kg-secret" } });
    const shown = inspect([await failure(power.state()), power], { depth: 20, showHidden: true });
    expect(shown).not.toMatch(/hunter2|kg-secret/);
  });

  it("names the privilege that the user is not allowed, and continues with a lower one", async () => {
    const { power, permit } = await rigWith({ bmc: { userPrivilege: 3 } });
    const error = await failure(power.resetController(permit("reset-controller")));
    expect(error).toMatchObject({ code: "LO_BMC_AUTH", effect: "none" });
    expect(error.message).toContain("privilege");
    expect((await power.state()).state).toBe("on");
  });

  it("refuses acts in a session at user level, with effect none", async () => {
    const { power, permit, host } = await rigWith({ power: { privilege: "user" } });
    const error = await failure(power.off(permit("force-off"), "hard"));
    expect(error).toMatchObject({ code: "LO_BMC_REFUSED", effect: "none" });
    expect(error.message).toContain("D4 (insufficient privilege)");
    expect(host.power()).toBe("on");
  });

  it.each([
    ["user", { user: "a-user-of-17-byte" }],
    ["password", { password: "a-password-of-21-byte" }],
    ["K_g", { kg: Buffer.alloc(21) }],
  ])("refuses a %s that is too long for the protocol", (_, long) => {
    const transport = createIpmiTransport({ clock: systemClock });
    const options = { machine: "m1", host: "127.0.0.1", user: "u", password: "p", expect: {}, clock: systemClock, transport, ...long };
    expect(() => createIpmiPower(options)).toThrow(/IPMI allows/);
  });
});

describe("a BMC that cannot be reached", () => {
  it("causes an error that says that the name does not resolve", async () => {
    const { power } = await rigWith({ power: { host: "bmc.invalid" } });
    expect(await failure(power.state())).toMatchObject({ code: "LO_BMC_UNREACHABLE", effect: "none" });
  });

  it("causes an error that says that all session slots are taken", async () => {
    const { power } = await rigWith({ bmc: { slots: 0 } });
    const error = await failure(power.state());
    expect(error.code).toBe("LO_BMC_BUSY");
    expect(error.message).toContain("session slots");
  });

  it("causes an error that suggests to check whether IPMI over LAN is turned on", async () => {
    const { power } = await rigWith({ host: { faults: { bmcDead: true } } });
    expect((await failure(power.state())).hint).toContain("turned off");
  });
});

describe("an address to boot from", () => {
  it.each([
    ["http", "boot-http"],
    ["cd", "virtual-media"],
  ] as const)("%s: IPMI does not support it, and nothing is sent", async (target, capability) => {
    const { bmc, permit, power } = await rigWith();
    const asked = power.bootOnce(permit("boot-once"), target, "http://10.0.10.2/x");
    await expect(asked).rejects.toMatchObject({ code: "LO_UNSUPPORTED", message: expect.stringContaining(capability) });
    expect(bmc.requests).toEqual([]);
  });
});
