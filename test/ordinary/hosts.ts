// Six VMs on three Proxmox hosts. The first host has a control plane and two workers, and w-01 runs a Deployment and a StatefulSet.
import { expect } from "vitest";
import type { Layout } from "#test/functions/hypervisors/mod.ts";
import { startPods } from "./pods.ts";
import { minutes, type OrdinaryRig, type Setup, serves, withRig } from "./rig.ts";

const hosts = { pve1: ["cp-01", "w-01", "w-02"], pve2: ["cp-02", "w-03"], pve3: ["cp-03"] };

function extend(rig: OrdinaryRig) {
  const { box, clock, lightsout, world } = rig;
  const pods = startPods(rig);
  rig.hypervisors.host("pve1").host.bootMs = 30_000;
  /** The milliseconds until each pod was replaced on a running machine. */
  const movedAt: Record<string, number> = {};
  const tainted = new Set<string>();
  const problems = async () => (await lightsout.status()).problems.filter(({ severity }) => severity !== "news");
  const tick = async (): Promise<void> => {
    await clock.sleep(1000);
    pods.reconcile();
    expect(pods.copies()).toBeLessThan(2);
    for (const other of world.machines()) {
      if (other.node.taintedAt !== undefined) tainted.add(other.name);
      if (other !== box && other.up()) for (const { name } of other.pods) movedAt[name] ??= rig.elapsed();
    }
  };
  const until = async (isMet: () => unknown): Promise<void> => {
    for (const deadline = clock.mono() + 20 * minutes; !(await isMet()); await tick())
      if (clock.mono() > deadline) throw new Error(`Timed out waiting for ${isMet}`);
  };
  const pass = (ms: number): Promise<void> => {
    const end = clock.mono() + ms;
    return until(() => clock.mono() >= end);
  };
  const untilAllClear = async (): Promise<void> => {
    await until(() => world.machines().every((machine) => machine.facts.hypervisor || serves(machine)));
    await pass(2 * minutes);
    expect(await problems()).toEqual([]);
  };
  return { ...rig, pve1: rig.hypervisors.host("pve1"), movedAt, tainted, problems, until, pass, untilAllClear };
}

export type HostsRig = ReturnType<typeof extend>;

export function withHosts(
  { layout, ...setup }: Setup & { layout?: Partial<Layout> },
  play: (rig: HostsRig) => Promise<void>,
): Promise<void> {
  const proxmox = { hosts, ...layout };
  return withRig({ machines: Object.values(proxmox.hosts).flat().toSorted(), bootMs: minutes, proxmox, ...setup }, async (rig) => {
    rig.begin();
    await play(extend(rig));
    expect(rig.world.violations()).toEqual([]);
  });
}
