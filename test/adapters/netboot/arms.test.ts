import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { createArms } from "#adapters/netboot/mod.ts";
import type { Arms, BootProfile } from "#adapters/netboot/port.ts";
import { createMemoryStore, encodeToken, systemClock } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";

const schematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba";
const profile: BootProfile = {
  kernel: `${schematic}/v1.13.9/kernel-amd64`,
  initramfs: `${schematic}/v1.13.9/initramfs-amd64.xz`,
  args: ["talos.platform=metal", "console=tty0"],
};
const hour = 3_600_000;

const fine = async () => undefined;

function rig() {
  const clock = createFakeTime().clock();
  const store = createMemoryStore({ clock });
  const arms = createArms({ kv: store.kv, clock });
  return {
    ...{ arms, clock, store },
    arm: (run = "r1", more: Partial<BootProfile> = {}) => arms.arm("gpu-02", { run, profile: { ...profile, ...more }, within: "1h" }),
    /** Returns the token in a client's script, or the reason why it got none. */
    async script(address = "10.0.0.7", objection: () => Promise<string | undefined> = fine) {
      const offer = await arms.script("gpu-02", address, objection);
      return offer && ("why" in offer ? offer.why : offer.token);
    },
    stages: async () => (await arms.of("gpu-02"))?.evidence.map((one) => one.stage),
  };
}

const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => undefined,
    (error: { code: string }) => error.code,
  );

describe("an arm", () => {
  it("records each stage from the boot script to a waiting Talos, until it is consumed", async () => {
    const { arms, arm, script, stages } = rig();
    await arm();
    const token = (await script()) ?? "";
    await arms.sent(token, "kernel-sent", "10.0.0.7");
    await arms.sent(token, "initramfs-sent", "10.0.0.7");
    expect(await arms.started(token, "10.0.0.99")).toMatchObject({ machine: "gpu-02", run: "r1", state: "armed", talos: "10.0.0.99" });
    expect(await arms.consume("gpu-02", "r1", "its configuration is being applied")).toBe(true);
    expect(await stages()).toEqual(["armed", "script-fetched", "kernel-sent", "initramfs-sent", "talos-started", "consumed"]);
  });

  it("gives no boot script once it is consumed", async () => {
    const { arms, arm, script } = rig();
    await arm();
    const token = (await script()) ?? "";
    await arms.consume("gpu-02", "r1", "its configuration is being applied");
    expect([await script(), await arms.open(token), await arms.started(token, "10.0.0.7")]).toEqual([undefined, undefined, undefined]);
  });

  it("is stored without its token, so that nobody who reads the store can use it", async () => {
    const { arms, arm, script, store } = rig();
    await arm();
    const token = (await script()) ?? "";
    const written = JSON.stringify([await store.kv.list("arms"), await arms.of("gpu-02"), await arms.all(), await arms.open(token)]);
    expect(written).toContain("script-fetched");
    for (const part of [token, token.split(".")[1] ?? ""]) expect(written).not.toContain(part);
  });

  it("can be repeated by the same run, and is refused to another run until it is taken back", async () => {
    const { arms, arm, script, stages } = rig();
    await arm();
    const token = (await script()) ?? "";
    await arm();
    expect(await stages()).toEqual(["armed", "script-fetched"]);
    await expect(arm("r2")).rejects.toThrow(/already enabled for gpu-02, by run r1/);
    await arms.disarm("gpu-02", { run: "r1", why: "the run ended" });
    await arm("r2");
    expect(await arms.open(token)).toBeUndefined();
  });

  it("can be used once per run, and is not given again after it was consumed or taken back", async () => {
    const { arms, arm } = rig();
    await arm();
    await arms.consume("gpu-02", "r1", "installed");
    expect(await codeOf(arm())).toBe("LO_ARM_SPENT");
    await arm("r2");
    await arms.disarm("gpu-02", { run: "r2", why: "failed" });
    expect(await codeOf(arm("r2"))).toBe("LO_ARM_SPENT");
  });

  it("expires, and can then be renewed by its own run", async () => {
    const { arms, arm, clock, script } = rig();
    await arm();
    const token = (await script()) ?? "";
    await clock.sleep(hour);
    expect([await script(), await arms.open(token), await arms.started(token, "10.0.0.7")]).toEqual([undefined, undefined, undefined]);
    await arm();
    expect(await arms.open(token)).toBeUndefined();
    expect(await arms.open((await script()) ?? "")).toMatchObject({ machine: "gpu-02" });
  });

  it("can be taken back several times, by its own run or a person, but not after it was consumed", async () => {
    const { arms, arm, stages } = rig();
    expect(await arms.disarm("gpu-02", { why: "nothing there" })).toBeUndefined();
    await arm();
    expect(await arms.disarm("gpu-02", { run: "r2", why: "not mine" })).toMatchObject({ state: "armed" });
    for (const _ of [1, 2, 3]) expect(await arms.disarm("gpu-02", { run: "r1", why: "done" })).toMatchObject({ state: "disarmed" });
    expect(await stages()).toEqual(["armed", "disarmed"]);
    await arm("r3");
    await arms.consume("gpu-02", "r3", "joined");
    expect(await arms.disarm("gpu-02", { why: "too late" })).toMatchObject({ state: "consumed" });
  });

  it("wipes in one boot only, and accepts no Talos before that", async () => {
    const { arms, arm, script } = rig();
    await arm("r1", { wipe: true });
    const token = (await script()) ?? "";
    expect(await arms.started(token, "10.0.0.7")).toMatchObject({ why: "gpu-02 must wipe its disk first" });
    expect((await arms.of("gpu-02"))?.wiping).toBe(true);
    await arms.sent(token, "initramfs-sent", "10.0.0.7");
    expect((await arms.of("gpu-02"))?.wiping).toBe(false);
    expect(await arms.started((await script()) ?? "", "10.0.0.7")).toMatchObject({ talos: "10.0.0.7" });
  });

  it("keeps only the newest evidence", async () => {
    const { arms, arm, script } = rig();
    await arm();
    for (let boot = 0; boot < 50; boot += 1) await script();
    expect((await arms.of("gpu-02"))?.evidence).toHaveLength(32);
  });

  it("of an earlier version cannot be used, but can be shown and taken back", async () => {
    const { arms, script, store } = rig();
    const old = { machine: "gpu-02", run: "r0", profile, state: "armed", wiping: false, expires: 9e15, evidence: [], token: "Z3B1LTAy.x" };
    await store.kv.put("arms", encodeToken("gpu-02"), old as never, 0);
    expect(await arms.open("Z3B1LTAy.x")).toBeUndefined();
    expect(await arms.all()).toMatchObject([{ run: "r0", refused: [] }]);
    expect(await script()).toContain("Z3B1LTAy.");
    expect(await arms.disarm("gpu-02", { why: "asked" })).toMatchObject({ state: "disarmed" });
  });

  it.each([
    "a b",
    `x=\${uuid}`,
    "||",
    "&&",
    ";",
    "#",
    "x\\",
    "a\nb",
    "",
    "talos.config=http://elsewhere",
    "talos.experimental.wipe=system",
    "initrd=x",
    "ä",
    "x".repeat(4000),
  ])("refuses the kernel argument %j", async (arg) => {
    const { arm } = rig();
    expect(await codeOf(arm("r1", { args: [arg] }))).toBe("LO_BOOT_PROFILE");
  });

  it.each(["../secret", "/etc/passwd", "a//b", "a/../b", "a/.b", "a b", `\${x}`, "", "a\n"])("refuses the asset %j", async (kernel) => {
    const { arm } = rig();
    expect(await codeOf(arm("r1", { kernel }))).toBe("LO_BOOT_PROFILE");
  });
});

