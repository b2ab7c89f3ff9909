import { expect, onTestFinished, test } from "vitest";
import { createApp } from "#adapters/http/mod.ts";
import { alertsKey, commandText, createGpuRecords, openFaults, type RuntimeContext, runController } from "#events";
import { gpusController } from "#functions/gpus/controllers/controller.ts";
import { createGpus } from "#functions/gpus/controllers/gpus.ts";
import { findInGpus } from "#functions/gpus/controllers/problems.ts";
import gpuDismiss from "#functions/gpus/gpu-dismiss.ts";
import gpuFault from "#functions/gpus/gpu-fault.ts";
import { judgeFault } from "#functions/shared/rules/gpus/gpu-verdict.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import { createRig as createCli } from "#test/adapters/cli/rig.ts";
import { bearer, tokens } from "#test/adapters/http/rig.ts";
import { startRig } from "../rig.ts";
import { inNoTime, operatorOf, screenOf } from "../scaling/operator.ts";

const minutes = 60_000;

/** A machine `gpu` with four GPUs, which is watched, and which Lightsout may not repair. */
async function start(machines: readonly FakeMachineOptions[] = [{ name: "gpu", gpus: 4 }]) {
  const rig = await startRig({ machines: [...machines, "plain"], functions: [gpuFault, gpuDismiss] });
  const { clock, ports, runtime, world } = rig;
  world.api.watchMs = 10_000;
  const stops = [await ports.cluster.watch(() => undefined)];
  const stopWatching = async () => void (await Promise.all(stops.splice(1).map((stop) => stop())));
  const watch = (as: RuntimeContext = runtime, over = ports) => void stops.push(runController(as, gpusController(as, over)));
  onTestFinished(stopWatching);
  watch();
  await clock.sleep(30_000);
  const box = world.machine(machines[0]?.name ?? "");
  const record = () => ports.gpus.of(box.name);
  /** The open faults after some time. */
  const open = async (afterMs = 5000) => {
    await clock.sleep(afterMs);
    return openFaults(await record()).map((fault) => ({ ...fault, ...judgeFault(fault) }));
  };
  const told = async () => (await findInGpus(runtime, ports)).map(({ severity, what }) => `${severity}: ${what}`);
  const cycle = async () => {
    box.press("off");
    await clock.sleep(15_000);
    box.press("on");
    await clock.sleep(3 * minutes);
  };
  return { ...rig, box, record, open, told, cycle, watch, stopWatching };
}

test.each(["meant to be off", "not Ready"])("a machine that is %s does not keep the advice from others with its fault", async (state) => {
  const site = await start(["gpu", "second"].map((name) => ({ name, gpus: 4 })));
  for (const name of ["gpu", "second"]) site.world.machine(name).gpus.fail({ gpu: 2 });
  await site.clock.sleep(3 * minutes);
  const offered = async () =>
    (await findInGpus(site.runtime, site.ports)).map(({ commands, machines }) => [commandText(commands[0]), machines.length]);
  expect(await offered()).toEqual([["lightsout power cycle gpu", 2]]);
  if (state === "not Ready") site.box.host.sick = "PLEG is not healthy";
  else await site.runtime.ledger.change("gpu", (now) => ({ ...now, want: "off" }));
  await site.clock.sleep(minutes);
  expect(await offered()).toEqual([["lightsout power cycle second", 2]]);
});

test("a GPU that falls off the bus is one fault, however many signs and repeats it has", async () => {
  const { box, open, say, ended, told } = await start();
  const { address, serial, uuid } = box.gpus.cards[2] ?? expect.unreachable();
  box.pods = [{ name: "train-0", owner: "Job/train", risk: "gpu" }];
  box.gpus.fail({ gpu: 2, asks: 2 });
  for (const other of [0, 1, 3]) box.gpus.logXid(45, { gpu: other });
  box.system.dmesg.push(box.system.dmesg.findLast((line) => line.includes(": 154,"))?.replace(":12:", ":10:") ?? "");
  expect(await open()).toMatchObject([
    { gpu: address, uuid, serial, driver: "580.95.05", remedy: "cold-cycle", workloads: ["default/Job/train"] },
  ]);

  box.gpus.conditions = [{ key: "a", kind: "xid", code: 79, gpu: uuid, text: "SysLogsXIDError" }];
  box.gpus.taints = [{ key: "b", kind: "fallen-off", text: "gpu-lost" }];
  await ended(await say("gpu-fault", { machine: "gpu", gpu: "00000000:12:00.0", xid: 79 }, { origin: "external" }));
  await open(20 * minutes);
  box.gpus.logXid(79, { gpu: 2 });
  const [fault, ...others] = await open(2 * minutes);
  expect(others).toEqual([]);
  expect(fault?.signs.map(({ code, count, kind, source }) => `${source} ${code ?? kind} ${count}`).sort()).toEqual([
    ...["count missing 1", "dra fallen-off 1", "hint 79 1"],
    ...["kernel 154 2", "kernel 79 2", "kernel fallen-off 2", "nvsentinel 79 1"],
  ]);
  expect(await told()).toEqual([
    `normal: GPU ${address} of gpu: Xid 79 (fallen off the bus). It needs a power cycle, but automatic repair (gpuFaults) is not enabled`,
  ]);
});

