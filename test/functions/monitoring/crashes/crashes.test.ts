import { expect, onTestFinished, test } from "vitest";
import { crashLine } from "#adapters/cli/commands/crash-text.ts";
import { DeviceError } from "#events";
import { maxCrashes, readCrashes, removeExpiredCrashes, saveFindings } from "#functions/monitoring/crashes/records.ts";
import { createConsoles } from "#functions/operator/console.ts";
import { readOutageLog } from "#functions/shared/records/outages.ts";
import { only, startControllers } from "../../controllers.ts";
import { startRig } from "../../rig.ts";

const minutes = 60_000;
const panic = "Kernel panic - not syncing: Fatal machine check";
const failure = (code: string) => new DeviceError(code, { target: "a", operation: "read", effect: "none" }, "it failed");

/** The BMC of `a` serves one console at a time. */
async function start({ blocksCut = false, bmcAheadMs = 0, gpus = 0 } = {}) {
  const rig = await startRig({ machines: [{ name: "a", recordConsole: true, gpus }, "b", "c"], patience: "5m" });
  const { clock, runtime } = rig;
  const serial = { listener: undefined, error: undefined };
  const consoleOf = () => async (listener) => {
    if (serial.error || serial.listener) throw serial.error ?? failure("LO_BMC_BUSY");
    serial.listener = listener;
    const close = async () => {
      serial.listener = undefined;
      listener.ended("closed");
    };
    return { blocksCut, close };
  };
  const bmcs = { consoleOf, about: async () => ({ clock: clock.now() + bmcAheadMs }) };
  const adapt = only(["recovery", "outages", "crashes", "consoles", "gpus", "attention"]);
  const run = async () => {
    const stop = await startControllers(rig, { bmcs, adapt });
    onTestFinished(stop);
    return stop;
  };
  const stop = await run();
  await clock.sleep(3 * minutes);
  const box = rig.world.machine("a");
  const time = (aheadMs = 0) => new Date(clock.now() + aheadMs).toISOString();
  const crashes = () => readCrashes(runtime.store, "a");
  return {
    ...{ rig, box, serial, consoleOf, time, crashes, run, stop },
    print: (text: string) => serial.listener.output(Buffer.from(text)),
    log: (line: string, agoMs = 0) => box.system.dmesg.push(`kern:     err: [${time(-agoMs)}]: ${line}`),
    async crash() {
      box.panic(10_000);
      await clock.sleep(8 * minutes);
      return (await crashes())[0];
    },
  };
}

test("a panic on the console outlasts a noisy boot, is bounded and plain, and explains only its own outage", async () => {
  const { box, crash, print, rig } = await start();
  print(`${"früher\r\n".repeat(20_000)}\x1b[31m[ 9.1] ${panic.slice(0, 9)}`);
  print(`${panic.slice(9)}\r\nCall Trace:\x07\r\n${"POST\r\n".repeat(20_000)}`);
  const first = await crash();
  expect(first).toMatchObject({ line: panic, source: "console" });
  expect(first.texts[0].lines).toEqual(expect.arrayContaining(["früher", `[ 9.1] ${panic}`, "Call Trace:"]));
  expect(Buffer.byteLength(first.texts[0].lines.join("\n"))).toBeLessThanOrEqual(20 * 1024);
  expect((await readOutageLog(rig.runtime)).outages).toMatchObject([{ evidence: { signature: panic } }]);
  expect(box.did.off).toBe(0);
  expect(JSON.stringify(await rig.runtime.attention.all())).not.toContain("machine check");
  const second = await crash();
  expect([second.outage, second.line]).toEqual([2, undefined]);
});

test("a crash without a cause says how long before the outage the kernel log ends", async () => {
  const { crash, log } = await start();
  log("eth0: link is up", 2 * minutes);
  expect(crashLine(await crash())).toMatch(/no cause found in the logs. The kernel log ends \d ?m.* before the outage/);
});

test("the previous boot's kernel log is read, also by an instance that started during the outage", async () => {
  const { box, crashes, log, rig, run, stop } = await start();
  log("[Hardware Error]: long ago", 60 * minutes);
  log("nvme nvme0: controller is down; will reset");
  box.panic(2 * minutes);
  await rig.clock.sleep(1.5 * minutes);
  await stop();
  await run();
  await rig.clock.sleep(10 * minutes);
  expect(await crashes()).toMatchObject([{ line: "nvme0: controller is down; will reset", source: "kernel-log" }]);
});

