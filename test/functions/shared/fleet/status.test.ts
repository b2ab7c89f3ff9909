import { expect, test } from "vitest";
import { machineTable } from "#adapters/cli/machine-table.ts";
import { noGpuPods } from "#adapters/cluster/port.ts";
import { statesOf } from "#adapters/notify/wording.ts";
import { stateOfMachine } from "#adapters/triggers/mqtt/states.ts";
import { powerKey, powerReadSince } from "#events";
import { operatorOf, screenOf } from "../../scaling/operator.ts";
import { alike, minutes, type Site, startSite } from "../../scaling/site.ts";

const machine = "gpu-1";

/** What dashboard, CLI (READY and POWER), chat, metrics and Home Assistant call the machine now. */
async function wordsOf(site: Site) {
  const operator = operatorOf(site);
  const [{ machines: rows }, { machines: tiles }, { fleet }] = await Promise.all([
    operator.machines({ names: [machine] }),
    screenOf(site).board(),
    operator.figures(),
  ]);
  const [, node, , power] = machineTable(rows)[1].split(/ {2,}/);
  const { says, trouble } = tiles.find(({ id }) => id === machine);
  return [
    [trouble, says].filter(Boolean).join(", "),
    `${node} / ${power}`,
    statesOf(rows)[0].slice(`${machine} is `.length, -1),
    fleet.machines.find((one) => one.machine === machine).state,
    stateOfMachine(rows[0], { watts: undefined, problem: false, lastPress: "" }).state ?? "-",
  ].join(" | ");
}

const host = (site: Site) => site.world.machine(machine);
const pass = (length: number) => (site: Site) => site.clock.sleep(length * minutes);
const order =
  (type: string, data = {}) =>
  (site: Site) =>
    site.say(type, { machine, ...data });
const done =
  (type: string, data = {}) =>
  async (site: Site) =>
    expect(await site.ended(await order(type, data)(site))).toBe("ok");
const hold = (site: Site) => site.say("hold-requested", { scope: "machine", name: machine, reason: "fans" });
const trust = (level: string) => (site: Site) => site.say("trust-changed", { scope: "machine", name: machine, trust: level });
const hang = (site: Site) => host(site).hang();
const press = (to: "on" | "off") => (site: Site) => host(site).press(to);
const until = (power: "on" | "off") => (site: Site) => site.until(`it is ${power}`, () => host(site).power() === power);
const quarantine = ({ runtime }: Site) =>
  runtime.ledger.change(machine, (now) => ({ ...now, quarantine: { reason: "smoke", run: "r", since: "2026-01-01T00:00:00Z" } }));
const loseGpu = (site: Site) => Object.assign(host(site).host, { gpusMissing: 1 });
const cordon = (site: Site) => Object.assign(host(site).node, { unschedulable: true });
const leaveCordon = ({ runtime }: Site) =>
  runtime.ledger.change(machine, (now) => ({ ...now, left: { run: "r", obligations: [{ kind: "cordon", machine, undo: "uncordon" }] } }));
const asleep = [done("sleep-requested"), pass(2)];
const off = [done("power-off-requested"), pass(2)];
/** Lets it boot between two readings of its BMC. */
async function bootsFast(site: Site) {
  host(site).host.bootMs = 5000;
  const last = await powerReadSince(site.runtime.store);
  await site.until("the BMCs have been read", async () => (await powerReadSince(site.runtime.store)) !== last);
}

