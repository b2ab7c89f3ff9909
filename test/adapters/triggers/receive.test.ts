import { describe, expect, test } from "vitest";
import { z } from "zod";
import { createInventory } from "#adapters/inventory/mod.ts";
import { createMachineLabels } from "#adapters/triggers/labels.ts";
import type { Alert, Handled } from "#adapters/triggers/port.ts";
import { findUnusable } from "#adapters/triggers/unusable.ts";
import { Secret } from "#adapters/values.ts";
import { signWebhook } from "#adapters/webhook-signature.ts";
import { machinesOf } from "#config/wire/machines.ts";
import { openTriggers } from "#config/wire/triggers.ts";
import { defineEvent, LightsoutError } from "#events";
import gpuFault from "#functions/gpus/gpu-fault.ts";
import { defineFunction } from "#functions/shared/define/define.ts";
import { bearer, createRig, tokens } from "#test/adapters/http/rig.ts";
import { type Rig, rack, shows, startRig, untouched } from "#test/functions/rig.ts";
import { alike, minutes, startAsleep } from "#test/functions/scaling/site.ts";
import { configOf, confusing, env, firing, labelled, siteOf } from "./rig.ts";

/** The API in front of a rig. */
async function receive(rig: Rig, config = "alertmanager: { alerts: { Down: node-lost } }", site = siteOf(rig)) {
  const { send } = createRig({ tokens, triggers: openTriggers(configOf(config), await site) });
  await rig.clock.sleep(30_000);
  const post = (body: object) => send("POST", "/v1/alerts", body, bearer("operator"));
  return { send, post, fire: async (...alerts: Alert[]) => (await post({ alerts })).body.alerts as Handled[] };
}

const down = (node = "gpu-02", startsAt?: string) => firing({ alertname: "Down", node }, startsAt);

test("an alert of dcgm-exporter names its GPU and its Xid, and is only a hint", async () => {
  const rig = await startRig({ machines: [{ name: "gpu-02", gpus: 2 }], functions: [gpuFault] });
  const { fire } = await receive(rig, "alertmanager: { alerts: { GpuFellOffBus: gpu-fault } }");
  const { address, uuid: UUID } = rig.world.machine("gpu-02").gpus.cards[1] ?? expect.unreachable();
  await fire(firing({ alertname: "GpuFellOffBus", Hostname: "gpu-02", gpu: "0", UUID, err_code: "79" }));
  await rig.clock.sleep(10_000);
  const { faults } = await rig.ports.gpus.inspect("gpu-02");
  expect(faults).toMatchObject([{ gpu: address, signs: [{ source: "hint", code: 79 }], verdict: { remedy: "report" } }]);
});

test.each(labelled)("the labels %j name %s", (labels, machine) => {
  const inventory = createInventory({ site: "test", machines: machinesOf(configOf(confusing)) });
  const { machineOf } = createMachineLabels(inventory, { machineLabels: ["node", "Hostname", "instance"], match: {} });
  expect(machineOf(labels)).toEqual(machine ? { machine } : { why: expect.any(String) });
});

test.each([
  ["alertmanager: { alerts: { A: node-lots } }", /:1:30.*Did you mean node-lost/s],
  ["alertmanager: { alerts: { A: power-cycle } }", "External programs may not send power-cycle"],
  ["alertmanager: { alerts: { A: { event: node-lost, data: { incident: x } } } }", "may not set incident"],
  ["alertmanager: { alerts: { A: { event: node-lost, data: { mashine: <host> } } } }", "mashine"],
  [
    "alertmanager: { alerts: { A: { event: scale-up-requested, data: { pool: gpu, add: two } } } }",
    "does not produce a valid scale-up-requested: add",
  ],
  [`alertmanager: { url: "http://a", token: "\${env:CI}" }`, "need https"],
  [`webhooks: { ci: { secret: "\${env:CI}", events: [approval-decided] } }`, "may not send approval-decided"],
])("%s is refused", (text, why) => {
  expect(() => configOf(text)).toThrow(why);
});

