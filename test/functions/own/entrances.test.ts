// Each rule for events, at each entrance. A cell passes if the event has no effect, and its sender is told why.
import { hash } from "node:crypto";
import { expect, test } from "vitest";
import { createApp } from "#adapters/http/mod.ts";
import { createAccept } from "#adapters/nats/accept.ts";
import { createPresses } from "#adapters/triggers/mqtt/buttons.ts";
import { builtinEvents, readJournal } from "#events";
import * as lo from "#functions/mod.ts";
import { withHosts } from "#test/ordinary/hosts.ts";
import { minutes, onCall } from "#test/ordinary/rig.ts";
import { own, startOwn } from "./own-rig.ts";

const tokens = ["viewer", "operator", "admin"].flatMap((role) => [
  { name: role, role, sha256: hash("sha256", role) },
  { name: `${role}-program`, role, program: true, sha256: hash("sha256", `${role}-program`) },
]);

/** A command that passes any built-in event on. */
function relay(role) {
  const args = { method: lo.z.string(), type: lo.z.string(), json: lo.z.string() };
  const handler = async ({ event: { data }, step }) => {
    const event = builtinEvents.find(({ type }) => type === data.type);
    await step[data.method]("send", event, JSON.parse(data.json));
  };
  return own(`relay-${role}`, handler, { on: lo.defineCommand(`relay-${role}`, { role, description: "Send an event", args }) });
}

const wipe = own("wipe", async ({ step }) => void (await step.approve("ask", { ask: "Wipe?", plan: {}, within: "1h", kinds: ["wipes"] })));

/** Each entrance sends a rule's event, and returns the answer. */
function entrancesOf({ clock, lightsout: { operator, worker }, pass, phones }) {
  const app = createApp(operator, { tokens, clock });
  const accept = createAccept({ worker, operator, tokens, ingress: "nats", machines: new Set(), onUse: () => undefined });
  const presses = createPresses(operator, { buttons: { wake: { for: "1h" } }, clock, ingress: "mqtt" });
  const post = async (role, type, data) => {
    const headers = { authorization: `Bearer ${role}`, "content-type": "application/json" };
    return (
      await app.fetch(new Request("http://127.0.0.1/v1/events", { method: "POST", headers, body: JSON.stringify({ type, data }) }))
    ).json();
  };
  const through =
    (method) =>
    async ({ data, role, type }) => {
      if (role === "viewer") return phones.write(role, `relay-viewer ${method} ${type} ${JSON.stringify(data)}`);
      const { runs } = await post(role, "chat-relay-operator", {
        method,
        type,
        json: JSON.stringify(data),
      });
      await pass(3000);
      return (await operator.run(runs[0])).summary.reason;
    };
  return {
    http: async ({ data, role, type }) => (await post(role, type, data)).detail,
    nats: async ({ data, role, type }) => (await accept(type, "", data, undefined, `Bearer ${role}-program`)).why,
    async mqtt({ data: { machine }, type }) {
      await presses.press(machine, type.replace("-requested", ""), { topic: type, text: new Date().toISOString() });
      return presses.lastOf(machine);
    },
    chat({ data, role, type }) {
      const builtin = { "wake-requested": `wake ${data.machine}`, "hold-requested": !data.until && `hold ${data.name}` };
      return phones.write(role, builtin[type] || `relay-${role} emit ${type} ${JSON.stringify(data)}`);
    },
    emit: through("emit"),
    invoke: through("invoke"),
  };
}

const person = (role) => ({ role, ntfy: `\${env:NTFY}` });
const people = { [onCall]: person("admin"), viewer: { role: "viewer" }, operator: { role: "operator" } };
const site = { declaredHosts: { pve1: {} }, siteKeys: { people, http: { tokens }, approvals: { wipes: "somebody-else" } } };

async function approvalOf({ lightsout: { operator }, until }, id) {
  const find = async () => (await operator.questions()).find((question) => question.function === id);
  await until(find);
  const { digest, nonce, run, step } = await find();
  return { run, step, nonce, digest, approve: true };
}