// Dashboard | CLI (READY / POWER) | chat | metrics | Home Assistant
// biome-ignore format: a table
const situations = [
  ["serves", [],
    "Ready | Ready / on | Ready | ready | ready"],
  ["is cordoned by a person", [cordon, pass(1)],
    "Cordoned | Ready, cordoned / on | Ready | ready | ready"],
  ["was left cordoned by a run", [cordon, leaveCordon, pass(1)],
    "Cordoned | Ready, cordoned / on | Ready, but not in service | ready | ready"],
  ["has a silent BMC", [(site) => Object.assign(host(site).bmc, { silent: true }), pass(3)],
    "BMC not responding | Ready / no answer | Ready | ready | ready"],
  ["is in a cluster that does not answer", [(site) => Object.assign(site.world.api, { reachable: false }), pass(1)],
    "Unknown | ? / on | not known to be Ready | unknown | -"],
  ["lacks a GPU that is out of service", [loseGpu, (site) => Object.assign(host(site).node.labels, { [noGpuPods]: "mine" }), pass(1)],
    "GPU out of service | Ready / on | Ready | ready | ready"],
  ["lacks a GPU", [loseGpu, pass(1)],
    "GPU missing | Ready / on | Ready | ready | ready"],
  ["is held", [hold, pass(1)],
    "Held by alice | Ready / on | held | ready | ready"],
  ["is quarantined", [quarantine],
    "Quarantined | Ready / on | quarantined | ready | quarantined"],
  ["is quarantined and held", [quarantine, hold, pass(1)],
    "Quarantined | Ready / on | quarantined | ready | quarantined"],
  ["is lost", [trust("observe"), hang, pass(15)],
    "Lost | Unknown / on | lost | lost | lost"],
  ["is lost and held", [hold, hang, pass(15)],
    "Lost, Held by alice | Unknown / on | held | lost | lost"],
  ["is lost, and its recovery asks", [trust("ask"), hang, pass(15)],
    "Lost, waiting for you | Unknown / on | lost | lost | lost"],
  ["is lost, and its recovery has cut it", [hang, until("off"), pass(0.1)],
    "Recovering | Unknown / off | lost | lost | lost"],
  ["is lost and was found off", [press("off"), pass(15)],
    "Lost, waiting for you | Unknown / off | lost | lost | lost"],
  ["is held and was found off", [hold, press("off"), pass(15)],
    "Lost, Held by alice | Unknown / off | held | lost | lost"],
  ["is off by order", off,
    "Off | Unknown / off | off | off | off"],
  ["is off by order and held", [...off, hold, pass(1)],
    "Held by alice | Unknown / off | held | off | off"],
  ["is on against an order", [...off, press("on"), pass(4)],
    "Out of service | Ready / on | Ready | off | ready"],
  ["sleeps", asleep,
    "Asleep | asleep / off | asleep | asleep | asleep"],
  ["sleeps and is held", [...asleep, hold, pass(1)],
    "Held by alice | asleep / off | held | asleep | asleep"],
  ["sleeps and is quarantined", [...asleep, quarantine],
    "Quarantined | asleep / off | quarantined | asleep | quarantined"],
  ["was switched on in its sleep", [...asleep, (site) => Object.assign(host(site).host, { bootMs: 60 * minutes }), press("on"), pass(2)],
    "Asleep, but on | no Node / on | asleep, but on | asleep | asleep"],
  ["wakes", [...asleep, order("wake-requested"), until("on"), pass(0.1)],
    "Waking | Unknown / on | waking | waking | waking"],
  ["has just been woken", [...asleep, bootsFast, done("wake-requested"), pass(0.1)],
    "Ready | Ready / on | Ready | ready | ready"],
  ["has just been switched on", [...off, bootsFast, done("power-on-requested"), pass(0.1)],
    "Ready | Ready / on | Ready | ready | ready"],
  ["has just been switched off", [done("power-off-requested", { hard: true })],
    "Off | Unknown / off | off | off | off"],
];

async function siteAfter(steps) {
  const site = await startSite({ machines: alike(3), scale: { min: 2, idle: "30d" } });
  await site.clock.sleep(2 * minutes);
  for (const step of steps) await step(site);
  return site;
}

test.each(situations)("a machine that %s", async (_, steps, words) => {
  expect(await wordsOf(await siteAfter(steps))).toBe(words);
});

const lastReading = async ({ runtime }: Site) => (await runtime.store.kv.get("seen", powerKey(machine))).value.state;

test("nobody is told that a machine is off which has woken before its BMC is read again", async () => {
  const site = await siteAfter([...asleep, bootsFast, done("wake-requested"), pass(0.1)]);
  expect(await lastReading(site)).toBe("off");
  expect((await operatorOf(site).figures()).fleet.machines[0]).toMatchObject({ machine, isOn: true });
  for (let second = 0; second < 180; second += 5) {
    expect(await site.attention()).toEqual([]);
    await site.clock.sleep(5000);
  }
});

test("a machine that a person has started is not called off once its Node is Ready", async () => {
  const site = await siteAfter([hold, press("off"), pass(15), bootsFast, press("on"), pass(0.1)]);
  // The fake Nodes do not say since when they are Ready.
  const { cluster } = site.ports;
  const [{ seen }, readySince] = [cluster, new Date(site.clock.now()).toISOString()];
  cluster.seen = () => ({ ...seen(), nodes: seen().nodes.map((node) => ({ ...node, readySince })) });
  await site.clock.sleep(18_000);
  expect(await lastReading(site)).toBe("off");
  expect(await wordsOf(site)).toBe("Held by alice | Ready / on | held | ready | ready");
  expect((await site.attention()).join()).not.toContain(`${machine} is off`);
});

test("a machine that goes off again before its BMC has shown it on is called off after the next readings", async () => {
  const site = await siteAfter([...off, bootsFast, done("power-on-requested"), hold, press("off"), until("off")]);
  expect(await lastReading(site)).toBe("off");
  await site.clock.sleep(5 * minutes);
  expect(await wordsOf(site)).toBe("Lost, Held by alice | Unknown / off | held | lost | lost");
  expect((await site.attention()).join()).toContain(`${machine} is off`);
});

test("the list names every state that holds, the most important first", async () => {
  const site = await siteAfter([cordon, leaveCordon, hold, pass(1)]);
  expect((await operatorOf(site).machines({ names: [machine] })).machines[0].status).toEqual({
    state: "held",
    states: ["held", "marked", "cordoned", "ready"],
    power: "on",
    node: "ready",
    left: ["cordon"],
    outForRepair: {
      reason: "hold",
      reasons: ["hold", "cordon"],
      since: expect.any(String),
      text: "held by alice: fans; cordoned by someone else",
    },
  });
});
