// The only host hangs with the Kubernetes API, and Lightsout dies at every point of its recovery and of its guests' power-ons.
import { expect, test } from "vitest";
import { createRuns } from "#events";
import powerOn from "#functions/power/power-on.ts";
import hypervisorLost from "#functions/recovery/hypervisor-lost.ts";
import { createChildRuns } from "#functions/shared/fleet/child-runs.ts";
import { createHistory } from "#functions/shared/fleet/history.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { serves } from "#test/ordinary/rig.ts";
import { guardsOf } from "../../assemble.ts";
import { agreeing, notTheSameLookAgain } from "../../everywhere.ts";
import { createHypervisors, vmBmc } from "../../hypervisors/mod.ts";

const vms = ["cp-01", "w-01"];
const host = { name: "pve1", hypervisor: { node: "pve1" }, alive: "tcp://198.51.100.10:8006" };

function scenario({ onboot = false, faults = {}, guest = {} }) {
  const layout = { hosts: { pve1: vms }, onboot };
  const guests = vms.map((name) => ({
    name,
    trust: "ask",
    bmc: vmBmc(layout, name),
    ...(name === "cp-01" ? { role: "control-plane" } : guest),
  }));
  const portsOf = ({ hypervisors, store, world }, clock) => ({
    ...hypervisors.portsOf(world.ports, clock),
    history: { ...world.ports.history, lastHost: async () => ({ id: "pve1", name: "pve1", since: "2025-01-01T00:00:00Z" }) },
    childRuns: createChildRuns({ site: "test", store, runs: createRuns(store), functionOf: () => powerOn, now: clock.now }),
  });
  return {
    world(clock, store) {
      const world = createFakeWorld(clock, { machines: [...guests, host], etcd: true });
      const hypervisors = createHypervisors(world, clock, layout);
      for (const box of world.machines()) box.host.bootMs = 15_000;
      Object.assign(world.machine("pve1").bmc, faults);
      hypervisors.host("pve1").hang();
      return { world, hypervisors, store };
    },
    ports: portsOf,
    guards: (runtime, scene) => guardsOf(runtime, { ports: portsOf(scene, runtime.clock) }),
    others: [powerOn],
    data: { machine: "pve1" },
    meanwhile: agreeing,
  };
}

test.for([
  ["killed, without onboot", {}, "crash"],
  ["stopped, with onboot and a BMC that loses its answers", { onboot: true, faults: { losesAnswers: true } }, "stop"],
] as const)("Lightsout is %s: one approval, one cut of the host, none of a guest", async ([, site, how]) => {
  const check = ({ journal, reason, world: { world } }) => {
    const sent = (name: string) =>
      world
        .machine(name)
        .writes.map(({ verb }) => verb)
        .join();
    expect(reason).toMatch(/Verified guests: cp-01, w-01$/);
    expect(journal.filter(({ is }) => is === "asked")).toHaveLength(1);
    expect(sent("pve1")).toBe("force-off,power-on");
    for (const name of vms) expect([sent(name), serves(world.machine(name))]).toEqual([expect.stringMatching(/^(power-on)?$/), true]);
    expect(world.violations()).toEqual([]);
  };
  const at = notTheSameLookAgain(2, how === "crash" ? /after .*append/ : /append (intent|outcome)/);
  const histories = await crashEverywhere(hypervisorLost, scenario(site), check, { how, skipRepeats: true, at });
  expect(histories.length).toBeGreaterThan(40);
});

test.for([
  ["boots", ""],
  ["hangs again", "force-off,power-on"],
] as const)("Lightsout is killed around a reset at the time of the approval, after which the host %s", async ([how, expected]) => {
  const base = scenario({ onboot: true, faults: { reportsResets: true } });
  const world = (clock, store) => {
    const scene = base.world(clock, store);
    const box = scene.hypervisors.host("pve1");
    const resetWhenAsked = async () => {
      while ((await createRuns(store).open()).every(({ status }) => status !== "asking")) await clock.sleep(1000);
      box.press("off");
      box.press("on");
      if (how === "hangs again") box.hang();
    };
    void resetWhenAsked();
    return scene;
  };
  const check = ({ journal, status, world: { world } }) => {
    const box = world.machine("pve1");
    expect([status, box.writes.map(({ verb }) => verb).join(), world.violations()]).toEqual(["ok", expected, []]);
    if (how === "hangs again") expect(journal.findLast(({ is }) => is === "asked").ask).toContain("it was started");
  };
  const at = notTheSameLookAgain(1, /ledger|after .*append (waiting|decided|intent|outcome)/);
  const ports = (scene, clock) => {
    const real = base.ports(scene, clock);
    const { life, moment, mono, noteLife } = createHistory(scene.store, clock.now, clock);
    return { ...real, history: { ...real.history, life, moment, mono, noteLife } };
  };
  const guards = (runtime, scene) => guardsOf(runtime, { ports: ports(scene, runtime.clock) });
  const histories = await crashEverywhere(hypervisorLost, { ...base, world, ports, guards }, check, {
    how: "crash",
    skipRepeats: true,
    at,
  });
  expect(histories.length).toBeGreaterThan(5);
});

test("a host is not cut if one of its guests carries Lightsout", async () => {
  const [{ reason, world }] = await crashEverywhere(hypervisorLost, scenario({ guest: { carriesLightsout: true } }), () => undefined, {
    at: () => false,
  });
  expect([reason, world.world.machine("pve1").writes]).toEqual([expect.stringMatching(/its guest w-01 runs Lightsout/), []]);
});
