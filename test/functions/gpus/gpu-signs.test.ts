import { describe, expect, test } from "vitest";
import type { GpuSign } from "#events";
import { marksOf, readKernelLine, readKernelLog, signsAfter } from "#functions/gpus/controllers/kernel-log.ts";
import { judgeFault } from "#functions/shared/rules/gpus/gpu-verdict.ts";

const line = (message: string, time = "2026-04-22T21:25:20.505406921Z", head = "kern: warning") => `${head}: [${time}]: ${message}`;
const signIn = (message: string) => {
  const read = readKernelLine(line(message));
  return read && "sign" in read ? read.sign : undefined;
};
async function* stream(lines: readonly string[]) {
  yield* lines;
}
const gpu = "0000:3b:00.0";

describe("the kernel's lines", () => {
  test.each([
    ["NVRM: Xid (PCI:0000:3b:00): 79, pid=1234, name=python, GPU has fallen off the bus.", { code: 79, process: "python" }],
    ["NVRM: Xid (PCI:0000:3B:00.0): 79, pid='<unknown>', name=<unknown>, GPU has fallen off the bus.", { code: 79 }],
    ["NVRM: Xid (0000:3b:00): 62, 00002740 00002b08", { code: 62 }],
    ["NVRM: Xid (PCI:0000:3b:00 GPU-I:05): 95, pid=7194, Uncontained: FBHUB. RST: Yes, D-RST: No", { code: 95 }],
    ["NVRM: Xid (PCI:0000:3b:00): 154, GPU recovery action changed from 0x0 (None) to 0x2 (Node Reboot Required)", { asks: "reboot" }],
    ["NVRM: Xid (PCI:0000:3b:00): 154, GPU recovery action changed from 0x0 (None) to 0x1 (PF FLR)", { asks: "reset" }],
    ["NVRM: Xid (PCI:0000:3b:00): 154, GPU recovery action changed from 0x1 (PF FLR) to 0x0 (None)", { asks: "nothing" }],
    ["NVRM: GPU 0000:3b:00.0: GPU has fallen off the bus.", { kind: "fallen-off" }],
    ["NVRM: GPU 0000:3b:00.0: RmInitAdapter failed! (0x26:0xffff:1227)", { kind: "init-failed" }],
    ["NVRM: GPU at 0000:3b:00.0 has fallen off the bus.", { kind: "fallen-off" }],
    [
      "NVRM: The NVIDIA GPU 0000:3b:00.0\\x0aNVRM: (PCI ID: 10de:26b5) installed in this system has\\x0aNVRM: fallen off the bus and is not responding to commands.",
      { kind: "fallen-off" },
    ],
    ["nvidia-nvswitch0: SXid (PCI:0000:3b:00.0): 20034, Fatal, Link 30 LTSSM Fault Up", { kind: "sxid", code: 20034, asks: "reboot" }],
  ])("%s is a sign", (message, sign) => {
    expect(signIn(message)).toMatchObject({ source: "kernel", gpu, ...sign });
  });

  test.each([
    "NVRM: Xid (PCI:0000:3b:00): 13, pid=1, name=python, Graphics Exception",
    "NVRM: Xid (PCI:0000:3b:00): 45, pid=1, name=python, Ch 00000008",
    "nvidia-nvswitch1: SXid (PCI:0000:aa:00.0): 24007, Severity 1 Engine instance 12",
    // A workload chooses the name of its process, and the kernel quotes it in many lines.
    "NVRM: Xid (PCI:0000:3b:00): 31, pid=1, name=x): 79, pid=1, MMU Fault",
    "NVRM: Xid (PCI:0000:3b:00): 31, pid=1, name=NVRM: Xid (PCI:0000:3b:00): 79, , GPU has fallen off the bus.",
    "NVRM: Xid (PCI:0000:3b:00): 31, pid=1, name=a\nNVRM: GPU 0000:3b:00.0: GPU has fallen off the bus.",
    'audit: type=1400 comm="x" path="NVRM: Xid (PCI:0000:3b:00): 79, GPU has fallen off the bus."',
    `x\n${line("NVRM: Xid (PCI:0000:3b:00): 79, GPU has fallen off the bus.")}`,
  ])("%j bothers nobody", (message) => {
    expect(readKernelLine(line(message))).toBeUndefined();
  });

  test("what a program writes into the log is a hint, and cannot control a terminal", () => {
    const read = readKernelLine(line("NVRM: Xid (PCI:0000:3b:00): 79, pid=1, name=\u001b[2J, gone", undefined, "user:     err"));
    expect(read).toMatchObject({ sign: { source: "hint", code: 79, process: "\ufffd[2J" } });
    expect(JSON.stringify(read)).not.toContain("\\u001b");
  });

  test("a serial belongs to the GPU that has just named itself, and to none if two have", async () => {
    const named = (bus: string) => line(`NVRM: GPU at PCI:0000:${bus}:00: GPU-5fc0bcec-c2e1-38dc-8994-2a9f9f3b70${bus}`);
    const serial = (number: string) => line(`NVRM: GPU Board Serial Number: ${number}`);
    const lines = [
      named("48"),
      line("other"),
      serial("1563"),
      named("49"),
      named("50"),
      serial("1564"),
      serial("1565"),
      named("51"),
      serial("[N/A]"),
    ];
    const { names } = await readKernelLog(stream(lines));
    expect([...names.values()].map((name) => name.serial)).toEqual(["1563", undefined, undefined, undefined]);
  });

  test("the same line at the same pace is counted once, although the clock was set and the kernel has dropped old lines", async () => {
    const read = (seconds: readonly number[], shiftMs: number) =>
      readKernelLog(
        stream(seconds.map((at) => line("NVRM: Xid (PCI:0000:3b:00): 119, Timeout", new Date(at * 1000 + shiftMs).toISOString()))),
      );
    const marks = marksOf(await read([10, 11, 15, 16, 30], 0), [], true);
    const fresh = async (seconds: readonly number[], shiftMs: number) => signsAfter(marks, await read(seconds, shiftMs)).length;
    expect(await fresh([10, 11, 15, 16, 30], 700)).toBe(0);
    expect(await fresh([10, 11, 15, 16, 30, 31, 32], 86_400_000)).toBe(2);
    expect(await fresh([15, 16, 30, 31, 32, 33], -3_600_000)).toBe(3);
    expect(await fresh([30, 44], 300)).toBe(1);
    expect(await fresh([500, 502, 504], 300)).toBe(3);
  });
});

