import { expect, test } from "vitest";
import { siteStatus } from "#adapters/operator/schema/readiness.ts";
import { setPause } from "#events";
import { defineFunction, defineMachineEvent } from "#functions/mod.ts";
import { faultsRecord } from "#functions/monitoring/supervision/records.ts";
import { createClassifier } from "#functions/operator/readiness/classify.ts";
import { readinessProblems } from "#functions/operator/readiness/problems.ts";
import { reasons } from "#functions/shared/rules/readiness-reasons.ts";
import { read } from "#test/docs/pages.ts";
import { deviceError, type Site, startSite } from "./site.ts";

const two = { names: ["w-1", "w-2"] };
const eight = { names: ["w-1", "w-2", "w-3", "w-4", "w-5", "w-6", "w-7", "w-8"] };
const idle = { firmwareUpdate: false, raw: "idle" };
const reporting =
  (activity: object) =>
  ({ box }: Site) =>
    Object.assign(box.bmc, { activity: { ...idle, ...activity } });

async function readinessOf({ json }: Site, machine = "w-1"): Promise<string> {
  const { readiness } = await json(`why ${machine}`);
  return [readiness.state, readiness.code, readiness.class].join(" ").trim();
}

// biome-ignore format: a table
test.for<[string, (site: Site) => unknown, string]>([
  ["blocked firmware", reporting({ firmwareUpdate: true, update: "NIC", raw: "Starting" }), "firmware"],
  ["blocked bmc-busy", reporting({ busy: "Proxmox has locked it (backup)" }), "unprotected"],
  ["blocked bmc-booting", reporting({ booting: true }), "unprotected"],
  ["unknown bmc-activity", ({ faults }) => Object.assign(faults, { "w-1 activity": deviceError("LO_BMC_PROTOCOL", "not JSON") }), "unprotected"],
])("%s is a wait at first, then a fault, and does stop the recovery", async ([expected, prepare, kind]) => {
  const site = await startSite(two);
  await prepare(site);
  await site.pass(9);
  expect([await readinessOf(site), await site.status()]).toMatchObject([`${expected} wait`, { ok: true, problems: [] }]);
  await site.pass(70);
  expect([await readinessOf(site), await site.status()]).toMatchObject([`${expected} fault`, { ok: false, problems: [{ kind }] }]);
  site.box.hang();
  await site.pass(40);
  expect(site.box.did.off).toBe(0);
});

test("after a repair's power cycle, a recovery needs approval for half an hour", async () => {
  const site = await startSite({ ...two, worker: { repair: "power-cycle" } });
  site.box.sickness.begin("hung-runtime", { curedBy: "power-cycle" });
  for (let minute = 0; minute < 60 && site.box.did.on === 0; minute += 1) await site.pass(1);
  await site.pass(15);
  expect([await readinessOf(site), await site.status()]).toMatchObject(["ask again wait", { ok: true }]);
  await site.pass(30);
  expect(await readinessOf(site)).toBe("recover");
});

test("a backup that ends raises nothing", async () => {
  const site = await startSite(two);
  reporting({ busy: "Proxmox has locked it (backup)" })(site);
  await site.pass(30);
  expect(await site.status()).toMatchObject({ ok: true, problems: [], readiness: { recover: 1 } });
  reporting({})(site);
  await site.pass(3);
  expect(await site.status()).toMatchObject({ ok: true, summary: "Nothing needs attention", unprotected: [] });
});

test("a machine without a known address is a fault", async () => {
  const site = await startSite({ ...two, hasAddress: (machine) => machine !== "w-1" });
  await site.pass(6);
  expect(await site.status()).toMatchObject({ ok: false, problems: [{ id: "unprotected/no-address", machines: ["w-1"] }] });
});

test("a used-up fleet budget is a fault, and the next failure is urgent", async () => {
  const site = await startSite(eight);
  for (const name of ["w-2", "w-3", "w-4", "w-5"]) {
    site.world.machine(name).hang();
    await site.pass(25);
  }
  expect(siteStatus.parse(await site.status())).toMatchObject({
    ok: false,
    summary: "8 machines will not be recovered automatically: a restart budget is used up",
    unprotected: [{ code: "budget", class: "fault" }],
  });
  expect((await site.cli("status --check")).exit).toBe(1);
  site.box.hang();
  await site.pass(15);
  expect((await site.status()).problems[0]).toMatchObject({ id: "held/budget", severity: "urgent", machines: ["w-1"] });
});