/** The answers of entrances that do not offer an event at all. */
const notOffered = { nats: /A program's token may not/, mqtt: /does not allow it/, invoke: /no other function handles/ };

test("each rule holds at every entrance", () =>
  withHosts({ ...site, own: [relay("viewer"), relay("operator"), wipe] }, async (rig) => {
    const { bus, settings } = rig.lightsout.worker.runtime;
    const entrances = entrancesOf(rig);
    const inHours = (hours) => new Date(rig.clock.now() + hours * 60 * minutes).toISOString();

    // A viewer's command may request a power-off, but its confirmation does not count.
    const forceOff = { role: "viewer", type: "power-off-requested", data: { machine: "pve1", hard: true, confirm: "pve1" } };
    for (const send of Object.values(entrances)) await send(forceOff);
    await rig.pass(minutes);
    const requests = (await Array.fromAsync(rig.lightsout.operator.runs("pve1"))).filter((run) => run.function === "power-off");
    expect(requests.map(({ outcome }) => outcome.status)).toEqual(["refused", "refused", "refused"]);

    rig.pve1.hang();
    const ofHost = await approvalOf(rig, "hypervisor-lost");
    await entrances.http({ role: "operator", type: "wipe", data: { machine: "w-03" } });
    const ofWipe = await approvalOf(rig, "wipe");
    const hold = { scope: "machine", name: "w-03", reason: "work" };
    const trust = { scope: "machine", name: "w-03", trust: "ask" };
    const attestation = { machine: "w-02", reason: "unplugged" };
    const rules = [
      ["operator", "approval-decided", ofHost, /name pve1, but has none/],
      ["operator", "approval-decided", { ...ofHost, confirm: "pve2" }, /name pve1, but has pve2/],
      ["operator", "approval-decided", ofWipe, /another person must approve/],
      ["viewer", "approval-decided", { ...ofHost, confirm: "pve1" }, /needs the role operator/],
      ["viewer", "freeze-released", {}, /needs the role operator/],
      ["viewer", "off-attested", { ...attestation, until: inHours(1) }, /needs the role operator/],
      ["operator", "trust-changed", trust, /needs the role admin/],
      ["operator", "off-attested", { ...attestation, until: inHours(25) }, /more than 24h/],
      ["operator", "hold-requested", { ...hold, until: inHours(-1) }, /is in the past/],
      ["operator", "hold-requested", { ...hold, name: "w-99" }, /no machine .*w-99/],
      ["operator", "function-paused", { function: "typo" }, /no function has the id/],
      ["operator", "rollout-requested", { pool: "typo", version: "v1.14.0" }, /there is no pool typo/],
      ["operator", "wake-requested", { machine: "w-99" }, /no machine .*w-99/, ["http", "nats", "mqtt", "chat", "invoke"]],
    ];
    const stored = [];
    const stop = await bus.follow(await bus.position(), ({ event }) => void stored.push(event.type));
    for (const [role, type, data, refusal, names = Object.keys(entrances)] of rules) {
      for (const name of names) {
        const answer = await entrances[name]({ role, type, data });
        if (!notOffered[name]?.test(answer)) expect.soft(answer, `${type} of ${role} through ${name}`).toMatch(refusal);
      }
      expect(stored).not.toContain(type);
    }
    await stop();

    // The waiting run applies the rule too, wherever a decision comes from.
    await bus.publish(lo.approvalDecided, ofHost, { id: "unchecked", source: "test", actor: "admin" });
    await rig.pass(minutes);
    expect(rig.pve1.writes).toEqual([]);

    expect(await entrances.emit({ role: "admin", type: "trust-changed", data: trust })).toBe("ok");
    expect(await entrances.emit({ role: "admin", type: "approval-decided", data: ofWipe })).toBe("ok");
    await entrances.emit({ role: "operator", type: "off-attested", data: { ...attestation, until: inHours(24) } });
    expect(await settings.attestation("w-02", rig.clock.now())).toMatchObject({ by: "operator" });
    await entrances.emit({ role: "operator", type: "approval-decided", data: { ...ofHost, confirm: "pve1" } });
    await rig.until(() => rig.pve1.writes.length > 0);
  }));

test("a function approves an ordinary recovery, but not that of a host without its name", () => {
  const approve = async ({ event, step }) => {
    const { ask, digest, nonce, run, step: asked } = event.data;
    if (ask.includes("May Lightsout") && isOnDuty)
      await step.emit("approve", lo.approvalDecided, { run, step: asked, nonce, digest, approve: true });
  };
  let isOnDuty = false;
  return withHosts({ ...site, own: [own("night-shift", approve, { on: lo.approvalRequested })] }, async (rig) => {
    const { operator, worker } = rig.lightsout;
    isOnDuty = true;
    await rig.type("lightsout trust w-03 ask");
    rig.world.machine("w-03").hang();
    await rig.until(() => rig.world.machine("w-03").did.on === 1);
    const recovery = (await Array.fromAsync(operator.runs("w-03"))).find((run) => run.function === "node-lost");
    const { entries } = await readJournal(worker.runtime.store, recovery.subject);
    expect(entries.find(({ is }) => is === "decided")).toMatchObject({ approved: true, unprompted: true });
    await rig.untilAllClear();

    rig.pve1.hang();
    await approvalOf(rig, "hypervisor-lost");
    await rig.pass(2 * minutes);
    expect(rig.pve1.writes).toEqual([]);
  });
});

test("a function cancels a half-finished installation only with the machine's name", async () => {
  const installs = async ({ event: { data }, step }) => {
    await step.run("wipe", () => undefined, { leaves: { kind: "half-installed", machine: data.machine, undo: "rebuild it" } });
    await step.sleep("install", "1h");
  };
  const { rig, send } = await startOwn([own("installs", installs, { acts: ["power-on"] }), relay("operator")]);
  const run = await send();
  await rig.clock.sleep(minutes);
  const cancel = async (data) =>
    rig.ended(await rig.say("chat-relay-operator", { method: "emit", type: "run-cancel-requested", json: JSON.stringify(data) }));
  expect([await cancel({ run }), await cancel({ run, confirm: "gpu-02" }), await rig.ended(run)]).toEqual(["refused", "ok", "cancelled"]);
});

test.for([undefined, "operator"])("the refusal of a site's event with the origin %s names that option", async (origin) => {
  const on = lo.defineEvent("lease-ended", { origin, schema: lo.z.object({}), key: () => "all" });
  const { send } = await startOwn([own("lease", async () => undefined, { on })]);
  const { hint } = await send().catch((error) => error);
  expect(hint).toContain(`Its origin is "${origin ?? "internal"}". In defineEvent, origin:`);
  expect(hint).not.toContain("node-lost");
});
