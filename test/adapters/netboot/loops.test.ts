import fc from "fast-check";
import { expect, it } from "vitest";
import type { Arms } from "#adapters/netboot/port.ts";
import { createMachine, type Fault } from "./booting.ts";
import { createRig } from "./rig.ts";

const bootUrl = "http://boot.example:7481";
const query = "mac=3c:ec:ef:12:34:56&serial=SN-GPU-02";
const own = "of r1";

async function rig(disk?: string) {
  const boot = await createRig({ bootUrl });
  const machine = createMachine({ url: boot.url, bootUrl, query, ...(disk !== undefined && { disk }) });
  return { ...boot, machine, start: starting(machine, boot.arms, () => "r1") };
}

/** Starts a machine, with a run that gives it its configuration where it waits for one: only after it has ended the arm. */
const starting =
  (machine: ReturnType<typeof createMachine>, arms: Arms, run: () => string) =>
  async (fault?: Fault): Promise<string> => {
    const came = await machine.start(fault);
    if (came !== "waits" || !(await arms.consume("gpu-02", run(), "its configuration is being applied"))) return came;
    machine.install(`of ${run()}`);
    return "installed";
  };

it("a machine that always starts from the network is installed once", async () => {
  const { arm, machine, start } = await rig();
  await arm();
  const starts: string[] = [];
  for (let count = 0; count < 200; count += 1) starts.push(await start());
  expect([starts[0], new Set(starts.slice(1))]).toEqual(["installed", new Set(["disk"])]);
  expect(machine.disk()).toBe(own);
});

it("a machine with an old system is wiped once, installed once, and then always starts from its disk", async () => {
  const { arm, arms, start } = await rig("# the old one");
  await arm("gpu-02", "r1", { wipe: true });
  const starts: string[] = [];
  for (let count = 0; count < 50; count += 1) {
    starts.push(await start());
    // The record of the sent initramfs follows its last byte.
    await expect.poll(async () => (await arms.of("gpu-02"))?.wiping).toBe(false);
  }
  expect([starts.slice(0, 2), new Set(starts.slice(2))]).toEqual([["wiped", "installed"], new Set(["disk"])]);
});

it("a machine that is not wiped keeps its old configuration and does not ask for a new one", async () => {
  const { arm, arms, machine } = await rig("# the old one");
  await arm();
  for (let start = 0; start < 5; start += 1) expect(await machine.start()).toBe("old-config");
  expect((await arms.of("gpu-02"))?.state).toBe("armed");
});

it("a machine that was never armed always starts from its disk", async () => {
  const { machine } = await rig("# its own");
  for (let start = 0; start < 50; start += 1) expect(await machine.start()).toBe("disk");
  expect(machine.disk()).toBe("# its own");
});

it("whatever fails, and however often a machine is armed, each run installs it at most once, and nothing installs it afterwards", async () => {
  const fault = fc.constantFrom<Fault>("none", "script-lost", "kernel-lost", "initramfs-lost", "config-lost", "power-lost");
  const happening = fc.oneof(
    { weight: 4, arbitrary: fault },
    { weight: 2, arbitrary: fc.constant("arm") },
    { weight: 1, arbitrary: fc.constantFrom("disarm", "consume") },
    { weight: 1, arbitrary: fc.constant("next-run") },
  );
  const { arm, arms, url } = await createRig({ bootUrl });
  let count = 0;
  const nextRun = () => {
    count += 1;
    return `run-${count}`;
  };
  await fc.assert(
    fc.asyncProperty(fc.array(happening, { maxLength: 25 }), async (happenings) => {
      const machine = createMachine({ url, bootUrl, query });
      const installs = new Map<string, number>();
      let run = nextRun();
      const start = starting(machine, arms, () => run);
      for (const one of happenings) {
        if (one === "arm") await arm("gpu-02", run).catch(() => undefined);
        else if (one === "disarm") await arms.disarm("gpu-02", { run, why: "asked" });
        else if (one === "consume") await arms.consume("gpu-02", run, "joined");
        else if (one === "next-run") {
          await arms.disarm("gpu-02", { run, why: "ended" });
          run = nextRun();
        } else if ((await start(one)) === "installed") {
          installs.set(run, (installs.get(run) ?? 0) + 1);
          expect(machine.disk()).toBe(`of ${run}`);
        }
      }
      expect([...installs.values()].every((times) => times === 1)).toBe(true);
      await arms.disarm("gpu-02", { why: "the history ended" });
    }),
    { numRuns: 30 },
  );
});
