import { describe, expect, onTestFinished, test } from "vitest";
import { createArms } from "#adapters/netboot/mod.ts";
import { activeSettings, createMemoryStore, createSettings, createWorkerBase, runController } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { expiryController } from "#functions/monitoring/host/clock.ts";

const minute = 60_000;
const hour = 60 * minute;
const place = { name: "box", pool: "workers" };
const profile = {
  kernel: `${"a".repeat(64)}/v1.13.9/kernel-amd64`,
  initramfs: `${"a".repeat(64)}/v1.13.9/initramfs-amd64.xz`,
  args: ["talos.platform=metal"],
};

/** A hold, an attestation and an arm that were each set for four hours, one hour ago. */
async function startSite(scope = "machine") {
  const time = createFakeTime({ turns: 0 });
  const outside = time.clock();
  const store = createMemoryStore({ clock: outside });
  const start = (boot: string, wallOffsetMs: number) => {
    const clock = { ...time.clock({ wallOffsetMs }), boot: { id: boot, offsetMs: boot === "first" ? 0 : -time.passed() } };
    const { runtime } = createWorkerBase({ site: "test", store, clock, functions: [] });
    const { picture, settings } = runtime;
    runController({ clock, log: { note: () => undefined } }, expiryController(runtime));
    onTestFinished(clock.kill);
    const arms = createArms({ kv: store.kv, clock });
    const inForce = async () => {
      const held = (await settings.holdOn(place, clock.now())) !== undefined;
      const attested = (await settings.attestation("box", clock.now())) !== undefined;
      const shown = activeSettings(await picture.records("settings"), clock.now(), clock);
      expect([shown.holds.length > 0, shown.attested.has("box")]).toEqual([held, attested]);
      return { held, attested, armed: (await arms.script("box", "10.0.0.7", async () => undefined)) !== undefined };
    };
    return { arms, clock, inForce, settings };
  };
  const first = start("first", 0);
  const date = (ms: number) => new Date(outside.now() + ms).toISOString();
  const given = { by: "sam", reason: "replacing a fan", since: date(0), until: date(4 * hour) };
  await first.settings.setHold({ scope, name: "box", ...given });
  await first.settings.setAttestation("box", given);
  await first.arms.arm("box", { run: "run", profile, within: "4h" });
  await outside.sleep(hour);
  return { first, given, pass: outside.sleep, start, store };
}

describe.for(["nothing", "a restart", "a reboot"])("a jump followed by %s", (then) => {
  async function jump(ms: number, scope?: string) {
    const { first, pass, start } = await startSite(scope);
    first.clock.set(ms);
    if (then === "nothing") return { ...first, pass };
    first.clock.kill();
    return { ...start(then === "a restart" ? "first" : "second", ms), pass };
  }

  test.for(["machine", "all"])("forward does not shorten a hold on %s", async (scope) => {
    const { inForce, pass } = await jump(6 * hour, scope);
    expect(await inForce()).toEqual({ held: true, attested: false, armed: false });
    await pass(3 * hour - minute);
    expect((await inForce()).held).toBe(true);
    await pass(7 * minute);
    expect((await inForce()).held).toBe(false);
  });

  test.for([30, 360])("back by %i minutes extends no attestation or arm", async (minutes) => {
    const { inForce, pass } = await jump(-minutes * minute);
    await pass(3 * hour - minute);
    const lasts = then !== "a reboot" || minutes < 60;
    expect(await inForce()).toEqual({ held: true, attested: lasts, armed: lasts });
    await pass(then === "a reboot" ? 2 * minute : minute);
    expect(await inForce()).toEqual({ held: true, attested: false, armed: false });
  });
});

test("a hold shows its end by the clock as it is set now", async () => {
  const { first, given } = await startSite();
  first.clock.set(6 * hour);
  expect(await first.settings.holds(first.clock.now())).toMatchObject([{ until: "2026-01-01T10:00:00.000Z" }]);
  first.clock.set(0);
  expect(await first.settings.holds(first.clock.now())).toEqual([{ scope: "machine", name: "box", ...given }]);
});

test("a jump on another host does not end the hold", async () => {
  const { first, pass, start } = await startSite();
  const other = start("other", 0);
  await pass(minute);
  other.clock.set(6 * hour);
  await pass(2 * hour);
  expect([await first.inForce(), await other.inForce()]).toMatchObject([{ held: true }, { held: true }]);
});

test("a clock that is set back revives nothing that has expired", async () => {
  const { first, pass, start } = await startSite();
  await pass(4 * hour);
  first.clock.kill();
  expect(await start("second", -90 * minute).inForce()).toEqual({ held: false, attested: false, armed: false });
});

test("a hold of an earlier release gets a countdown too", async () => {
  const { first, given, pass, store } = await startSite();
  await createSettings(store).setHold({ scope: "machine", name: "box", ...given });
  await pass(minute);
  first.clock.set(6 * hour);
  expect((await first.inForce()).held).toBe(true);
});