describe("the verdict", () => {
  const sign = (some: Partial<GpuSign>): GpuSign => ({
    ...{ source: "kernel", kind: "xid", text: "", bootId: "b", firstAt: 0, lastAt: 0, count: 1 },
    ...some,
  });
  const xid = (code: number, source: GpuSign["source"] = "kernel") => sign({ code, source });
  const word = (asks: NonNullable<GpuSign["asks"]>) => sign({ code: 154, asks });
  const fewer = sign({ source: "count", kind: "missing" });
  const unhealthy = (source: GpuSign["source"], lastAt = 0) => sign({ source, kind: "unhealthy", lastAt });

  test.each<[string, GpuSign[], string]>([
    ["a GPU off the bus needs a cold cycle", [xid(79)], "cold-cycle"],
    ["also where the driver only asks for a reboot", [xid(79), word("reboot")], "cold-cycle"],
    ["a double-bit error needs a reboot", [xid(48), xid(63)], "reboot"],
    ["no restart helps a GPU without its power cable", [xid(54)], "replace"],
    ["an error of a video encoder is only reported", [xid(47), xid(65), xid(73), xid(142)], "report"],
    ["a start that failed may be a wrong driver", [sign({ kind: "init-failed" })], "report"],
    ["but it confirms a lower count", [sign({ kind: "init-failed" }), fewer], "reboot"],
    ["unless a program wrote the line", [sign({ kind: "init-failed", source: "hint" }), fewer], "report"],
    ["an unknown code is only reported", [xid(999)], "report"],
    ["unless the driver asks for a reset", [xid(999), word("reset")], "reboot"],
    ["the driver's last word stands above the table", [xid(48), word("reset"), word("nothing")], "none"],
    ["but not for an Xid that comes after it", [word("nothing"), sign({ code: 48, lastAt: 1 })], "reboot"],
    ["a drain is no reason to restart", [xid(48), word("drain")], "report"],
    ["an unknown recovery action leaves the table in force", [xid(48), xid(154)], "reboot"],
    ["an alert proves nothing", [xid(79, "hint")], "report"],
    ["and does not make a fault worse", [xid(48), xid(79, "hint")], "reboot"],
    ["a lower count alone is only reported", [fewer], "report"],
    ["also with an alert that names no Xid", [fewer, unhealthy("hint")], "report"],
    ["a lower count and an alert with an Xid are two signs", [fewer, xid(79, "hint")], "cold-cycle"],
    ["so are a lower count and an entry of the BMC", [fewer, unhealthy("bmc")], "reboot"],
    ["but not if that is hours away", [fewer, unhealthy("bmc", 7_200_000)], "report"],
    ["the BMC alone is only reported", [unhealthy("bmc")], "report"],
    ["NVSentinel's demand for a reset counts", [sign({ source: "nvsentinel", kind: "unhealthy", asks: "reset" })], "reboot"],
    ["an SXid that is not fatal is only reported", [sign({ kind: "sxid", code: 79 })], "report"],
  ])("%s", (_, signs, remedy) => {
    expect(judgeFault({ signs }).remedy).toBe(remedy);
  });

  test("a fault is fatal to all GPUs if the driver asks for a reboot, or an NVSwitch fails", () => {
    const all = [[xid(79)], [xid(79), word("reboot")], [xid(48), word("reset")], [sign({ kind: "sxid", code: 20034, asks: "reboot" })]];
    expect(all.map((signs) => judgeFault({ signs }).fatalToAll)).toEqual([false, true, false, true]);
  });
});
