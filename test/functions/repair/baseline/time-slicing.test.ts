import { expect, onTestFinished, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import { only, startControllers } from "../../controllers.ts";
import { startRig } from "../../rig.ts";

const functions = await loadFunctions(undefined);

/** A machine with two cards that may be repaired. Each card counts as `slices.each` GPUs. */
async function startSliced({ canCountCards = true } = {}) {
  const rig = await startRig({ machines: [{ name: "a", gpus: 2, repair: "power-cycle" }, "b"], functions });
  const { cluster, talos } = rig.ports;
  const box = rig.world.machine("a");
  const slices = { each: 4 };
  const edit = (node) => {
    const count = node?.gpus.allocatable * slices.each;
    return node?.machine === "a" ? { ...node, gpus: { allocatable: count, capacity: count } } : node;
  };
  const edited = (picture) => picture && { ...picture, nodes: picture.nodes.map(edit), changed: picture.changed.map(edit) };
  const { node, nodes, seen, watch } = cluster;
  Object.assign(cluster, {
    index: undefined,
    node: async (name) => edit(await node(name)),
    nodes: async () => (await nodes()).map(edit),
    seen: () => edited(seen()),
    watch: (tell) => watch((picture) => tell(edited(picture))),
  });
  if (!canCountCards) talos.of("a").nvidiaGpus = async () => 0;
  rig.world.api.watchMs = 20_000;
  onTestFinished(await startControllers(rig, { adapt: only(["baseline", "recovery", "diagnosis", "repair", "attention"]) }));
  const pass = (minutes: number) => rig.clock.sleep(minutes * 60_000);
  await pass(6);
  return { box, pass, slices, entries: () => rig.runtime.attention.all() };
}

test("less time-slicing is no loss, and the new count is learned", async () => {
  const { box, entries, pass, slices } = await startSliced();
  slices.each = 2;
  await pass(30);
  expect([box.did.drain, box.did.reboot, await entries()]).toEqual([0, 0, []]);
  box.sickness.begin("missing-gpus", { count: 1 });
  await pass(30);
  expect(box.did.reboot).toBeGreaterThan(0);
});

test("if the cards cannot be counted, a lower count is reported with the way to accept it, and restarts nothing", async () => {
  const { box, entries, pass, slices } = await startSliced({ canCountCards: false });
  slices.each = 1;
  await pass(30);
  expect([box.did.drain, box.did.reboot]).toEqual([0, 0]);
  expect(await entries()).toMatchObject([{ id: "sick/gpus-missing", hands: expect.stringContaining("lightsout baseline accept a") }]);
});
