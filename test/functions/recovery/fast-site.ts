import { expect } from "vitest";
import type { Machine } from "#adapters/inventory/port.ts";
import { explainMachine } from "#functions/operator/why.ts";
import drill from "#functions/power/drill.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import type { BmcFaults } from "#functions/testing/faults.ts";
import { rack, startRig } from "../rig.ts";

export const name = "gpu-02";

type Options = Partial<Parameters<typeof startRig>[0]> & {
  readonly post?: number;
  readonly signal?: BmcFaults["bootSignal"] | null;
  readonly facts?: Partial<Machine>;
  readonly isDrilled?: boolean;
};

/** A site whose machine has passed a drill, and runs a StatefulSet's pod. As in reality, a probe of a silent machine takes 3 s. */
export async function fastSite({ facts, isDrilled = true, post = 150, signal = { kind: "counter" }, ...options }: Options = {}) {
  const rig = await startRig({
    machines: rack.slice(0, 3).map((one) => ({ name: one, bootTime: "15m", ...facts })),
    watch: ["recovery", "late-leases", "boot-signals", "proofs", "storms", "attention"],
    functions: [nodeLost, drill],
    written: {},
    ...options,
  });
  const { clock, ports, runtime, world } = rig;
  const { signsOfLife } = ports.os;
  // Slow devices have that delay already.
  if (!options.devices)
    ports.os.signsOfLife = async (machine) => {
      const signs = await signsOfLife(machine);
      if (!signs.some(({ answered }) => answered)) await clock.sleep(3000);
      return signs;
    };
  const box = world.machine(name);
  // Half of a fake boot is its POST.
  box.host.bootMs = 2000 * post;
  box.bmc.bootSignal = signal ?? undefined;
  const pass = (seconds: number) => clock.sleep(seconds * 1000);
  const runDrill = async (data: object = {}): Promise<string> => {
    const run = await rig.say("drill-requested", { machine: name, forceOff: false, ...data });
    await rig.answer(run, true);
    return run;
  };
  if (isDrilled) expect(await rig.ended(await runDrill())).toBe("ok");
  box.pods = [{ name: "db-0", owner: "StatefulSet/db" }];
  box.volumes = ["pvc-db-0"];
  // A failure right after a renewal takes longest to notice.
  await clock.sleep(60_000 - (clock.mono() % 10_000));
  const secondsUntil = async (what: string, met: () => unknown): Promise<number> => {
    const from = clock.mono();
    await rig.until(what, met);
    return (clock.mono() - from) / 1000;
  };
  const cuts = (): number => box.writes.filter(({ verb }) => verb === "force-off").length;
  const sources = { ports, runtime, runs: rig.worker.runs, guardsOver: () => [], drills: false, arms: undefined };
  return {
    rig,
    box,
    pass,
    cuts,
    runDrill,
    secondsUntil,
    untilCut: () => secondsUntil("it is cut", () => cuts() > 0),
    untilFreed: () => secondsUntil("its pod is deleted", async () => (await ports.cluster.pods(name)).length === 0),
    recovery: async () => (await rig.runsOf(name)).findLast((run) => run.function === "node-lost")?.run ?? "",
    failover: async () => (await explainMachine(name, { ...sources, frozen: async () => undefined })).failover,
  };
}

export type FastSite = Awaited<ReturnType<typeof fastSite>>;