test("the followed kernel log of a GPU machine explains a hang before the machine is back", async () => {
  const { box, crashes, rig } = await start({ gpus: 1 });
  box.gpus.logXid(79);
  await rig.clock.sleep(1000);
  box.hang();
  await rig.clock.sleep(2 * minutes);
  expect(await crashes()).toMatchObject([{ line: expect.stringMatching(/^NVRM: Xid.* 79/), source: "kernel-stream" }]);
});

test("a panic in the BMC's log is dated by the BMC's own clock, and an undated one is used once", async () => {
  const bmcAheadMs = 72 * 60 * minutes;
  const { box, crash, time } = await start({ bmcAheadMs });
  box.bmc.log.push({ at: time(), severity: "critical", message: "Kernel panic - not syncing: three days ago", panicId: "1" });
  expect((await crash()).line).toBeUndefined();
  box.bmc.log.push({ at: time(bmcAheadMs), severity: "critical", message: panic, panicId: "2" });
  expect(await crash()).toMatchObject({ line: panic, source: "bmc-log" });
  box.bmc.log.push({ severity: "critical", message: panic, panicId: "3" });
  expect((await crash()).line).toBe(`${panic} (undated, so it may be older)`);
  expect((await crash()).line).toBeUndefined();
});

test("a source that fails is retried, and then named", async () => {
  const { crash, rig } = await start();
  const { of } = rig.ports.talos;
  let reads = 0;
  const previousKernelLog = async () => {
    reads += 1;
    throw failure("LO_TALOS_AUTH");
  };
  rig.ports.talos.of = (name) => ({ ...of(name), previousKernelLog });
  expect((await crash()).texts).toContainEqual({ source: "kernel-log", lines: [], error: expect.stringContaining("it failed") });
  await rig.clock.sleep(30 * minutes);
  expect(reads).toBeGreaterThan(1);
  expect(reads).toBeLessThan(9);
});

test("a console that blocks a cut is closed before the fence, and recorded again afterwards", async () => {
  const { box, crashes, print, rig, serial } = await start({ blocksCut: true });
  print(`${panic}\n`);
  box.hang();
  await rig.until("the console is closed", () => !serial.listener);
  expect(box.did.off).toBe(0);
  await rig.until("the console is open", () => serial.listener);
  expect(box.did).toMatchObject({ off: 1, on: 1 });
  expect(await crashes()).toMatchObject([{ line: panic }]);
});

test("the recorder yields to a person, and resumes when they leave", async () => {
  const { consoleOf, print, rig, serial } = await start();
  const consoles = createConsoles(rig.runtime, { ...rig.ports, consoleOf }, { note() {} });
  const seen = [];
  const { close } = await consoles.openConsole({ machine: "a" }, { output: (bytes) => seen.push(String(bytes)), ended() {} });
  await rig.clock.sleep(30 * minutes);
  print("login:");
  expect([seen, await rig.runtime.attention.all()]).toEqual([["login:"], []]);
  await close();
  await rig.until("it records", () => serial.listener, 2 * minutes);
});

test("a console that cannot be recorded is listed until it works", async () => {
  const { rig, serial } = await start();
  serial.listener.ended("the BMC has restarted");
  Object.assign(serial, { listener: undefined, error: failure("LO_BMC_REFUSED") });
  await rig.clock.sleep(20 * minutes);
  expect(await rig.runtime.attention.all()).toMatchObject([{ kind: "console-unrecorded", commands: ["lightsout console a"] }]);
  serial.error = undefined;
  await rig.clock.sleep(3 * minutes);
  expect(await rig.runtime.attention.all()).toEqual([]);
});

test("only the last outages keep their text, for 90 days", async () => {
  const { clock, runtime } = await startRig({ machines: ["a"] });
  const findings = [{ source: "console", lines: ["text"] }];
  for (let number = 1; number <= 12; number += 1)
    await saveFindings(runtime.store, { machine: "a", number, start: clock.now() - (100.5 - number) * 86_400_000 }, findings, true);
  expect(await runtime.store.kv.list("crashes")).toHaveLength(maxCrashes);
  await removeExpiredCrashes(runtime);
  expect(await readCrashes(runtime.store, "a")).toMatchObject([{ outage: 12 }, { outage: 11 }]);
  expect(await runtime.store.kv.list("crashes")).toHaveLength(2);
});