test("a card that the driver cannot start is news, until the lower count confirms it", async () => {
  const { box, open, told } = await start();
  box.gpus.fail({ gpu: 2, shows: "init" });
  box.gpus.logXid(63, { gpu: 0 });
  expect(await open()).toMatchObject([{ gpu: "0000:12:00.0", remedy: "report" }, { remedy: "report" }]);
  expect(await open(15 * minutes)).toMatchObject([{ gpu: "0000:12:00.0", remedy: "reboot" }, { remedy: "report" }]);
  expect((await told())[0]).toMatch(/^normal: GPU 0000:12:00.0 of gpu: RmInitAdapter failed/);
});

test("the only card of a machine is the one that the DRA driver has lost", async () => {
  const { box, open } = await start([{ name: "gpu", gpus: 1 }]);
  box.gpus.fail({ shows: "taint" });
  expect(await open(90 * minutes)).toMatchObject([{ gpu: "0000:10:00.0", remedy: "cold-cycle" }]);
});

test("two GPUs, or two causes far apart, are two faults", async () => {
  const { box, open } = await start();
  box.gpus.logXid(63, { gpu: 0 });
  box.gpus.logXid(48, { gpu: 1 });
  box.gpus.logXid(63, { gpu: 1 });
  await open(10 * minutes);
  box.gpus.logXid(92, { gpu: 0 });
  expect((await open()).map(({ cause, gpu }) => `${gpu} ${cause.slice(0, 6)}`)).toEqual([
    "0000:10:00.0 Xid 63",
    "0000:11:00.0 Xid 48",
    "0000:10:00.0 Xid 92",
  ]);
});

test("an application's errors are not reported, but their log lines give the serial of a healthy GPU", async () => {
  const { box, open, record, told } = await start();
  for (let count = 0; count < 100; count += 1) box.gpus.logXid(31);
  expect([await open(2 * minutes), await told()]).toEqual([[], []]);
  expect((await record()).gpus.map(({ serial }) => serial)).toEqual([box.gpus.cards[0]?.serial, undefined, undefined, undefined]);
});

test("the serial of a healthy GPU comes from a BMC that knows its uuid, which is asked once", async () => {
  const { box, clock, ports, record, runtime, stopWatching, watch } = await start();
  await stopWatching();
  let asked = 0;
  const gpus = async () => {
    asked += 1;
    return [
      { uuid: box.gpus.cards[1]?.uuid.slice(4).toUpperCase() ?? "", serial: "1234" },
      { uuid: "other", serial: "5678" },
    ];
  };
  watch(runtime, { ...ports, power: { of: (name) => ({ ...ports.power.of(name), gpus }) } });
  await clock.sleep(3 * 60 * minutes);
  expect([asked, ...(await record()).gpus.map(({ serial }) => serial)]).toEqual([1, undefined, "1234", undefined, undefined]);
});

test("without Talos, NVSentinel's conditions and the BMC's log are the signs", async () => {
  const { box, clock, open, ports, runtime, stopWatching, watch } = await start();
  await stopWatching();
  const blind = { ...ports, talos: { ...ports.talos, absent: true as const, of: () => expect.unreachable() } };
  watch(runtime, { ...blind, gpus: createGpus({ store: runtime.store, clock, ports: blind }) });
  box.bmc.log.push({ at: new Date(clock.now()).toISOString(), severity: "critical", message: "GPU_SXM_1 has detected errors" });
  box.gpus.conditions = [{ key: "a", kind: "unhealthy", asks: "reset", text: "GpuMemWatch" }];
  expect(await open(minutes)).toMatchObject([{ remedy: "reboot", signs: [{ source: "nvsentinel" }, { source: "bmc" }] }]);
  box.gpus.conditions = [];
  expect(await open(minutes)).toEqual([]);
});

