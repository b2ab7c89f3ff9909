import { describe, expect, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import { createFakeUps } from "#functions/testing/mod.ts";
import { cluster, endOf, inService } from "../clusters.ts";
import { reload } from "../reload.ts";
import { shows } from "../rig.ts";
import { minutes, startSite } from "../scaling/site.ts";
import { policy, startCloset } from "../ups/closet.ts";

const machine = "box";
const to = "v1.14.1";

/** `box` has GPUs, may sleep, and is fed by a UPS that has it shut down as soon as the battery is low. */
async function start(talos = "v1.13.9") {
  const device = createFakeUps();
  const reached: { readonly verb: string; readonly run: string; readonly at: number }[] = [];
  const gpuFaults = { upTo: "cold-cycle", wait: "2h", soak: "1h", lemon: "3/30d" } as const;
  const site = await startSite({
    machines: [{ name: machine, gpus: 1, gpuFaults, talos }, ...["other", "third"].map((name) => ({ name, pool: "edge" }))],
    supplies: [{ name: "eaton", device, feeds: new Set([machine]), off: [{ pools: ["workers"], after: "1h" }], back: policy.back }],
    scale: { idle: "10h" },
    // One case counts the reads of pods by a run, and the survey reads them too.
    adapt: (controller) => (controller.name === "readiness" ? undefined : controller),
    onReached: ({ run, verb }) => void reached.push({ run, verb, at: site.clock.mono() }),
  });
  site.world.api.watchMs = 5000;
  await site.ports.gpus.inspect(machine);
  await site.clock.sleep(minutes);
  const box = site.world.machine(machine);
  const order = (type: string, more = {}) => site.say(type, { machine, ...more });
  /** The first request of a run that switches the machine off. */
  const offBy = (run: string) => reached.find((one) => one.run === run && /off|shutdown/.test(one.verb));
  const never = () => site.clock.sleep(30 * minutes).then(() => Promise.reject(new Error("no answer")));
  return Object.assign(site, { never, box, device, order, offBy });
}
type Site = Awaited<ReturnType<typeof start>>;

const runbooks = {
  "power off": ({ order }) => order("power-off-requested"),
  "power cycle": ({ order }) => order("power-cycle"),
  upgrade: ({ order }) => order("upgrade-requested", { version: to }),
  sleep: ({ order }) => order("sleep-requested", { drain: true }),
  drill: (site) => agreed(site, "drill-requested"),
  rebuild: (site) => agreed(site, "rebuild-requested"),
  async "gpu-repair"({ box, ports, running }) {
    box.gpus.fail({ xid: 48, curedBy: "reboot" });
    await ports.gpus.inspect(machine);
    return running("gpu-repair", machine);
  },
  async rollout(site) {
    await site.say("rollout-requested", { pool: "workers", version: to });
    return site.running("upgrade", machine);
  },
  recovery({ box, running }) {
    box.hang();
    return running("node-lost", machine);
  },
  async "power on"({ ended, order }) {
    await ended(await order("power-off-requested"));
    return order("power-on-requested");
  },
  async wake({ ended, order }) {
    await ended(await order("sleep-requested"));
    return order("wake-requested");
  },
} satisfies Record<string, (site: Site) => Promise<string>>;
type Runbook = keyof typeof runbooks;

async function agreed({ answer, order }: Site, type: string): Promise<string> {
  const run = await order(type);
  await answer(run, true);
  return run;
}

interface Wait {
  readonly of: readonly Runbook[];
  /** Makes the runbook wait. */
  cause(site: Site): unknown;
  /** Whether it has come to that wait. */
  isThere(site: Site, run: string): unknown;
}

const at = (step: RegExp) => async (site: Site, run: string) => step.test((await site.summary(run))?.step ?? "");

/** The first call of a port's method takes half an hour, and ignores its signal. */
function hangsOnce<Port extends object>(port: Port, method: keyof Port, never: () => Promise<never>): void {
  const real = port[method];
  Object.assign(port, { [method]: () => Object.assign(port, { [method]: real }) && never() });
}

const waits: Readonly<Record<string, Wait>> = {
  "a disruption budget": {
    of: ["power off", "power cycle", "upgrade", "sleep", "drill", "rebuild", "gpu-repair", "rollout"],
    cause: ({ box }) => box.pods.push({ name: "db-0", owner: "StatefulSet/db", blockedBy: "db" }),
    isThere: at(/^drain$/),
  },
  "a drain that ignores its signal": {
    of: ["upgrade"],
    cause: ({ never, world }) => hangsOnce(world.ports.cluster, "drain", never),
    isThere: at(/^drain$/),
  },
  "a storage gate": {
    of: ["power off", "power cycle", "sleep", "gpu-repair"],
    cause: ({ world }) => Object.assign(world.storage, { hasGates: true }).sessions.set(machine, "an NVMe-oF session"),
    isThere: at(/its storage is detached/),
  },
  "a guard that gets no answer": {
    of: ["power off", "upgrade"],
    cause({ world: { ports }, box, never }) {
      const { pods } = ports.cluster;
      // After the drain, the act reads the pods first, and the guard `pet` second.
      let reads = 0;
      ports.cluster.pods = (...given) => (box.did.drain > 0 && ++reads === 2 ? never() : pods(...given));
    },
    isThere: ({ box }) => box.did.drain > 0,
  },
  "a person": {
    of: ["upgrade", "drill"],
    cause: ({ box }) => box.pods.push({ name: "notebook", irreplaceable: "unmanaged" }),
    isThere: at(/go on with these pods/),
  },
  "GPU jobs": {
    of: ["gpu-repair"],
    cause: ({ box }) => box.pods.push({ name: "train", owner: "Job/train", risk: "gpu" }),
    isThere: at(/its GPU jobs/),
  },
  "the end of its soak": { of: ["gpu-repair"], cause: () => undefined, isThere: ({ box }) => box.did.reboot > 0 && box.isReady() },
  "the installer's image": {
    of: ["upgrade"],
    cause({ world: { ports }, never }) {
      const { of } = ports.talos;
      Object.assign(ports.talos, { of: (name: string) => ({ ...of(name), pullImage: never }) });
    },
    isThere: at(/pull the installer/),
  },
  "a shutdown that hangs": {
    of: ["power off", "power cycle", "sleep", "drill"],
    cause: ({ box }) => box.sickness.begin("hangs-at-shutdown"),
    isThere: ({ box }) => box.did.shutdown > 0,
  },
  "a reboot that hangs": {
    of: ["upgrade", "gpu-repair"],
    cause: ({ box }) => box.sickness.begin("hangs-at-shutdown"),
    isThere: ({ box }) => box.did.reboot > 0,
  },
  "a boot that hangs": {
    of: ["power cycle", "drill", "recovery", "power on", "wake"],
    cause: ({ box }) => Object.assign(box.host, { neverBoots: true }),
    isThere: ({ box }) => box.did.on > 0,
  },
};

const stronger = {
  "a low battery"({ device, running }) {
    device.set("OB LB");
    return running("battery-off", machine);
  },
  "power off --hard": ({ order }) => order("power-off-requested", { hard: true }),
  "power cycle --hard": ({ order }) => order("power-cycle", { hard: true }),
} satisfies Record<string, (site: Site) => Promise<string>>;

async function waiting(runbook: Runbook, { cause, isThere }: Wait, talos?: string) {
  const site = await start(talos);
  cause(site);
  const weaker = await runbooks[runbook](site);
  await site.until("it waits", () => isThere(site, weaker));
  await site.clock.sleep(70_000);
  Object.assign(site.box.host, { neverBoots: false });
  return { site, weaker };
}

const table = Object.entries(waits).flatMap(([what, wait]) => wait.of.map((runbook) => ({ runbook, what, wait })));

describe.each(Object.entries(stronger))("%s takes over within seconds", (name, give) => {
  test.each(table)("from $runbook, which waits for $what", async ({ runbook, wait }) => {
    const { site, weaker } = await waiting(runbook, wait);
    const run = await give(site);
    await site.until("the machine is switched off", () => site.offBy(run), 10_000);
    expect(await site.ended(weaker)).toBe("superseded");
    expect(await endOf(site, run)).toMatchObject({ status: "ok" });
    if (name !== "power cycle --hard") return expect(site.box.power()).toBe("off");
    // A faulty GPU is repaired anew.
    if (runbook !== "gpu-repair") await inService(site, machine);
  });
});

test("a reload does not make a stronger order wait for a drain", async () => {
  const { site } = await waiting("upgrade", waits["a disruption budget"] as Wait);
  const reloaded = reload(site, await loadFunctions(undefined));
  await site.clock.sleep(5000);
  const run = await site.order("power-off-requested", { hard: true });
  await site.until("the machine is switched off", () => site.offBy(run), 10_000);
  await reloaded;
});

test("a cancelled drain ends within seconds", async () => {
  const { site, weaker } = await waiting("power off", waits["a disruption budget"] as Wait);
  await site.say("run-cancel-requested", { run: weaker });
  await site.until("it has ended", async () => (await site.summary(weaker))?.status === "finished", 5000);
});

test("an order that is not stronger still waits for a shutdown, which would undo it", async () => {
  const site = await start();
  site.box.goDown = () => site.box.press("off", 2 * minutes, true);
  await site.order("power-off-requested");
  await site.until("it shuts down", () => site.box.did.shutdown > 0);
  expect(await site.ended(await site.order("power-on-requested"))).toBe("ok");
  expect([site.box.did.off, site.box.power()]).toEqual([1, "on"]);
});

test("a second hard cycle in the first seconds of a boot is the same order", async () => {
  const { box, ended, order, until } = await start();
  await order("power-cycle", { hard: true });
  await until("it is on again", () => box.did.on === 1);
  expect([await ended(await order("power-cycle", { hard: true })), box.did.off]).toEqual(["ok", 1]);
});

describe("power cycle --hard behind an upgrade", () => {
  test("goes out when the installer has ended, and the machine serves with the new version", async () => {
    const site = await start();
    site.box.system.faults.installMs = 4 * minutes;
    await runbooks.upgrade(site);
    await site.until("it installs", () => site.box.did.upgrade > 0);
    const installs = site.clock.mono();
    const run = await site.order("power-cycle", { hard: true });
    expect(await site.ended(run)).toBe("ok");
    expect(Math.round(((site.offBy(run)?.at ?? 0) - installs) / 10_000)).toBe(24);
    expect([site.box.system.running?.version, site.box.did.reboot]).toEqual([to, 0]);
    await inService(site, machine);
  });

  test("of a control plane whose reboot hangs does not wait for that upgrade's turn", async () => {
    const rig = await cluster({ functions: await loadFunctions(undefined) });
    const box = rig.world.machine("cp-01");
    rig.world.storage.replicated = true;
    box.sickness.begin("hangs-at-shutdown");
    await rig.say("upgrade-requested", { machine: "cp-01", version: to });
    await rig.until("it reboots", () => box.did.reboot > 0);
    await rig.clock.sleep(2 * minutes);
    const run = await rig.say("power-cycle", { machine: "cp-01", hard: true });
    await rig.until("it is off", () => box.did.off > 0, 15_000);
    expect(await rig.ended(run)).toBe("ok");
    await inService(rig, "cp-01");
  });

  test("of a Talos that installs while it goes down waits for the installer, but not for ever", async () => {
    const site = await start("v1.12.11");
    site.box.goDown = () => undefined;
    await site.order("upgrade-requested", { version: "v1.13.9" });
    await site.until("it installs", () => site.box.did.upgrade > 0);
    const run = await site.order("power-cycle", { hard: true });
    await site.clock.sleep(4 * minutes);
    expect(site.offBy(run)).toBeUndefined();
    await site.until("the machine is switched off", () => site.offBy(run), 2 * minutes);
  });

  test.each([
    ["upgrade", "a reboot that hangs"],
    ["power cycle", "a boot that hangs"],
    ["recovery", "a boot that hangs"],
  ] as const)("passes the quarantine after %s has given up on %s, and ends it", async (runbook, what) => {
    const { site, weaker } = await waiting(runbook, waits[what] as Wait);
    expect(await site.ended(weaker)).toBe("failed");
    await site.clock.sleep(minutes);
    expect(await endOf(site, await site.order("power-cycle"))).toMatchObject({ reason: expect.stringContaining("--hard") });
    expect(await endOf(site, await site.order("power-cycle", { hard: true }))).toMatchObject({ status: "ok" });
    await inService(site, machine);
  });

  test("does not pass the quarantine of a machine that has booted", async () => {
    const site = await start();
    site.box.host.gpusMissing = 1;
    expect(await site.ended(await site.order("power-cycle"))).toBe("failed");
    const run = await site.order("power-cycle", { hard: true });
    await shows(site, run, "quarantined since");
    expect(site.box.did.off).toBe(1);
  });
});

test.each([
  ["before", 0],
  ["after", 2 * minutes],
])("a hard order %s the takeover does not wait for a hanging shutdown whose worker has died", async (_, laterMs) => {
  const { acts, kill, pass, say, spawn, world } = await startCloset({ trust: "auto" });
  const box = world.machine("gpu");
  box.sickness.begin("hangs-at-shutdown");
  await say("power-off-requested", { machine: "gpu" });
  await pass(0.75);
  expect(acts()).toContain("os-shutdown gpu");
  kill();
  const { worker } = await spawn();
  await pass(laterMs / minutes);
  await worker.accept({
    type: "power-off-requested",
    data: { machine: "gpu", hard: true },
    origin: "operator",
    source: "test",
    actor: "bob",
  });
  await pass(laterMs === 0 ? 2 : 0.25);
  expect(box.power()).toBe("off");
});