describe("another client", () => {
  it("that comes second gets nothing, is recorded once, and does not disturb the first", async () => {
    const { arms, arm, script } = rig();
    await arm();
    const first = (await script("10.0.0.7")) ?? "";
    const why = "10.0.0.7 already fetched the boot script of gpu-02, so one of the two clients is not gpu-02";
    const asked = await Promise.all(Array.from({ length: 5 }, () => arms.script("gpu-02", "10.0.0.66", fine)));
    expect(asked.map((one) => one && "why" in one && one.why)).toEqual(Array(5).fill(why));
    expect(asked.filter((one) => one && "why" in one && one.first)).toHaveLength(1);
    expect((await arms.of("gpu-02"))?.refused).toMatchObject([{ address: "10.0.0.66", why }]);
    expect(await arms.open(first)).toMatchObject({ run: "r1" });
    expect(await arms.started(first, "10.0.0.7")).toMatchObject({ talos: "10.0.0.7" });
  });

  it("with the address of another machine gets nothing, even before the machine has asked", async () => {
    const { arm, script } = rig();
    await arm();
    const foreign = async () => "its network card is 52:54:00:00:00:66";
    expect(await script("10.0.0.66", foreign)).toBe("its network card is 52:54:00:00:00:66");
    expect(await script("10.0.0.7")).toContain(".");
  });

  it("that uses the token of a Talos that has started is refused, but the machine itself may start again", async () => {
    const { arms, arm, script } = rig();
    await arm();
    const token = (await script()) ?? "";
    await arms.started(token, "10.0.0.8");
    expect(await arms.started(token, "10.0.0.66")).toMatchObject({
      why: "another address already used its token (10.0.0.8)",
      first: true,
    });
    expect(await arms.started(token, "10.0.0.8")).toMatchObject({ talos: "10.0.0.8" });
    // After a restart the machine gets a new script and may have a new address. The old script's token is no longer valid.
    const next = (await script()) ?? "";
    expect([await arms.open(token), await arms.started(token, "10.0.0.66")]).toEqual([undefined, undefined]);
    expect(await arms.started(next, "10.0.0.9")).toMatchObject({ talos: "10.0.0.9" });
  });

  it("is not checked while the machine is not armed", async () => {
    const { arms } = rig();
    const looked = async () => {
      throw new Error("looked");
    };
    expect(await arms.script("gpu-02", "10.0.0.66", looked)).toBeUndefined();
  });

  it("cannot fill the store, because only the newest refusals are kept", async () => {
    const { arms, arm, script } = rig();
    await arm();
    await script("10.0.0.7");
    for (let host = 100; host < 150; host += 1) await script(`10.0.0.${host}`);
    expect((await arms.of("gpu-02"))?.refused.map(({ address }) => address)).toEqual(
      Array.from({ length: 8 }, (_, index) => `10.0.0.${142 + index}`),
    );
  });
});

