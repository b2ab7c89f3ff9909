import { describe, expect, test } from "vitest";
import { DeviceError } from "#events";
import driftCheck from "#functions/drift/drift-check.ts";
import rebuild from "#functions/install/rebuild.ts";
import { lineOf } from "#functions/testing/configs.ts";
import configRollout from "#functions/upgrade/config-rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { endOf } from "../../clusters.ts";
import { startSite } from "../../control-plane/site.ts";
import { only } from "../../controllers.ts";

/** A site whose worker `w-01` follows. */
async function start(controllers: readonly string[] = [], facts: object = {}) {
  const machines = [{ name: "cp-01", role: "control-plane" }, { name: "w-01", disposable: true, ...facts }, { name: "w-02" }];
  const adapt = only(["follow", "attention", "recovery", "talos", ...controllers]);
  const site = await startSite({ machines, etcd: true, adapt, functions: [rebuild, configRollout, driftCheck, upgrade] });
  const { configs, ports } = site.world;
  const box = site.box("w-01");
  /** What Talos shows as stored. A change by another tool is written to the disk. */
  let stored: { text: string; boot: unknown } | undefined;
  const { of } = ports.talos;
  const overrides = {};
  const storedConfiguration = async () => (stored?.boot === box.kernel() ? stored?.text : undefined);
  ports.talos.of = (name, at) => (name === "w-01" ? { ...of(name, at), storedConfiguration, ...overrides } : of(name, at));
  configs.following.add("w-01");
  await site.restart();
  return {
    ...site,
    box,
    overrides,
    saved: () => configs.followed.of("w-01"),
    copy: () => configs.text("w-01"),
    change(edit: (text: string) => string, mode: "now" | "staged" | "try" = "now") {
      const text = edit(box.system.configuration ?? "");
      if (mode !== "try") stored = { text, boot: box.kernel() };
      if (mode !== "staged") box.system.configuration = text;
    },
    async rebuild(data = {}) {
      return await endOf(site, await site.say("rebuild-requested", { machine: "w-01", ...data }));
    },
    async question(data = {}) {
      const run = await site.say("rebuild-requested", { machine: "w-01", ...data });
      const asked = async () => (await site.journal(run)).find((entry) => entry.is === "asked");
      await site.until("a question", asked);
      return { run, ask: (await asked())?.ask };
    },
  };
}

const add = (line: string) => (text: string) => `${text}${line}\n`;

test("a change is saved after ten healthy minutes, and a rebuild keeps it without a question", async () => {
  const site = await start();
  site.change(add("encryption: luks2"));
  await site.pass(9);
  expect(site.saved().latest).toBeUndefined();
  await site.pass(8);
  expect(await site.rebuild()).toMatchObject({ status: "ok" });
  expect(site.box.did.wipe).toBe(1);
  expect(site.box.system.configuration).toContain("encryption: luks2");
});

test("a rebuild right after another tool's upgrade installs the running versions, and nothing drifts", async () => {
  const site = await start(["drift"]);
  site.world.policy.upgrade = { ...site.world.policy.upgrade, propose: true };
  await site.pass(12);
  Object.assign(site.box.system.running, { version: "v1.13.10" });
  site.change((text) => text.replace("kubelet: v1.36.3", "kubelet: v1.36.7"));
  expect(await site.rebuild()).toMatchObject({ status: "ok" });
  expect(site.box.system.running?.version).toBe("v1.13.10");
  expect(lineOf(site.box.system.configuration, "kubelet")).toBe("v1.36.7");
  const check = await site.say("drift-check-requested", { machine: "w-01" });
  expect(await site.ended(check)).toBe("ok");
  expect(JSON.stringify((await site.journal(check)).at(-1))).toContain("because of talos.follow");
  await site.pass(30);
  expect(await site.entriesWithoutNews()).toEqual([]);
});