describe("an alert about a lost machine", () => {
  test("starts nothing if it is false, or if Lightsout does not see the cluster", async () => {
    const rig = await startRig({ machines: rack, watch: true });
    const { fire } = await receive(rig);
    expect(await fire(down())).toEqual([{ result: "ignored", why: "the Node of gpu-02 is Ready" }]);
    rig.world.machine("gpu-02").node.exists = false;
    await rig.clock.sleep(5000);
    expect(await fire(down())).toEqual([{ result: "ignored", why: "gpu-02 has no Node that has reported" }]);
    rig.world.api.reachable = false;
    await rig.clock.sleep(5000);
    expect(await fire(down())).toMatchObject([{ why: expect.stringContaining("cannot reach the cluster") }]);
    expect(await rig.runsOf("gpu-02")).toEqual([]);
  });

  test("joins the watcher's incident: one run and one power cycle, however often it comes", async () => {
    const rig = await startRig({ machines: rack, watch: true });
    const { fire } = await receive(rig);
    rig.world.machine("gpu-02").hang();
    await rig.until("an incident", () => rig.runtime.incidents.of("gpu-02"));
    expect(await fire(down())).toMatchObject([{ result: "joined" }]);
    for (let times = 0; times < 30; times += 1) await fire(down()).then(() => rig.clock.sleep(10_000));
    expect(await fire(down())).toEqual([{ result: "ignored", why: "gpu-02 has since recovered" }]);
    expect(await rig.runsOf("gpu-02")).toHaveLength(1);
    expect(rig.world.machine("gpu-02").did).toMatchObject({ off: 1, on: 1 });
  });

  test("is no proof and no order, although an operator's token has sent it: incident, hold and trust decide", async () => {
    const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "ask" as const })) });
    const { fire } = await receive(rig);
    const box = rig.world.machine("gpu-02");
    box.hang();
    await rig.clock.sleep(minutes);
    await rig.say("hold-requested", { scope: "machine", name: "gpu-02", reason: "hands in it" });
    expect(await fire(down())).toEqual([{ result: "ignored", why: "gpu-02 is on hold" }]);
    await rig.say("hold-released", { scope: "machine", name: "gpu-02" });
    const [first, second] = await fire(down(), down("gpu-02", "2026-01-01T00:01:10Z"));
    expect([first?.result, second?.result]).toEqual(["accepted", "ignored"]);
    const run = first?.runs?.[0] ?? "";
    await shows(rig, run, "has not detected the failure itself");
    expect((await rig.journal(run))[0]).not.toHaveProperty("event.lsactor");
    await rig.runtime.incidents.open("gpu-02", "seen to go", rig.clock.now());
    await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
    expect((await rig.journal(run)).at(-1)).toMatchObject({ ask: expect.stringContaining("trust is ask") });
    expect(box.did).toEqual(untouched);
  });

  test("leaves a sleeper asleep, while an alert that asks for machines wakes one", async () => {
    const site = await startAsleep({ machines: alike(2) });
    const rules = "{ Down: node-lost, Queue: { event: scale-up-requested, data: { pool: <pool>, add: 1 } } }";
    const { fire } = await receive(site, `alertmanager: { alerts: ${rules} }`);
    const [lost, queue] = await fire(down("gpu-1"), firing({ alertname: "Queue", pool: "workers" }));
    expect(lost).toEqual({ result: "ignored", why: "gpu-1 is asleep" });
    expect(await site.ended(queue?.runs?.[0] ?? "")).toBe("ok");
    expect(site.wakes()).toBe(1);
  });
});

const schema = z.strictObject({ machine: z.string(), xid: z.int(), gpu: z.string() });
const xidSeen = defineEvent("xid-seen", { origin: "external", schema, key: ({ machine }) => machine });
const ownRules = `functions: .
alertmanager:
  match: { cluster: hall }
  alerts:
    fatal: { event: xid-seen, match: { alertname: Xid, code: [79, 119] }, data: { xid: <code>, gpu: <gpu> } }
webhooks:
  ci: { secret: "\${env:CI}", events: [xid-seen, node-lost] }
  other: { secret: "\${env:OTHER}", events: [xid-seen] }
`;
const xid = (more = {}, at?: string) =>
  firing({ alertname: "Xid", cluster: "hall", code: "79", gpu: "0", Hostname: "gpu-02", ...more }, at);

/** A site with an event of its own. `seen` returns the data of all runs. */
async function startOwn() {
  const noted: unknown[] = [];
  const own = defineFunction({ id: "xid", on: xidSeen, uses: [], timeout: "1m" }, ({ event, step }) =>
    step.run("note", () => void noted.push(event.data)),
  );
  const rig = await startRig({ machines: rack, functions: [own] });
  return { rig, ...(await receive(rig, ownRules)), seen: () => rig.clock.sleep(minutes).then(() => noted) };
}

