import { expect, onTestFinished, test } from "vitest";
import { createApp } from "#adapters/http/mod.ts";
import type { AuditEntry, AuditFilter } from "#adapters/operator/port.ts";
import { submitEvent } from "#adapters/operator/submit.ts";
import { powerChanged, wattsKey } from "#events";
import { createRig } from "#test/adapters/cli/rig.ts";
import { bearer, tokens } from "#test/adapters/http/rig.ts";
import { only, startControllers } from "../controllers.ts";
import { inNoTime, operatorOf } from "../scaling/operator.ts";
import { alike, minutes, startAsleep } from "../scaling/site.ts";

/** Two machines, of which one has fallen asleep. */
async function start(options = {}) {
  const site = await startAsleep({ machines: alike(2), scale: { min: 1 }, ...options });
  const operator = operatorOf(site);
  const app = createApp(operator, { tokens: [...tokens.slice(0, 2), ...tokens.slice(2).map((token) => ({ ...token, expires: 1 }))] });
  const metrics = async () => (await app.request("/metrics", { headers: bearer("viewer") })).text();
  const audit = async (filter: Partial<AuditFilter>) => (await operator.audit({ limit: 1000, ...filter })).entries;
  const send = (actor: string, type: string, data: object, requireRole = () => undefined) =>
    submitEvent(operator, { type, data, actor, origin: "operator", source: "chat", ingress: "telegram@nas" }, requireRole);
  return { site, operator, app, audit, send, awake: site.on()[0] ?? "", metrics: () => inNoTime(site, metrics()) };
}

test("metrics and the summary leave out what is unknown, and answer while the store is away", async () => {
  const { awake, metrics, operator, site } = await start({ watch: ["recovery", "scaling", "attention"] });
  const { store } = site.runtime;
  expect(await operator.summary()).toMatchObject({ status: "All well", machines: 2, ready: 1, asleep: 1, lost: 0, watts: undefined });
  expect(await metrics()).not.toContain("_watts");
  await store.kv.put("capacity", wattsKey(awake), { now: 180 }, 0);
  await site.clock.sleep(2000);
  expect((await metrics()).match(/^\w+_watts.*/gm)).toEqual([
    "lightsout_power_watts 180",
    `lightsout_machine_watts{machine="${awake}",pool="workers"} 180`,
  ]);

  // Only now, because this controller reads the watts too.
  onTestFinished(await startControllers(site, { adapt: only(["power"]) }));
  site.world.machine(awake).bmc.silent = true;
  site.world.api.reachable = false;
  await site.clock.sleep(5 * minutes);
  const blind = await metrics();
  expect(blind).toContain(`lightsout_machine_bmc_up{machine="${awake}",pool="workers"} 0`);
  expect(blind).toContain("lightsout_cluster_up 0");
  expect(blind).not.toMatch(new RegExp(`state="ready"|(watts|power_on).machine="${awake}"`));
  // Only the standby draw of the other machine.
  expect(blind).toContain("lightsout_power_watts 6\n");
  expect(await operator.summary()).toMatchObject({ ok: false, ready: undefined, asleep: 1 });

  store.health = async () => ({ ok: false, detail: "not connected" });
  await site.clock.sleep(2000);
  expect(await metrics()).toContain("lightsout_store_up 0");
  expect(await metrics()).not.toMatch(/lightsout_(machine|attention|frozen)/);
  expect(await operator.summary()).toEqual({ site: operator.site, machines: 2, ok: false, status: "Lightsout cannot use its store" });
});