test("a card for which NVSentinel recommends diagnostics needs a person", async () => {
  const { box, open, told } = await start();
  box.gpus.conditions = [{ key: "a", kind: "xid", code: 31, asks: "service", text: "RepeatedXID31OnSameGPU" }];
  expect(await open(minutes)).toMatchObject([{ remedy: "report" }]);
  expect(await told()).toEqual([expect.stringMatching(/^normal: .*Xid 31/)]);
});

test("an unknown code is only reported, and its fault ends after a day without signs", async () => {
  const { box, clock, open, ports, runtime, told } = await start();
  box.gpus.logXid(999);
  expect(await open()).toMatchObject([{ remedy: "report" }]);
  expect(await told()).toEqual(["news: GPU 0000:10:00.0 of gpu: Xid 999. This fault alone does not trigger a repair"]);
  await createGpuRecords(runtime.store).change("gpu", clock.now(), (record) => ({
    ...record,
    faults: record.faults.map((fault) => ({
      ...fault,
      signs: fault.signs.map((sign) => ({ ...sign, lastAt: sign.lastAt - 1438 * minutes })),
    })),
  }));
  expect((await ports.gpus.inspect("gpu")).faults).toHaveLength(1);
  expect(await open(6 * minutes)).toEqual([]);
});

test("no line is lost or counted twice across a broken connection, a restart of Lightsout and a second reader", async () => {
  const { box, open, ports, stopWatching, watch } = await start();
  const count = async (afterMs: number) => (await open(afterMs)).map(({ signs }) => signs[0]?.count);
  box.gpus.logXid(119);
  expect(await count(5000)).toEqual([1]);
  box.isolate();
  box.gpus.logXid(119);
  await open(2 * minutes);
  box.isolate(false);
  expect(await count(2 * minutes)).toEqual([2]);
  await stopWatching();
  box.gpus.logXid(119);
  watch();
  await Promise.all([ports.gpus.inspect("gpu"), ports.gpus.inspect("gpu")]);
  expect(await count(2 * minutes)).toEqual([3]);
});

test("a flood costs one reading of the log a minute, and hides no other fault", async () => {
  const { box, clock, open, ports, runtime, stopWatching, watch } = await start();
  await stopWatching();
  let looks = 0;
  const inspect: typeof ports.gpus.inspect = (...given) => {
    looks += 1;
    return ports.gpus.inspect(...given);
  };
  watch(runtime, { ...ports, gpus: { ...ports.gpus, inspect } });
  for (let second = 0; second < 300; second += 1) {
    for (let count = 0; count < 5; count += 1) box.gpus.logXid(119);
    await clock.sleep(1000);
  }
  expect(looks).toBeLessThan(9);
  box.gpus.logXid(48, { gpu: 1 });
  expect((await open()).map(({ signs }) => signs[0]?.count)).toEqual([1500, 1]);
});

test("the line before a machine hangs is kept, although its log can no longer be read", async () => {
  const { box, clock, open } = await start();
  box.gpus.fail();
  await clock.sleep(100);
  box.hang();
  expect(await open()).toMatchObject([{ remedy: "cold-cycle" }]);
});

test("after a person's power cycle the fault ends by itself, and what NVSentinel still shows of it opens no new one", async () => {
  const { box, cycle, open, record } = await start();
  box.gpus.fail();
  box.gpus.conditions = [{ key: "a", kind: "xid", code: 79, text: "SysLogsXIDError" }];
  await open(minutes);
  await cycle();
  expect(await open()).toHaveLength(1);
  expect(await open(20 * minutes)).toEqual([]);
  expect((await record()).faults).toMatchObject([{ ended: { how: "gone" } }]);
});

test("a GPU that a restart does not bring back stays the same fault, and is remembered by its uuid", async () => {
  const { box, cycle, open, ports } = await start();
  box.gpus.fail({ gpu: 3, curedBy: "never" });
  const [before] = await open();
  await cycle();
  expect(await open(20 * minutes)).toMatchObject([{ id: before?.id, bootId: box.kernel(), remedy: "cold-cycle" }]);
  expect((await ports.gpus.inspect("gpu")).missing).toMatchObject([box.gpus.cards[3]]);
});

