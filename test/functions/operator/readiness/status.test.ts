import { expect, test } from "vitest";
import { siteStatus } from "#adapters/operator/schema/readiness.ts";
import { setPause } from "#events";
import { paces } from "#test/simulate/process.ts";
import { board, deviceError, type Site, startSite } from "./site.ts";

/** Changes an object, and returns the undo. */
function change(target: object, values: object) {
  const before = Object.fromEntries(Object.keys(values).map((key) => [key, target[key]]));
  Object.assign(target, values);
  return () => Object.assign(target, before);
}
const fault = (values: object) => (site: Site) => change(site.faults, values);
const certificate = deviceError("LO_BMC_CERTIFICATE", "the certificate changed");
const login = deviceError("LO_BMC_AUTH", "HTTP 401");

// biome-ignore format: a table
const dependencies: [name: string, breakIt: (site: Site) => () => unknown, named: RegExp, readiness: string[]][] = [
  ["the store", fault({ writes: new Error("disk full") }), /cannot write to its store.*disk full/, ["blocked store 5"]],
  ["a BMC login", fault({ login }), /5 machines are not protected by automatic recovery: their BMCs rejected the login.*401/, ["blocked bmc-login 5"]],
  ["a BMC certificate", fault({ "w-1": certificate }), /w-1.*certificate of its BMC has changed/, ["blocked bmc-certificate 1"]],
  ["a BMC's firmware", fault({ "w-1": deviceError("LO_BMC_PROTOCOL", "not JSON") }), /only errors.*not JSON/, ["unknown bmc-error 1"]],
  ["a BMC's network", ({ box }) => change(box.bmc, { silent: true }), /no response from its BMC/, ["unknown bmc-unreachable 1"]],
  ["an identity", ({ box }) => change(box.bmc, { identity: { uuids: [board.uuid] } }), /identity.*another machine/, ["blocked identity 1"]],
  ["the reading of an identity", fault({ "w-1 identity": deviceError("LO_BMC_PROTOCOL", "no FRU") }), /no FRU/, ["unknown unchecked 1"]],
  ["a drill", ({ box }) => change(box.bmc, { identity: { firmware: "2.0" } }), /drill is no longer valid.*firmware/, ["ask drill-lapsed 1"]],
  ["the kubeconfig", ({ faults, world }) => {
    faults.access = { cause: "kubeconfig", why: "HTTP 401", blocksRecovery: true };
    return change(world.api, { reachable: false });
  }, /cannot log in to Kubernetes.*401/, ["blocked kubeconfig 5"]],
  ["RBAC", fault({ access: { cause: "rbac", why: "patch nodes", blocksRecovery: true } }), /RBAC.*patch nodes/, ["blocked rbac 5"]],
  ["RBAC for drains", fault({ access: { cause: "rbac", why: "pods/eviction", blocksRecovery: false } }), /RBAC.*eviction/, []],
  ["the talosconfig", fault({ roles: [] }), /cannot log in to Talos/, ["blocked talosconfig 3"]],
  ["etcd", ({ world: { etcd } }) => change(etcd, { alarms: [{ member: etcd.members[0].id, alarm: "no-space" }] }), /etcd.*space/i, ["blocked quorum 3", "blocked etcd-alarm 2"]],
  ["the clock", fault({ clock: 3_600_000 }), /clock.*ahead/, []],
  ["the date", ({ faults, world }) => {
    faults.clock = "not-yet-valid";
    return change(world.api, { reachable: false });
  }, /clock.*not yet valid/, ["blocked clock 5"]],
  ["the chat service", ({ phones }) => {
    phones.inbox().trouble("invalid_auth");
    return () => phones.inbox().trouble(undefined);
  }, /slack.*invalid_auth/, []],
];

async function expectAllClear(site: Site) {
  expect(await site.status()).toMatchObject({ ok: true, problems: [], unprotected: [] });
  expect(await site.cli("status --check")).toEqual({ exit: 0, out: "OK: Nothing needs attention" });
}

test.for(dependencies)(
  "when %s fails, status names that once within 15 minutes, until it is fixed",
  async ([, breakIt, named, readiness]) => {
    const site = await startSite();
    await expectAllClear(site);
    const undo = breakIt(site);
    await site.pass(15);
    const { problems, unprotected } = siteStatus.parse(await site.status());
    expect(problems.map(({ what, why }) => `${what}: ${why}`)).toEqual([expect.stringMatching(named)]);
    expect(unprotected.map(({ code, machines, state }) => `${state} ${code} ${machines.length}`)).toEqual(readiness);
    expect(await site.cli("status")).toEqual({ exit: 0, out: expect.stringMatching(named) });
    expect((await site.cli("status --check")).exit).toBe(1);
    expect(site.rejectedLogins).toEqual([...new Set(site.rejectedLogins)]);
    undo();
    site.fix();
    await site.pass(15);
    await expectAllClear(site);
  },
);

test("when any controller fails, status names it within 15 minutes, until it is fixed", async () => {
  const site = await startSite({ names: ["w-1"] });
  const names = site.controllers;
  expect(names).toEqual(expect.arrayContaining(["attention", "notifier", "readiness", "access", "recovery"]));
  for (const name of names) {
    site.faults[`controller ${name}`] = new TypeError("a bug");
    await site.pass(15);
    expect(await site.status(), name).toMatchObject({
      ok: false,
      problems: [{ what: expect.stringContaining(`its ${name} controller`), why: "a bug" }],
    });
    site.fix();
    await site.pass(10);
    await expectAllClear(site);
  }
});