test("restarts by a site's function leave every machine protected", async () => {
  const on = defineMachineEvent("nic-stuck");
  const nicStuck = defineFunction({ id: "nic-stuck", apiVersion: 2, on }, async ({ event, step }) => {
    await step.restart("restart", event.data.machine, { how: "power-cycle" });
  });
  const site = await startSite({ ...eight, own: [{ ...nicStuck, own: "added" }] });
  for (const machine of ["w-2", "w-3", "w-4", "w-5"])
    await site.running.worker.accept({ type: on.type, data: { machine }, origin: "external", source: "alerts" });
  await site.pass(40);
  expect(site.world.machines().filter(({ did }) => did.off === 1)).toHaveLength(4);
  expect(await site.status()).toMatchObject({ ok: true, unprotected: [] });
  site.box.hang();
  await site.pass(15);
  expect([site.box.did.off, site.box.isReady()]).toEqual([1, true]);
});

test("a recovery that is paused, disabled or cannot be loaded is a fault", async () => {
  const site = await startSite(two);
  const { clock, store } = site.running.worker.runtime;
  const since = new Date(clock.now()).toISOString();
  const after = async (change: Promise<unknown>) => change.then(() => site.pass(1)).then(() => readinessOf(site));
  const fault = { is: "not-loaded", digest: "a", reason: "a typo", since, function: "node-lost", isReplacement: true } as const;
  expect(await after(site.cli("functions pause node-lost"))).toBe("blocked paused fault");
  expect(await after(site.cli("functions resume node-lost"))).toBe("recover");
  expect(await after(faultsRecord.change(store, () => ({ "lost.ts": fault })))).toBe("blocked function-disabled fault");
  expect(await after(faultsRecord.change(store, () => ({ "lost.ts": { ...fault, is: "error" } })))).toBe("recover");
  const disabled = setPause(store, "node-lost", { isPaused: true, by: "Lightsout", since, disabledCode: "a" });
  expect(await after(disabled)).toBe("blocked function-disabled fault");
});

test("a control plane that was powered off makes the others need approval, by choice", async () => {
  const site = await startSite();
  await site.cli("power off cp-3");
  await site.pass(20);
  expect(await readinessOf(site, "cp-1")).toBe("ask quorum chosen");
});

test("upgrades of control planes and workers are never a fault", async () => {
  const site = await startSite();
  await site.cli("upgrade cp-1 cp-2 cp-3 w-1 --to v1.14.0");
  const classes = new Set<string>();
  for (let look = 0; look < 60; look += 1) {
    await site.pass(0.5);
    const { problems, unprotected } = await site.status();
    expect(problems.filter(({ kind, severity }) => severity !== "news" && kind !== "drift")).toEqual([]);
    for (const group of unprotected) classes.add(`${group.code} ${group.class}`);
  }
  const runs = await Array.fromAsync(site.running.worker.runs.newest());
  expect(runs.flatMap((run) => (run.function === "upgrade" ? run.outcome?.status : []))).toEqual(["ok", "ok", "ok", "ok"]);
  expect([...classes]).toEqual(["quorum wait"]);
});

test("the headline names unprotected machines ahead of drift, and a choice does not fail the check", async () => {
  const site = await startSite(two);
  for (const name of two.names) await site.cli(`trust ${name} observe`);
  const headline = "2 serving machines are not protected by automatic recovery";
  expect(await site.cli("status --check")).toEqual({ exit: 0, out: `OK: ${headline}` });
  const drift = {
    id: "firmware-drift/a",
    kind: "firmware-drift",
    severity: "normal",
    what: "The BIOS differs",
    machines: [],
    commands: [],
  };
  await site.running.worker.runtime.attention.raise(drift);
  expect(await site.cli("status --check")).toEqual({ exit: 1, out: `PROBLEM: ${headline}. The BIOS differs` });
});

test("a wait without a record becomes a fault too, and starts again after a break", () => {
  let now = 0;
  const classify = createClassifier({ clock: { mono: () => now }, picture: {} });
  const storm = { state: "blocked", key: "storm", reason: "a mass failure" } as const;
  expect(classify("w-1", storm).class).toBe("wait");
  now += 30 * 60_000;
  expect([classify("w-1", storm).class, classify("w-2", storm).class]).toEqual(["fault", "wait"]);
  classify("w-1", undefined);
  expect(classify("w-1", storm).class).toBe("wait");
});

test("the objection of an unknown guard is a fault, and is listed", () => {
  const readiness = createClassifier({ picture: {} })("w-1", { state: "ask", key: { unclassified: "moon" }, reason: "it is full" });
  const facts = { machine: { name: "w-1" }, node: { ready: "true" } };
  expect(readiness).toMatchObject({ code: "moon", class: "fault" });
  expect(readinessProblems([{ facts, readiness }])).toMatchObject([{ kind: "unprotected", subject: "moon", why: "it is full" }]);
});

test("the manual lists every code", () => {
  const page = read("docs/how-to/drills.md");
  expect(Object.keys(reasons).filter((key) => !page.includes(`\`${key.split("/")[0]}\``))).toEqual([]);
});
