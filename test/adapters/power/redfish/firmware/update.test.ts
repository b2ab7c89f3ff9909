import { readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { describe, expect, test, vi } from "vitest";
import { checkImage } from "#adapters/power/firmware/image.ts";
import { GateClosedError } from "#events";
import { steadyClock } from "#events/testing/mod.ts";
import { verdict } from "../rig.ts";
import { firmwareRig, image, permit } from "./rig.ts";

const vendors = ["dell", "hpe", "supermicro", "lenovo", "openbmc"] as const;
const isUpdate = ({ method, path }: { method: string; path: string }): boolean => method === "POST" && /update/i.test(path);
const corrupt = (file: string): void => writeFileSync(file, readFileSync(file).fill(1, 200_000));

describe.each(vendors)("%s", (vendor) => {
  test("a BIOS image is sent in one request, and runs after a restart", async () => {
    const { firmware, host, lab, pass, power, restart, writes } = await firmwareRig(vendor);
    const bios = await image("bios", { name: 'BIOS "9.9" ü.EXE' });
    const plan = await firmware.planUpdate(bios);
    expect(plan).toMatchObject({ method: vendor === "hpe" ? "pull" : "push", bytes: 300_000, activation: "host-restart" });
    if (plan.needsHostOff) {
      await expect(firmware.update(permit("flash"), bios)).rejects.toThrow("only while the machine is off");
      host.press("force-off", "test");
      await pass(5);
    }
    expect(writes()).toEqual([]);

    const progress = vi.fn();
    const { task } = await firmware.update(permit("flash"), bios, progress);
    const state = async () => (await firmware.findTask({ kind: "update", before: [], task }))?.state;
    expect(progress).toHaveBeenLastCalledWith({ sentBytes: 300_000, totalBytes: 300_000 });
    await expect.poll(() => lab.uploads).toMatchObject([{ name: "BIOS__9.9___.EXE", bytes: 300_000 }]);
    expect(await state()).toBe("running");
    expect((await power.activity()).firmwareUpdate).toBe(true);
    await pass(40);
    expect(await state()).toBe(vendor === "dell" ? "staged" : "done");
    expect((await firmware.running()).bios).not.toBe("9.9");
    await restart();
    expect(await firmware.running()).toMatchObject({ model: "Box1", bios: "9.9" });
    expect([await state(), lab.interrupted, writes().length]).toEqual(["done", [], 1]);
  });

  test("every reading shows a new BMC version once the BMC is back", async () => {
    const { firmware, host, lab, pass, power } = await firmwareRig(vendor);
    const bmc = await image("bmc");
    const { activation } = await firmware.planUpdate(bmc);
    await firmware.update(permit("flash"), bmc);
    await expect.poll(() => lab.uploads).toHaveLength(1);
    await pass(40);
    if (activation === "bmc-restart") await power.resetController(permit("reset-controller"));
    expect(await verdict(firmware.running())).toBe("LO_BMC_UNREACHABLE, none");
    await pass(60);
    expect([(await firmware.running()).bmc, (await power.identity()).firmware]).toEqual(["9.9", "9.9"]);
    expect((await power.bootSignals?.({ withLog: false }))?.firmware).toContain("9.9");
    expect(host.count).toEqual({ off: 0, on: 0, reset: 0 });
  });

  test("after a lost answer the task is found, and a second update is refused", async () => {
    const { bmc, firmware, lab, writes } = await firmwareRig(vendor);
    const [before, file] = [await firmware.tasks(), await image("bmc")];
    bmc.intercept = (request) => (isUpdate(request) ? "then-drop" : undefined);
    expect(await verdict(firmware.update(permit("flash"), file))).toBe("LO_BMC_UNREACHABLE, unknown");
    expect(await firmware.findTask({ kind: "update", before })).toMatchObject({ state: "running" });
    expect(await verdict(firmware.update(permit("flash"), file))).toBe("LO_BMC_BUSY, none");
    await expect.poll(() => lab.uploads).toHaveLength(1);
    expect(writes()).toHaveLength(1);
  });
});

describe.each(["dell", "hpe"] as const)("%s", (vendor) => {
  test("nothing is sent with another verb's permit, through a closed gate, or to another machine", async () => {
    const { firmware, host, writes } = await firmwareRig(vendor);
    const bios = await image("bios");
    const gate = () => Promise.reject(new GateClosedError("m", "flash", "frozen"));
    await expect(firmware.update(permit("reset"), bios)).rejects.toMatchObject({ code: "LO_PERMIT" });
    expect(await verdict(firmware.update(permit("flash", { gate }), bios))).toBe("LO_GATE_CLOSED, none");
    host.faults.reports = { uuid: "7d3f1a52-6b0e-4c19-9a47-52e8c1d0b6a4" };
    expect(await verdict(firmware.update(permit("flash"), bios))).toBe("LO_BMC_IDENTITY, none");
    expect(writes()).toEqual([]);
  });

  test("a file that changes after its check never arrives whole", async () => {
    const { firmware, lab } = await firmwareRig(vendor);
    const bios = await image("bios");
    await expect(firmware.update(permit("flash", { gate: async () => corrupt(bios.file) }), bios)).rejects.toThrow("has the sha256");
    expect(lab.uploads).toEqual([]);
  });

  test.each([
    [307, "LO_BMC_REFUSED, none"],
    [401, "LO_BMC_AUTH, none"],
    [403, "LO_BMC_REFUSED, none"],
    [500, "LO_BMC_REFUSED, unknown"],
    [503, "LO_BMC_BUSY, unknown"],
  ])("an update that gets %i is not sent again", async (status, expected) => {
    const { bmc, firmware, writes } = await firmwareRig(vendor);
    bmc.intercept = (request) => (isUpdate(request) ? { status, headers: { "Retry-After": "1", Location: request.path } } : undefined);
    expect(await verdict(firmware.update(permit("flash"), await image("bios")))).toBe(expected);
    expect(writes()).toHaveLength(1);
  });

  test("an earlier update is not taken for one whose request was lost", async () => {
    const { bmc, firmware, lab, pass, restart } = await firmwareRig(vendor);
    await firmware.update(permit("flash"), await image("bios"));
    await expect.poll(() => lab.uploads).toHaveLength(1);
    await pass(40);
    await restart();
    const before = await firmware.tasks();
    expect(before).toMatchObject([{ state: "done" }]);
    bmc.intercept = (request) => (isUpdate(request) ? "drop" : undefined);
    expect(await verdict(firmware.update(permit("flash"), await image("bmc")))).toBe("LO_BMC_UNREACHABLE, unknown");
    expect(await firmware.findTask({ kind: "update", before })).toBeUndefined();
  });
});

test("a wrong image is refused by the plan and by the update", async () => {
  const { bmc, firmware, writes } = await firmwareRig();
  const bios = await image("bios");
  bmc.intercept = ({ path }) => (path.endsWith("/UpdateService") ? { status: 200, body: { MaxImageSizeBytes: 1000 } } : undefined);
  for (const [wrong, message] of [
    [{ ...bios, sha256: "0".repeat(64) }, `has the sha256 ${bios.sha256}`],
    [{ ...bios, model: "Box10" }, 'is for the model "Box10", but m is a "Box1"'],
    [{ ...bios, file: `${bios.file}.missing` }, "does not exist"],
    [{ ...bios, file: `${bios.file}/inside` }, "cannot be read"],
    [{ ...bios, file: dirname(bios.file) }, "is not a regular file"],
    [await image("bios", { bytes: 0 }), "is empty"],
    [bios, "accepts at most 1000"],
  ] as const) {
    const error = { code: "LO_FIRMWARE_IMAGE", message: expect.stringContaining(message) };
    await expect(firmware.planUpdate(wrong)).rejects.toMatchObject(error);
    await expect(firmware.update(permit("flash"), wrong)).rejects.toMatchObject(error);
  }
  expect(writes()).toEqual([]);
});

test.each([
  ["ami", undefined, "does not know the update method for the BMC of a Box1"],
  ["hpe", undefined, "from the boot server, and none is configured"],
  ["dell", { ServiceEnabled: false }, "update service is disabled"],
  ["dell", {}, "does not offer multipart uploads or SimpleUpdate"],
] as const)("the plan refuses %s with %j: %s", async (vendor, body, why) => {
  const { bmc, firmware } = await firmwareRig(vendor, { downloads: undefined });
  bmc.intercept = ({ path }) => (body && path.endsWith("/UpdateService") ? { status: 200, body } : undefined);
  await expect(firmware.planUpdate(await image("bios"))).rejects.toMatchObject({
    code: "LO_UNSUPPORTED",
    message: expect.stringContaining(why),
  });
});

test.each([
  ["Enabled", true],
  ["Absent", undefined],
])("an iLO whose TPM is %s gets TPMOverrideFlag: %s", async (State, flag) => {
  const { bmc, firmware, power, writes } = await firmwareRig("hpe");
  await power.state();
  const body = { Model: "Box1", TrustedModules: [{ Status: { State } }] };
  bmc.intercept = ({ path }) => (path.endsWith("/Systems/1/") ? { status: 200, body } : undefined);
  await firmware.update(permit("flash"), await image("bios"));
  expect(writes()[0]?.body).toEqual({ ImageURI: expect.stringMatching(/image\.bin$/), TransferProtocol: "HTTP", TPMOverrideFlag: flag });
});

test("a Supermicro BMC is told to keep its configuration", async () => {
  const { firmware, lab } = await firmwareRig("supermicro");
  await firmware.update(permit("flash"), await image("bmc"));
  expect(lab.uploads[0]?.parameters.Oem).toEqual({ Supermicro: { BMC: { PreserveCfg: true, PreserveSdr: true, PreserveSsl: true } } });
});

test("the BMC can be read during an upload, which ends with its permit", async () => {
  const { bmc, firmware, lab, power } = await firmwareRig();
  const over = new AbortController();
  bmc.intercept = (request) => (isUpdate(request) ? "then-hang" : undefined);
  const updating = verdict(firmware.update(permit("flash", { signal: over.signal }), await image("bios")));
  await expect.poll(() => lab.uploads, { timeout: 60_000 }).toHaveLength(1);
  expect((await power.state()).state).toBe("on");
  over.abort();
  expect(await updating).toBe("LO_BMC_TIMEOUT, unknown");
});

test("an upload that is broken off leaves no task", async () => {
  const { firmware, lab } = await firmwareRig();
  const over = new AbortController();
  const updating = firmware.update(permit("flash", { signal: over.signal }), await image("bios"), () => over.abort());
  expect(await verdict(updating)).toBe("LO_BMC_TIMEOUT, unknown");
  expect([await firmware.tasks(), lab.uploads]).toEqual([[], []]);
});

test("if the BMC never downloads the image, the error names the server and the offer ends", async () => {
  const { bmc, downloads, firmware, writes } = await firmwareRig("hpe");
  bmc.intercept = (request) => (isUpdate(request) ? { status: 200 } : undefined);
  await expect(firmware.update(permit("flash"), await image("bios"))).rejects.toMatchObject({
    message: "m: flash: the BMC downloaded 0 of 300000 bytes",
    hint: `Check that the BMC can reach ${downloads.url()}`,
  });
  expect((await fetch(Object(writes()[0]?.body).ImageURI)).status).toBe(404);
});

test("an image is served only with its secret, and for two hours", async () => {
  const { downloads, pass } = await firmwareRig();
  const bios = await image("bios");
  const { url } = await downloads.offer("m", await checkImage(bios));
  expect((await fetch(url, { method: "HEAD" })).headers.get("content-length")).toBe("300000");
  expect(readFileSync(bios.file).equals(await (await fetch(url)).bytes())).toBe(true);
  expect((await fetch(url.replace(/[0-9a-f]{32}/, "0".repeat(32)))).status).toBe(404);
  await pass(7200);
  expect((await fetch(url)).status).toBe(404);
});

test.each(["dell", "hpe"] as const)("sending 24 MiB to %s holds less than 4 MiB", async (vendor) => {
  setFlagsFromString("--expose-gc");
  const collect: () => void = runInNewContext("gc");
  const held = (): number => {
    collect();
    // Buffers are released in the background, which the next collection waits for.
    collect();
    return process.memoryUsage().arrayBuffers;
  };
  const { firmware } = await firmwareRig(vendor, { clock: steadyClock(50) });
  const large = await image("bios", { bytes: 24 * 2 ** 20 });
  const before = held();
  const byQuarter = new Map<number, number>();
  await firmware.update(permit("flash"), large, ({ sentBytes, totalBytes }) => {
    const quarter = Math.floor((4 * sentBytes) / totalBytes);
    if (!byQuarter.has(quarter)) byQuarter.set(quarter, held() - before);
  });
  expect(byQuarter.size).toBeGreaterThan(1);
  expect(Math.max(...byQuarter.values())).toBeLessThan(4 * 2 ** 20);
});