test("status answers while the store hangs, and claims nothing about the machines", async () => {
  const site = await startSite();
  site.faults.health = new Promise(() => undefined);
  expect(await site.status()).toMatchObject({ ok: false, machines: { serving: 0, unknown: 5 }, lightsout: { store: { ok: false } } });
  expect((await site.cli("status")).out).toMatch(/Approvals +unknown/);
});

test("stale readings show as unknown", async () => {
  const site = await startSite({ names: ["w-1"] });
  site.faults["controller power"] = new TypeError("a bug");
  await site.pass(12);
  const stale = { powerState: "unknown", power: "stale", identity: "cannot-tell", readiness: { state: "unknown", code: "stale" } };
  expect((await site.json("machines")).machines).toMatchObject([stale]);
});

test("a healthy site raises nothing in a week", async () => {
  const site = await startSite({ pace: { ...paces.quick, leases: { heartbeatMs: 50_000, ttlMs: 160_000 } } });
  const raised: string[] = [];
  site.running.worker.runtime.picture.onChange((bucket, key) => bucket === "attention" && raised.push(key));
  for (let day = 0; day < 7; day += 1) {
    await site.pass(24 * 60);
    await expectAllClear(site);
  }
  expect(raised).toEqual([]);
});

test.for<[string, object, (site: Site) => unknown]>([
  ["a talosconfig with os:operator", {}, fault({ roles: ["os:operator"] })],
  ["a single control plane", { names: ["cp-1", "w-1"] }, () => undefined],
  ["a machine without a BMC", { worker: { bmc: undefined } }, () => undefined],
  ["trust observe", {}, (site) => site.cli("trust w-1 observe")],
  ["a hold", {}, (site) => site.cli("hold w-1 --reason disks")],
  ["a worker that was powered off", {}, (site) => site.cli("power off w-2")],
])("%s is no problem", async ([, options, prepare]) => {
  const site = await startSite(options);
  await prepare(site);
  await site.pass(20);
  expect(await site.status()).toMatchObject({ ok: true, problems: [] });
});

test("after a new mainboard, each value that must change is named in turn, and then the machine is recovered", async () => {
  const site = await startSite();
  const { box, cli, faults, pass } = site;
  const problemsAfter = async (count: number) => pass(count).then(async () => (await site.status()).problems);
  box.bmc.silent = true;
  expect(await problemsAfter(8)).toMatchObject([{ what: expect.stringContaining("no response") }]);

  Object.assign(box.facts, board);
  box.node.systemUUID = board.uuid;
  box.bmc.silent = false;
  faults["w-1"] = certificate;
  expect(await problemsAfter(8)).toMatchObject([{ what: expect.stringContaining("certificate") }]);
  expect((await cli("why w-1")).out).not.toMatch(/no (answer|response)/);

  site.fix();
  const hands = expect.stringContaining(`"uuid: ${board.uuid}" and "serial: ${board.serial}"`);
  expect(await problemsAfter(5)).toMatchObject([{ id: "unprotected/identity", hands, commands: ["lightsout replace w-1"] }]);
  expect((await cli("machines")).out).toContain("the mainboard may have been replaced");

  await site.reload(board);
  expect(await problemsAfter(5)).toMatchObject([{ commands: ["lightsout drill w-1", "lightsout machines"] }]);
  await site.passDrill("w-1");
  await pass(2);
  await expectAllClear(site);
  box.hang();
  await pass(15);
  expect([box.did.off, box.isReady()]).toEqual([1, true]);
});

test("a blocked quorum is listed even if the etcd controller does not report it", async () => {
  const { faults, pass, status, world } = await startSite();
  faults["controller etcd"] = new TypeError("a bug");
  world.etcd.alarms.push({ member: world.etcd.members[0].id, alarm: "no-space" });
  await pass(15);
  expect((await status()).problems).toContainEqual(expect.objectContaining({ id: "quorum", machines: ["cp-1", "cp-2", "cp-3"] }));
});

test.for([{}, { voided: true }])("after a failed forced power-off, the advice is a drill with --force-off (%j)", async (more) => {
  const site = await startSite();
  const { settings } = site.running.worker.runtime;
  await settings.setDrill("w-1", { ...(await settings.drill("w-1")), forceOff: "failed", ...more });
  await site.pass(15);
  const command = "lightsout drill w-1 --force-off";
  expect((await site.status()).problems).toMatchObject([
    { why: expect.stringContaining(command), commands: [command, "lightsout machines"] },
  ]);
});

test("functions shows a function that Lightsout has disabled as disabled, and keeps paused in JSON", async () => {
  const site = await startSite();
  const pause = { isPaused: true, by: "Lightsout", since: "2026-01-01T00:00:00.000Z", reason: "it crashed", disabledCode: "a" };
  await setPause(site.running.worker.runtime.store, "node-lost", pause);
  await site.cli("functions pause wake");
  const { out } = await site.cli("functions");
  expect(out).toMatch(/node-lost +disabled .*wake-requested +paused .*node-lost was disabled at .*: it crashed/s);
  const { functions } = await site.json("functions");
  expect(functions.filter(({ disabled }) => disabled)).toMatchObject([{ id: "node-lost", paused: { by: "Lightsout" } }]);
});