test.for(["staged", "try"] as const)("a %s change is not saved, and that is listed after two days", async (mode) => {
  const site = await start();
  await site.pass(12);
  site.change(add("sysctl: 1"), mode);
  await site.pass(30);
  expect(site.copy()).not.toContain("sysctl");
  expect(await site.entriesWithoutNews()).toEqual([]);
  const { latest } = site.saved();
  Object.assign(latest, { confirmedAt: latest.confirmedAt - 2 * 86_400_000 });
  await site.pass(40);
  expect(await site.entriesWithoutNews()).toMatchObject([
    { kind: "stale-copy", machines: ["w-01"], why: expect.stringContaining("staged or on trial") },
  ]);
  site.change(add("sysctl: 2"));
  await site.pass(17);
  expect(await site.entriesWithoutNews()).toEqual([]);
});

test("the configuration of an unhealthy machine is not saved", async () => {
  const site = await start();
  await site.pass(12);
  site.change(add("sysctl: 1"));
  site.overrides.status = async () => ({ stage: "running", ready: false, unmet: [] });
  await site.pass(30);
  expect(site.copy()).not.toContain("sysctl");
});

test.for([
  ["not authorized", { configuration: () => Promise.reject(denied) }],
  ["the Node name w-02", { node: async () => ({ name: "w-02", addresses: [] }) }],
] as const)("a machine without a copy is listed with the cause: %s", async ([why, overrides]) => {
  const site = await start();
  Object.assign(site.overrides, overrides);
  await site.pass(45);
  expect(site.saved().latest).toBeUndefined();
  expect(await site.entriesWithoutNews()).toMatchObject([{ kind: "stale-copy", why: expect.stringContaining(why) }]);
});

const denied = new DeviceError("LO_TALOS_REFUSED", { target: "w-01", operation: "configuration", effect: "none" }, "not authorized");

test("a copy that cannot be written is reported", async () => {
  const site = await start();
  site.world.configs.followed.save = () => Promise.reject(new Error("ENOSPC: no space left on device"));
  await site.pass(25);
  expect(JSON.stringify(await site.entriesWithoutNews())).toMatch(/cannot save the configurations of followed machines.*ENOSPC/);
});

test("a dead machine's question names both copies, and --last-booted installs the older one", async () => {
  const site = await start();
  site.box.system.configuration += "encryption: luks2\n";
  await site.pass(60);
  site.change(add("sysctl: 1"));
  await site.pass(20);
  site.box.hang();
  await site.pass(2);
  const first = await site.question();
  expect(first.ask).toMatch(
    /saved \d+m.* ago, and last confirmed .* ago\. It has not booted with the changes to sysctl\. .*saved 1h.*--last-booted/,
  );
  await site.answer(first.run, false);
  await endOf(site, first.run);

  const second = await site.question({ lastBooted: true });
  expect(second.ask).toContain("It loses these running settings: sysctl.");
  await site.answer(second.run, true);
  expect(await endOf(site, second.run)).toMatchObject({ status: "ok" });
  expect(site.box.system.configuration).toContain("encryption: luks2");
  expect(site.box.system.configuration).not.toContain("sysctl");
});

test("a copy counts as booted once the machine is healthy with it after a restart", async () => {
  const site = await start();
  site.change(add("sysctl: 1"));
  await site.pass(17);
  expect(await site.rebuild({ lastBooted: true })).toMatchObject({ status: "refused", reason: expect.stringContaining("survived a boot") });
  site.box.press("off");
  site.box.press("on");
  await site.pass(25);
  expect(site.saved().booted).toMatchObject({ id: site.saved().latest?.id });
});

test("the copy stays as it was approved while a rebuild waits", async () => {
  const site = await start();
  await site.pass(12);
  site.change(add("sysctl: 1"));
  const { ask } = await site.question();
  expect(ask).toContain("It loses these running settings: sysctl.");
  await site.pass(30);
  expect(site.copy()).not.toContain("sysctl");
});

