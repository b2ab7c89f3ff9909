import { loadFunctions } from "#config/wire/functions.ts";
import { DeviceError } from "#events";
import { endOf } from "../../clusters.ts";
import { only } from "../../controllers.ts";
import { startRig } from "../../rig.ts";

const functions = await loadFunctions(undefined);
export const gibibyte = 2 ** 30;
export const silent = () => Promise.reject(new DeviceError("LO_STORAGE", { target: "a", operation: "read", effect: "none" }, "no answer"));

/** Machines with an item of every kind. `box` is the first, named `a`. */
export async function startSite(machines = ["a", "b"], before = async (_rig) => undefined) {
  const rig = await startRig({ machines, functions });
  const { world } = rig;
  world.api.watchMs = 20_000;
  for (const box of world.machines()) {
    Object.assign(box.host, {
      memory: 128 * gibibyte,
      cores: 64,
      resources: { "rdma/hca": 1000 },
      links: [
        { id: "1", name: "eno1", amount: 25_000 },
        { id: "2", name: "eno2", amount: 0 },
      ],
      rdmaPorts: [{ id: "1", name: "mlx5_0/1", amount: 200_000 }],
    });
    box.system.disks.push({ device: "/dev/sdb", serial: "DATA", size: 4e12, found: [] });
  }
  const box = world.machine("a");
  const storage = { ceph: true, longhorn: true };
  world.ports.storage.devices = async (kind, node = "a") =>
    node === "a" ? [{ node, id: "3", name: kind === "ceph" ? "osd.3" : "/data", isReady: storage[kind] && !box.node.unschedulable }] : [];
  await before(rig);
  await rig.restart({ adapt: only(["incidents", "baseline", "recovery", "diagnosis", "attention"]) });
  await rig.pass(1);
  return {
    ...rig,
    box,
    storage,
    order: async (type: string, data = {}) => endOf(rig, await rig.say(type, { machine: "a", ...data })),
  };
}

const host = (change) => (site) => Object.assign(site.box.host, change);
export const loseRdma = host({ resources: { "rdma/hca": 0 } });
export const linkAt = (amount) => host({ links: [{ id: "1", name: "eno1", amount }] });

/** What is reported, how to cause it, and whether it shows while the Node is cordoned. */
export const losses = [
  ["rdma/hca: 0 instead of 1000", loseRdma, true],
  ["memory: 112 GiB instead of 128 GiB", host({ memory: 112 * gibibyte }), true],
  ["cores: 32 instead of 64", host({ cores: 32 }), true],
  ["disk DATA is missing", ({ box }) => box.system.disks.pop(), true],
  ["link eno1 is down", linkAt(0), true],
  ["link eno1: 100 Mbit/s instead of 25 Gbit/s", linkAt(100), true],
  ["RDMA port mlx5_0/1 is missing", host({ rdmaPorts: [] }), true],
  ["Longhorn disk /data is not ready", ({ storage }) => Object.assign(storage, { longhorn: false }), false],
  ["Ceph osd.3 is not ready", ({ storage }) => Object.assign(storage, { ceph: false }), false],
] as const;
