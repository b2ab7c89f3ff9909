import { onTestFinished } from "vitest";
import { createMemoryStore } from "#events";
import { createIncarnation } from "#events/testing/incarnation.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import powerOn from "#functions/power/power-on.ts";
import type { Ports } from "#functions/shared/define/define.ts";
import { fedBy, type UpsPolicy } from "#functions/shared/rules/ups/battery.ts";
import { createFakeTime, createFakeUps, createFakeWorld, type FakeMachineOptions } from "#functions/testing/mod.ts";
import batteryBack from "#functions/ups/battery-back.ts";
import batteryOff from "#functions/ups/battery-off.ts";
import { assemble } from "../assemble.ts";
import { only, startControllers } from "../controllers.ts";

export const policy: UpsPolicy = {
  off: [
    { pools: ["workers"], after: "2m", charge: 0.6 },
    { pools: ["control"], runtime: "10m" },
  ],
  back: { after: "2m", charge: 0.5 },
};

/** A control plane, a storage node and two workers at trust `ask`, on one UPS. With `domains`, the worker `gpu` also has a second one. */
export async function startCloset(gpu: Partial<FakeMachineOptions> = {}, cluster?: Ports["cluster"], status = "OL") {
  const time = createFakeTime({ turns: 0 });
  const clock = time.clock();
  const store = createMemoryStore({ clock });
  const sent: { readonly what: string; readonly at: number }[] = [];
  const machines = [
    { name: "cp", role: "control-plane", pool: "control" },
    { name: "gpu", ...gpu },
    { name: "web" },
    { name: "osd" },
  ] as const;
  const world = createFakeWorld(clock, {
    machines: machines.map((machine) => ({ trust: "ask", ...machine })),
    etcd: true,
    onReached: ({ machine, verb }) => void sent.push({ what: `${verb} ${machine}`, at: clock.mono() }),
  });
  Object.assign(world.ports.cluster, cluster);
  world.storage.holders.set("osd", "it runs Ceph OSD 0");
  world.api.watchMs = 5000;
  const [ups, second] = [createFakeUps(), createFakeUps()];
  ups.set(status);
  const supplies = Object.entries({ eaton: ups, ...(gpu.domains && { second }) }).map(([name, device]) => ({
    ...{ name, device, ...policy },
    feeds: fedBy(name, world.ports.inventory.machines()),
  }));
  const spawn = async () => {
    const life = createIncarnation({ store, clock: time.clock(), ports: { ...world.ports, supplies }, onPoint: () => undefined });
    const functions = [batteryOff, batteryBack, powerOn, powerOff, powerCycle];
    const site = assemble({ store: life.store, clock: life.clock, world: { ports: life.ports as unknown as Ports }, functions });
    const { worker } = site;
    onTestFinished(life.kill);
    await worker.start();
    const adapt = only(["recovery", "power", "ups", "ups-storage"]);
    await startControllers(site, { adapt, intervalsMs: { nodes: 10_000 } });
    return { worker, kill: life.kill };
  };
  const { kill, worker } = await spawn();
  onTestFinished(() => clock.kill());
  await clock.sleep(30_000);
  return {
    ...{ world, ups, second, supplies, spawn, kill, store, sent, runtime: worker.runtime },
    pass: (minutes: number) => clock.sleep(minutes * 60_000),
    /** Changes what the UPS reports, and lets time pass. */
    async report(status: string, minutes: number, numbers?: Parameters<typeof ups.set>[1]) {
      ups.set(status, numbers);
      await clock.sleep(minutes * 60_000);
    },
    say: (type: string, data: unknown) => worker.accept({ type, data, origin: "operator", source: "test", actor: "alice" }),
    on: () =>
      world
        .machines()
        .flatMap((machine) => (machine.power() === "on" ? machine.name : []))
        .join(" "),
    acts: () => sent.map(({ what }) => what),
    urgent: async () =>
      (await worker.runtime.attention.all())
        .flatMap(({ severity, what, why }) => (severity === "urgent" ? `${what}. ${why}` : []))
        .join("\n"),
  };
}