test("config apply, and an upgrade without a version, name the reason for leaving it alone", async () => {
  const site = await start();
  const refused = { status: "refused", reason: expect.stringContaining("talos.follow") };
  expect(await endOf(site, await site.say("config-rollout-requested", { machines: ["w-01"] }))).toEqual(refused);
  expect(await endOf(site, await site.say("upgrade-requested", { machine: "w-01" }))).toEqual(refused);
  const all = await site.say("config-rollout-requested", {});
  await endOf(site, all);
  expect(JSON.stringify(await site.journal(all))).toContain('"w-01":"it has talos.follow');
});

test("no Kubernetes upgrade is proposed, because it would reach the followed machine", async () => {
  const site = await start(["drift"]);
  site.world.policy.upgrade = { ...site.world.policy.upgrade, propose: true };
  for (const name of ["cp-01", "w-01", "w-02"]) site.world.configs.declare(name, { kubernetes: "v1.36.7" });
  await site.restart();
  await site.pass(15);
  expect(await site.entriesWithoutNews()).toMatchObject([{ kind: "drift", machines: ["cp-01", "w-02"] }]);
});

describe("without a BMC", () => {
  const desktop = () => start([], { withoutBmc: true });

  test("a reset keeps the saved settings and the versions that another tool has just installed", async () => {
    const site = await desktop();
    site.change(add("encryption: luks2"));
    await site.pass(17);
    Object.assign(site.box.system.running, { version: "v1.13.10" });
    site.change((text) => text.replace("kubelet: v1.36.3", "kubelet: v1.36.7"));
    const { ask, run } = await site.question();
    expect(ask).toMatch(/stays at v1\.13\.10\. .*It gets the copy of its configuration/);
    expect(ask).not.toContain("loses");
    await site.answer(run, true);
    expect(await endOf(site, run)).toMatchObject({ status: "ok" });
    expect(site.box.did).toMatchObject({ reset: 1, apply: 1, install: 0 });
    expect(site.box.system.configuration).toMatch(/installer: .*:v1\.13\.10\n.*kubelet: v1\.36\.7\nencryption: luks2/s);
  });

  test("--last-booted sends the older copy, also to a machine that a failed rebuild has left in maintenance mode", async () => {
    const site = await desktop();
    site.box.system.configuration += "encryption: luks2\n";
    await site.pass(17);
    site.change(add("sysctl: 1"));
    await site.pass(17);
    site.box.system.faults.leasedAddress = "10.0.0.199";
    const first = await site.question({ lastBooted: true });
    expect(first.ask).toContain("It loses these running settings: sysctl.");
    await site.answer(first.run, true);
    expect(await endOf(site, first.run)).toMatchObject({ status: "failed" });

    site.box.system.passingAddress = undefined;
    await site.say("hold-released", { scope: "machine", name: "w-01" });
    const withoutFlag = await site.question();
    expect(withoutFlag.ask).toMatch(/in maintenance mode already.*has not booted with the changes to sysctl.*--last-booted/);
    await site.answer(withoutFlag.run, false);
    await endOf(site, withoutFlag.run);

    const second = await site.question({ lastBooted: true });
    await site.answer(second.run, true);
    expect(await endOf(site, second.run)).toMatchObject({ status: "ok" });
    expect(site.box.did).toMatchObject({ reset: 1, apply: 1 });
    expect(["encryption", "sysctl"].map((key) => lineOf(site.box.system.configuration, key))).toEqual(["luks2", undefined]);
  });

  test("a static address is refused, with advice that works for a followed machine", async () => {
    const site = await desktop();
    const refusal = (reason: RegExp) => ({ status: "refused", reason: expect.stringMatching(reason) });
    const inCopy = refusal(/its saved configuration has static addresses.*15 minutes.*without --last-booted/);
    site.box.system.configuration += "staticAddress: 10.0.0.7\n";
    await site.pass(17);
    expect(await site.rebuild()).toEqual(refusal(/its running configuration has static addresses.*with the tool that owns/));
    site.change((text) => text.replace("staticAddress: 10.0.0.7\n", ""));
    expect(await site.rebuild()).toEqual(inCopy);
    await site.pass(15);
    expect(await site.rebuild({ lastBooted: true })).toEqual(inCopy);
    expect((await site.question()).ask).toContain("Reset w-01");
  });
});
