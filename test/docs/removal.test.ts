import { expect, test } from "vitest";
import { noGpuPods } from "#adapters/cluster/port.ts";
import { surplusTaint } from "#adapters/scheduling/port.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { settings } from "#test/functions/gpus/rig.ts";
import { inNoTime, operatorOf } from "#test/functions/scaling/operator.ts";
import { startSite } from "#test/functions/scaling/site.ts";
import { shellBlocks } from "./pages.ts";

test.each(["delete", "keep"])("the steps to remove Lightsout leave no machine off, cordoned or marked (node: %s)", async (node) => {
  const names = ["busy", "surplus", "asleep", "held", "off", "faulty"];
  const gpuFaults = { ...settings, lemon: "1/30d" };
  const site = await startSite({ machines: names.map((name) => ({ name, gpus: 4, gpuFaults })), scale: { consolidate: true, node } });
  const { ports, world } = site;
  const marks = (name: string): string[] => {
    const machine = world.machine(name);
    if (machine.power() !== "on" || !machine.node.exists) return ["off"];
    const labels = Object.keys(machine.node.labels).filter((key) => key.startsWith("lightsout.dev/"));
    return [...(machine.node.unschedulable ? ["cordoned"] : []), ...Object.keys(machine.node.taints), ...labels];
  };
  world.api.lacksGpuPolicy = true;
  world.workloads.set("a", { replicas: 1, gpus: 1 });
  world.machine("busy").node.unschedulable = true;
  world.workloads.set("b", { replicas: 1, gpus: 1 });
  world.machine("busy").node.unschedulable = false;
  await site.say("wake-requested", { machine: "faulty", for: "8h" });
  await ports.gpus.inspect("faulty");
  await site.ended(await site.say("power-off-requested", { machine: "off" }));
  world.machine("faulty").gpus.fail();
  await ports.gpus.inspect("faulty");
  await site.pass(20);
  await site.say("hold-requested", { scope: "machine", name: "held", reason: "fans" });
  await site.say("freeze-requested", { reason: "leaving" });
  expect(names.map(marks)).toEqual([[], [surplusTaint], ["off"], ["off"], ["off"], [noGpuPods, noGpuPods]]);

  ports.policy.scale.clear();
  await site.restart();
  const cli = await inNoTime(site, createRig({ real: operatorOf(site), hooks: { clock: site.clock } }));
  const [commands] = shellBlocks("docs/getting-started/install.md", "Remove Lightsout");
  const lines = ["held", "off", "faulty"].flatMap((name) => commands.trim().replaceAll("<machine>", name).split("\n"));
  for (const line of new Set(lines)) {
    // The test waits in place of --wait, because fake time stands still during a command.
    const { err, exit, out } = await inNoTime(site, cli.run(...line.replace(" --wait", "").split(" ").slice(1)));
    expect(exit, `${line}\n${out}\n${err}`).toBe(0);
    await site.until("all runs have ended", async () => (await site.worker.runs.open()).length === 0);
  }
  await site.pass(5);
  expect(names.flatMap(marks)).toEqual([]);
  expect([await site.worker.runs.open(), world.violations()]).toEqual([[], []]);
});