test("another card at the address is not a lemon, and has none of the faults of the old one", async () => {
  const { box, cycle, open, ports, told } = await start();
  box.gpus.fail({ xid: 54, curedBy: "never" });
  await open();
  await ports.gpus.setLemon("gpu", "0000:10:00.0", "it fails too often");
  await cycle();
  expect((await ports.gpus.inspect("gpu")).gpus[0]).toHaveProperty("lemon");
  expect(await told()).toEqual([]);
  const card = { address: "0000:10:00.0", model: "NVIDIA L40S", uuid: "GPU-new" };
  box.gpus.cards[0] = { ...card, serial: "1" };
  await cycle();
  expect(await open()).toEqual([]);
  expect((await ports.gpus.inspect("gpu")).gpus[0]).toEqual(card);
});

test("a lower GPU count alone is only reported, and leaves no trace when all GPUs are back", async () => {
  const { box, open, record, told } = await start();
  box.host.gpusMissing = 1;
  expect(await open(10 * minutes)).toMatchObject([{ remedy: "report" }]);
  expect(await told()).toEqual([expect.stringMatching(/^news: .*too few GPUs/)]);
  box.host.gpusMissing = 0;
  await open(minutes);
  expect((await record()).faults).toEqual([]);
});

test("a lower count calls for a reboot when the BMC reports the GPU too, but not for an old report or another subject", async () => {
  const { box, clock, open, runtime } = await start();
  const report = async (message: string, at = clock.now()) => {
    const { kv } = runtime.store;
    const alerts = [{ severity: "critical", message, at }];
    await kv.put("seen", alertsKey("gpu"), { machine: "gpu", alerts }, (await kv.get("seen", alertsKey("gpu")))?.revision ?? 0);
    return (await open(minutes)).map(({ remedy }) => remedy);
  };
  box.host.gpusMissing = 1;
  await open(10 * minutes);
  expect(await report("Fan 3 has failed")).toEqual(["report"]);
  expect(await report("A bus fatal error was detected on a component at slot 4.", clock.now() - 30 * minutes)).toEqual(["report"]);
  expect(await report("A bus fatal error was detected on a component at slot 4.")).toEqual(["reboot"]);
});

test("an alert about a healthy machine repairs nothing, and alerts cannot fill the store or keep a real fault out", async () => {
  const { box, clock, ended, open, ports, say, summary } = await start();
  const run = await say("gpu-fault", { machine: "gpu", xid: 79 }, { origin: "external" });
  await ended(run);
  expect((await summary(run))?.reason).toContain("reported only by another program");
  for (let xid = 200; xid < 300; xid += 1) {
    await ports.gpus.inspect("gpu", undefined, { xid, gpu: `0000:${xid.toString(16).slice(-2)}:01.0` });
    if (xid > 295) await clock.sleep(4 * minutes);
  }
  box.gpus.logXid(48);
  const faults = await open();
  expect(faults.flatMap(({ signs }) => signs).length).toBeLessThan(6);
  expect(faults.filter(({ remedy }) => remedy !== "report")).toMatchObject([{ gpu: "0000:10:00.0", remedy: "reboot" }]);
  expect(await ended(await say("gpu-fault", { machine: "plain" }, { origin: "external" }))).toBe("refused");
});

test("each machine is watched by one worker, and sixty faults of one cause are one entry", async () => {
  const names = Array.from({ length: 60 }, (_, index) => `gpu-${index}`);
  const { clock, runtime, told, watch, world } = await start(names.map((name) => ({ name, gpus: 1 })));
  const followers = () => names.map((name) => world.machine(name).system.followers.size);
  const { kv } = runtime.store;
  for (let revision: number | undefined = 0, second = 0; second < 21; second += 1) {
    // Instances share only the machines of the same inventory, which a lease names.
    const { value } = await kv.get("leases", runtime.worker());
    revision = await kv.put("leases", "other", value, revision ?? 0);
    await clock.sleep(1000);
  }
  expect(new Set(followers())).toEqual(new Set([0, 1]));
  watch({ ...runtime, worker: () => "other" });
  await clock.sleep(2000);
  expect([new Set(followers()), world.machine("plain").system.followers.size]).toEqual([new Set([1]), 0]);
  for (const name of names) world.machine(name).gpus.logXid(119);
  await clock.sleep(2000);
  expect(await told()).toEqual([expect.stringMatching(/^normal: 60 GPUs of gpu-0, .* and 55 more: Xid 119/)]);
});