describe("of many parallel requests", () => {
  it("one address gets the script, and one Talos is accepted", async () => {
    const { arms, arm, clock, store } = rig();
    await arm();
    const servers = [arms, createArms({ kv: store.kv, clock }), createArms({ kv: store.kv, clock })];
    const ofEach = <T>(ask: (server: Arms, address: string) => Promise<T>) =>
      Promise.all(Array.from({ length: 30 }, (_, n) => ask(servers[n % 3] ?? arms, `10.0.0.${n}`)));
    const scripts = await ofEach((server, address) => server.script("gpu-02", address, fine));
    const offers = scripts.filter((one) => one !== undefined && "token" in one);
    expect(offers).toHaveLength(1);
    const started = await ofEach((server, address) => server.started(offers[0]?.token ?? "", address));
    expect(started.filter((one) => one && !("why" in one))).toHaveLength(1);
  });

  it("one consumes the arm", async () => {
    const { arms, arm } = rig();
    await arm();
    const ended = await Promise.all(Array.from({ length: 20 }, () => arms.consume("gpu-02", "r1", "joined")));
    expect(ended.filter(Boolean)).toHaveLength(1);
  });

  it("one run arms the machine", async () => {
    const { arm } = rig();
    const armed = await Promise.allSettled(Array.from({ length: 10 }, (_, n) => arm(`r${n}`)));
    expect(armed.filter(({ status }) => status === "fulfilled")).toHaveLength(1);
  });
});

describe("in any order of events", () => {
  const address = fc.constantFrom("10.0.0.7", "10.0.0.8", "10.0.0.9");
  const run = fc.constantFrom("r1", "r2");
  const doing = fc.oneof(
    run.map((name) => ({ is: "arm", run: name }) as const),
    address.map((from) => ({ is: "script", from }) as const),
    address.map((from) => ({ is: "start", from }) as const),
    run.map((name) => ({ is: "consume", run: name }) as const),
    run.map((name) => ({ is: "disarm", run: name }) as const),
    fc.constant({ is: "wait" } as const),
  );

  it("only one client can use a run's arm, and it gives no boot script once it is consumed", async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(doing, { maxLength: 40 }), async (history) => {
        const { arms, arm, clock, script } = rig();
        const clients = new Map<string, Set<string>>();
        const over = new Set<string>();
        const tokens: string[] = [];
        for (const one of history) {
          const now = await arms.of("gpu-02");
          if (one.is === "arm") await arm(one.run).catch(() => undefined);
          else if (one.is === "script") {
            const got = await script(one.from);
            if (got === undefined || !/^\S+$/.test(got)) continue;
            tokens.push(got);
            // An expired arm can be created again, for the first client that asks.
            const key = `${now?.run} ${now?.expires}`;
            clients.set(key, (clients.get(key) ?? new Set()).add(one.from));
            expect(over.has(now?.run ?? "")).toBe(false);
          } else if (one.is === "start") await arms.started(tokens.at(-1) ?? "x.y", one.from);
          else if (one.is === "consume") {
            if (await arms.consume("gpu-02", one.run, "joined")) over.add(one.run);
          } else if (one.is === "disarm") await arms.disarm("gpu-02", { run: one.run, why: "asked" });
          else await clock.sleep(2 * hour);
        }
        expect([...clients.values()].every((addresses) => addresses.size === 1)).toBe(true);
      }),
      { numRuns: 200 },
    );
  });

  it("no other text works as a token", async () => {
    const { arms, arm, script } = rig();
    await arm();
    const token = (await script()) ?? "";
    const near = fc.oneof(
      fc.string(),
      fc.string({ unit: "binary" }),
      fc.nat(token.length - 1).map((cut) => token.slice(0, cut)),
    );
    await fc.assert(
      fc.asyncProperty(near, async (text) => {
        expect([await arms.started(text, "10.0.0.7"), await arms.open(text)]).toEqual([undefined, undefined]);
      }),
    );
    expect(await arms.open(token)).toBeDefined();
  });
});

it("gives no boot script if the store does not answer", async () => {
  const store = createMemoryStore({ clock: systemClock });
  const arms = createArms({ kv: store.kv, clock: systemClock });
  await store.close();
  await expect(arms.script("gpu-02", "10.0.0.7", fine)).rejects.toThrow();
});