describe("a rule for a site's own event", () => {
  test("fills in its fields, and matches only its labels", async () => {
    const { fire, seen } = await startOwn();
    await fire(xid(), xid({ code: "13" }), xid({ cluster: "lab" }), { ...xid({ gpu: "1" }), status: "resolved" });
    expect(await seen()).toEqual([{ machine: "gpu-02", xid: 79, gpu: "0" }]);
  });

  test("makes one run of an alert that two receivers get, also much later, and another when it fires anew", async () => {
    const { fire, rig, seen } = await startOwn();
    const second = await receive(rig, ownRules);
    await Promise.all([fire(xid()), second.fire(xid())]);
    await rig.clock.sleep(30 * minutes);
    expect(await second.fire(xid({}, "2026-01-01T01:01:00.000000+01:00"))).toMatchObject([{ result: "repeated" }]);
    expect(await seen()).toHaveLength(1);
    await fire(xid({}, "2026-01-01T00:30:00Z"));
    expect(await seen()).toHaveLength(2);
  });

  test("takes a group of 1,000 alerts in Grafana's form", async () => {
    const { post, seen } = await startOwn();
    const alerts = Array.from({ length: 1000 }, (_, gpu) => ({
      ...xid({ gpu: String(gpu), grafana_folder: "GPUs" }, "2026-01-01T02:01:03.157076+02:00"),
      ...{ annotations: { description: "x".repeat(1000) }, endsAt: "0001-01-01T00:00:00Z", fingerprint: gpu.toString(16) },
      ...{ generatorURL: "", silenceURL: "", dashboardURL: "", panelURL: "", values: gpu === 0 ? null : { B: 79 } },
    }));
    const rest = { receiver: "lightsout", status: "firing", orgId: 1, version: "1", state: "alerting", title: "", truncatedAlerts: 0 };
    expect((await post({ ...rest, alerts })).status).toBe(200);
    expect(await seen()).toHaveLength(1000);
  });

  test("tells a person of alerts that it cannot use until they are resolved, and uses the rest of the group", async () => {
    const { fire, post, rig, seen } = await startOwn();
    const bad = [xid({ Hostname: "gpu-99" }), xid({ gpu: "" })];
    expect((await fire(...bad, xid())).map(({ result }) => result)).toEqual(["unusable", "unusable", "accepted"]);
    expect(await seen()).toHaveLength(1);
    expect(await findUnusable(rig.runtime)).toMatchObject([{ why: expect.stringMatching(/no label gpu.*Hostname="gpu-99"/) }]);
    await post({ alerts: bad.map((alert) => ({ ...alert, status: "resolved" })), truncatedAlerts: 3 });
    expect(await findUnusable(rig.runtime)).toMatchObject([{ why: "The sender truncates its list of alerts: set its max_alerts to 0" }]);
    rig.clock.set(25 * 60 * minutes);
    expect(await findUnusable(rig.runtime)).toEqual([]);
  });

  test("is answered with 503 while the store fails, so that the sender tries again", async () => {
    const { rig } = await startOwn();
    const worker = { ...rig.worker, accept: () => Promise.reject(new LightsoutError("LO_STORE", "no answer")) };
    const { post } = await receive(rig, ownRules, siteOf({ ...rig, worker }));
    expect((await post({ alerts: [xid()] })).status).toBe(503);
  });

  test("stops the start if no function has its event, and so do weak and shared secrets", async () => {
    const { rig } = await startOwn();
    await expect(receive(rig, ownRules.replace("xid-seen", "xid-sen"))).rejects.toThrow("is not a known event");
    await expect(receive(rig, ownRules.replace("OTHER", "PASSWORD"))).rejects.toThrow("fewer than 24 bytes");
    await expect(receive(rig, ownRules.replace("OTHER", "CI"))).rejects.toThrow("ci has the same secret");
  });
});

describe("a signed webhook", () => {
  const data = { machine: "gpu-02", xid: 79, gpu: "0" };
  const body = JSON.stringify({ type: "xid-seen", data }, undefined, 1);
  const signed = (more = {}) => signWebhook(new Secret(env.CI), { id: "one", now: Date.now(), body, ...more });

  test("has the signature of the standard's own example", () => {
    const example = { id: "msg_p5jXN8AQM9LWM0D4loKWxJek", now: 1_614_265_330_000, body: '{"test": 2432232314}' };
    expect(signed(example)["webhook-signature"]).toBe("v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
  });

  test("needs no token, may have several signatures, and starts one run although it is replayed", async () => {
    const { seen, send } = await startOwn();
    const headers = signed();
    const both = { ...headers, "webhook-signature": `v1,b2xk ${headers["webhook-signature"]}` };
    expect((await send("POST", "/v1/webhooks/ci", body, both)).body.result).toBe("accepted");
    await seen();
    expect((await send("POST", "/v1/webhooks/ci", body, headers)).body.result).toBe("repeated");
    expect(await seen()).toEqual([data]);
  });

  test("is refused if it is unsigned, old, changed, another sender's, or not allowed", async () => {
    const { seen, send } = await startOwn();
    const drift = JSON.stringify({ type: "drift-check-requested" });
    const proof = JSON.stringify({ type: "node-lost", data: { machine: "gpu-02", incident: "x" } });
    const requests = [
      ["ci", body, {}, "webhook-id"],
      ["ci", body, signed({ now: Date.now() - 6 * minutes }), "from now"],
      ["ci", body, signed({ now: Date.now() + 60 * minutes }), "from now"],
      ["ci", body.replace("02", "03"), signed(), "does not match"],
      ["ci", body, { ...signed(), "webhook-id": "two" }, "does not match"],
      ["other", body, signed(), "does not match"],
      ["constructor", body, signed(), "does not match"],
      ["ci", drift, signed({ body: drift }), "may not send"],
      ["ci", proof, signed({ body: proof }), "may not set incident"],
    ] as const;
    for (const [sender, text, headers, why] of requests) {
      const answer = await send("POST", `/v1/webhooks/${sender}`, text, headers);
      expect(answer.body).toMatchObject({ status: 403, detail: expect.stringContaining(why) });
    }
    expect(await seen()).toEqual([]);
  });
});