test("a person is told if the log of a machine that is Ready cannot be read", async () => {
  const { box, clock, ports, told } = await start();
  box.system.faults.silent = true;
  box.gpus.logXid(13);
  await clock.sleep(20 * minutes);
  expect(await told()).toEqual([expect.stringContaining("The kernel log of gpu cannot be read")]);
  box.system.faults.silent = false;
  await clock.sleep(2 * minutes);
  expect([await told(), (await ports.gpus.of("gpu")).unread]).toEqual([[], undefined]);
});

test("the advice for an unreadable log starts with the Kubernetes API while that is down", async () => {
  const { box, clock, ports, runtime, world } = await start();
  world.api.reachable = false;
  box.hang();
  await clock.sleep(25 * minutes);
  expect(await findInGpus(runtime, ports)).toMatchObject([{ kind: "gpus-unread", hands: expect.stringContaining("Kubernetes API") }]);
});

test("the metrics and the machine's page show a fault while it is open", async () => {
  const site = await start();
  const app = createApp(operatorOf(site), { tokens });
  const scrape = async () => (await app.request("/metrics", { headers: bearer("viewer") })).text();
  const metrics = async () => (await inNoTime(site, scrape())).match(/^lightsout_gpu.* [1-9]$/gm);
  site.box.gpus.fail({ gpu: 1 });
  await site.open();
  expect(await metrics()).toEqual([
    'lightsout_gpus{pool="workers",state="healthy"} 3',
    'lightsout_gpus{pool="workers",state="faulty"} 1',
    'lightsout_gpu_faults{machine="gpu",pool="workers",gpu="0000:11:00.0",cause="Xid 79",remedy="cold-cycle"} 1',
  ]);
  const { gpus } = await screenOf(site).machine("gpu");
  expect(gpus.filter(({ faults }) => faults.length > 0)).toMatchObject([{ address: "0000:11:00.0", state: "faulty" }]);
  await site.say("gpu-faults-dismissed", { machine: "gpu" });
  await site.open();
  expect(await metrics()).toEqual(['lightsout_gpus{pool="workers",state="healthy"} 4']);
});

test("`lightsout gpus` lists every GPU with its verdict, and a dismissed fault stays ended", async () => {
  const site = await start([
    { name: "gpu", gpus: 2 },
    { name: "infer", gpus: 1, pool: "inference" },
  ]);
  const { box, open } = site;
  const { run } = await inNoTime(site, createCli({ real: operatorOf(site) }));
  const cli = async (line: string) =>
    Object.values(await inNoTime(site, run(...line.split(" "))))
      .slice(1)
      .join("");
  expect(await cli("gpus --faults")).toBe("No GPU has a fault");
  box.gpus.fail({ gpu: 1 });
  await open();
  const serial = box.gpus.cards[1]?.serial;
  expect((await cli("gpus")).split("\n").map((row) => row.split(/ {2,}/).join("|"))).toEqual([
    "MACHINE|GPU|MODEL|SERIAL|STATE|FAULTS|VERDICT",
    "gpu|0000:10:00.0|NVIDIA L40S|?|healthy|0",
    `gpu|0000:11:00.0|NVIDIA L40S|${serial}|faulty|1|Xid 79 (fallen off the bus): needs a cold cycle`,
    "infer|0000:10:00.0|NVIDIA L40S|?|healthy|0",
  ]);
  expect(await cli("gpus gpu")).toMatch(/NVIDIA's table says RESTART_BM\n {2}kernel: NVRM: Xid \(PCI:0000:11:00\): 79/);
  expect(JSON.parse(await cli("gpus --faults --json")).gpus).toMatchObject([{ serial, faults: [{ remedy: "cold-cycle" }] }]);
  expect(await cli("gpus --pool inference --wide")).toMatch(/^MACHINE.*\ninfer .*GPU-\S+ +580\.95\.05 +healthy +0$/);
  expect(await cli("gpus nobody")).toContain("nobody");
  await cli("gpus dismiss gpu --reason known");
  expect(await open(2 * minutes)).toEqual([]);
  expect(await cli("gpus gpu")).toMatch(/dismissed .* ago: .* dismissed it: known/);
});