test("the audit log shows orders with their interface, their outcome, and what Lightsout did by itself", async () => {
  const { audit, awake: machine, send, site } = await start();
  expect(await audit({})).toMatchObject([
    { kind: "automatic", who: "Lightsout", what: "sleep", data: { status: "ok", acts: expect.arrayContaining(["cordon"]) } },
  ]);
  await send("sam", "power-cycle", { machine });
  await send("kim", "run-cancel-requested", { run: await site.running("power-cycle", machine) });
  await site.clock.sleep(minutes);
  // Only now, because a hold ends the run before it can be cancelled.
  await send("kim", "hold-requested", { scope: "machine", name: machine, reason: "disks" });
  await site.clock.sleep(minutes);
  await site.worker.accept({
    type: "node-lost",
    data: { machine },
    origin: "external",
    source: "nats/x",
    ingress: "nats@nas",
    actor: "sam",
  });
  expect((await audit({ machine })).map(({ door, kind, what, who }) => `${kind} ${who} ${door} ${what}`).reverse()).toEqual([
    "request sam telegram@nas power-cycle",
    "request kim telegram@nas run-cancel-requested",
    "run sam telegram@nas power-cycle",
    "request kim telegram@nas hold-requested",
    "request nats/x nats@nas node-lost",
  ]);
  const [{ at = "", seq = 0 } = {}] = await audit({ door: "nats" });
  const filters = [{ who: "kim" }, { since: at }, { until: at }, { after: seq }, { what: "power-cycle" }];
  expect(await Promise.all(filters.map(async (filter) => (await audit(filter)).length))).toEqual([2, 1, 5, 0, 2]);
});

test("nobody keeps an order out of the audit log by giving it the id of another", async () => {
  const { audit, site } = await start();
  const orders = [
    ["hold-requested", { scope: "machine", name: "gpu-1", reason: "disks" }],
    ["hold-requested", { scope: "machine", name: "gpu-2", reason: "disks" }],
    ["freeze-released", {}],
    ["node-retired", { machine: "gpu-1" }],
  ] as const;
  for (const [type, data] of [...orders, ...orders]) await site.say(type, data, { actor: "eve", id: "same" });
  expect(await site.runtime.settings.holds(site.clock.now())).toHaveLength(2);
  expect((await audit({ who: "eve" })).map(({ what }) => what).reverse()).toEqual(orders.map(([type]) => type));
});

test("refusals of known callers are recorded up to a limit, and those of strangers are not", async () => {
  const { app, audit, send, site } = await start();
  for (const headers of [bearer("viewer"), bearer("admin"), {}]) await app.request("/v1/freeze", { method: "DELETE", headers });
  const refuse = () => {
    throw new Error("kim is a viewer");
  };
  for (let count = 0; count < 120; count += 1) await expect(send("kim", "freeze-released", {}, refuse)).rejects.toThrow("viewer");
  await site.clock.sleep(1000);
  const refused = (await audit({ kind: "refusal" })).map(({ data, door, who }) => `${who} ${door} ${data.detail}`);
  expect(refused.slice(99)).toEqual([
    "kim telegram@nas freeze-released: kim is a viewer",
    "admin-name test the token has expired",
    "viewer-name test DELETE /v1/freeze needs the role operator",
  ]);
  expect(refused[0]).toContain("repeats are omitted");
});

test("an export has every entry once, however many other events lie between, and no cell that a spreadsheet would run", async () => {
  const { operator, send, site } = await start();
  await send("=cmd()", "freeze-requested", { reason: 'smoke, "much"' });
  for (let id = 0; id < 5100; id += 1)
    await site.runtime.bus.publish(powerChanged, { machine: "other", state: "on", raw: "On" }, { id: `${id}`, source: "test" });
  await send("sam", "freeze-released", {});
  const { run } = await inNoTime(site, createRig({ real: operator }));
  const cli = async (line: string) => (await inNoTime(site, run("audit", ...line.split(" ")))).out.split("\n");
  const entries = (await cli("--format jsonl")).map((line) => JSON.parse(line) as AuditEntry);
  expect(entries.map(({ what }) => what)).toEqual(["sleep", "freeze-requested", "freeze-released"]);
  const { at, seq } = entries[1] ?? {};
  expect(await cli("--format csv --what freeze-requested")).toEqual([
    "seq,at,kind,who,door,what,machine,data",
    `${seq},${at},request,'=cmd(),telegram@nas,freeze-requested,,"{""reason"":""smoke, \\""much\\""""}"`,
  ]);
  expect((await cli("--limit 2")).at(-1)).toBe(`See older ones with --before ${seq}`);
  expect((await cli(`--before ${seq}`)).slice(1)).toEqual([expect.stringMatching(/Lightsout +sleep +gpu-\d +status: ok; acts: cordon/)]);
});
