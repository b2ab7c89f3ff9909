// What `why`, the readiness and the phone say about a machine that is down.
import { expect, test } from "vitest";
import { methods } from "./failures.ts";
import { minutes, type OrdinaryRig, withRig } from "./rig.ts";

const why = async ({ box, type }: OrdinaryRig) => (await type(`lightsout why ${box.name}`))?.out ?? "";

test("a standing problem does not hide the grace period or the recovery", () =>
  withRig({ hasResetTime: false }, async (rig) => {
    const { box, clock, lightsout } = rig;
    const what = "w-01 has a dusty filter";
    await lightsout.worker.runtime.attention.raise({ id: "dust/w-01", severity: "normal", what, machines: ["w-01"], commands: [] });
    expect((await why(rig)).split("\n")[0]).toContain(what);
    box.hang();
    await clock.sleep(1.5 * minutes);
    expect(await why(rig)).toMatch(/^It has not responded for .*Lightsout recovers it in .*dusty filter/s);
    await clock.sleep(3 * minutes);
    expect(await why(rig)).toMatch(/^node-lost is running.*dusty filter/s);
  }));

test("a watchdog's reset before the Node is Unknown counts as a start, and is reported afterwards", () =>
  withRig({}, async (rig) => {
    const { box, clock } = rig;
    const writes = box.writes.length;
    // This boot ends after the first grace period, but within one that counts from the reset.
    box.host.bootMs = 3 * minutes;
    box.panic(30_000);
    await clock.sleep(1.5 * minutes);
    const booting = await why(rig);
    expect(booting).toMatch(/^It .*started .* may be booting/);
    expect(booting).not.toContain("lightsout recover w-01");
    await clock.sleep(6 * minutes);
    expect(box.writes.slice(writes)).toEqual([]);
    expect(await why(rig)).toMatch(/^w-01 had an unexpected restart at /);
  }));

test("the recovery of a hang is not promised with Wake-on-LAN", () =>
  withRig(methods.WoL, async (rig) => {
    const status = await rig.lightsout.status();
    expect(status?.readiness.ask).toBe(0);
    expect(status?.unprotected).toMatchObject([{ machines: ["w-01"], state: "blocked", code: "wake-only", class: "limit" }]);
    expect(status?.ok).toBe(true);
    rig.box.hang();
    await rig.clock.sleep(1.5 * minutes);
    expect(await why(rig)).toContain("if it hangs, you must restart it manually");
  }));

test.for([
  ["has no power method", methods.none, undefined, "Lightsout cannot power-cycle it"],
  ["has only Wake-on-LAN", methods.WoL, undefined, "Lightsout cannot power-cycle it"],
  ["is held", { hasResetTime: false }, "hold cp-01 --reason disk", "a hold prevents its recovery"],
] as const)("the phone announces no recovery of a control plane that %s", async ([, setup, command, expected]) => {
  const story: string[] = [];
  await withRig({ ...setup, target: "cp-01", story: (line) => story.push(line) }, async ({ begin, box, clock, type }) => {
    if (command) await type(`lightsout ${command}`);
    begin();
    box.hang();
    await clock.sleep(7 * minutes);
  });
  const messages = story.filter((line) => line.includes("phone, ")).join("\n");
  expect(messages).toContain(expected);
  expect(messages).not.toContain("recovery has started");
});
