import { expect, test } from "vitest";
import { createRig } from "./rig.ts";

test("links are the physical ports, with their speed if it is known", async () => {
  const { machine, os } = await createRig({ roles: ["os:reader"] });
  Object.assign(os.devices.links, {
    fast: { busPath: "0000:3b:00.0", permanentAddr: "02:00:00:00:00:01", slaveKind: "bond", speedMbit: 25_000 },
    down: { linkState: false, speedMbit: 4_294_967_295 },
    virtio: { speedMbit: 4_294_967_295 },
    bond0: { kind: "bond", speedMbit: 50_000 },
    lxc1: { kind: "veth" },
    idrac: { driver: "cdc_ether" },
    vf: { driver: "mlx5_core", product: "ConnectX Family mlx5Gen Virtual Function" },
  });
  expect((await machine.links()).filter(({ name }) => !name.startsWith("eno"))).toEqual([
    { id: "0000:3b:00.0 02:00:00:00:00:01", name: "fast", amount: 25_000 },
    { id: " down", name: "down", amount: 0 },
    { id: " virtio", name: "virtio" },
  ]);
});

test("local disks exclude attached volumes", async () => {
  const { machine, os } = await createRig({ roles: ["os:reader"] });
  const before = (await machine.localDisks()).map(({ name }) => name);
  const multipath = { transport: "nvme", bus_path: "/virtual/nvme-subsystem" };
  Object.assign(os.devices.disks, {
    sdt: { transport: "sas", wwid: "naa.5000" },
    sdu: { transport: "iscsi" },
    sdv: { transport: "fc" },
    sdw: { transport: "usb" },
    sdx: { transport: "virtio" },
    rbd0: {},
    drbd1000: {},
    nvme5n1: { transport: "nvme", bus_path: "/virtual/nvme-fabrics/ctl" },
    nvme6n1: multipath,
    nvme7n1: { ...multipath, serial: "LOCAL" },
  });
  Object.assign(os.devices.sysfs, {
    "/sys/block/nvme6n1/device/nvme6": { link: "../../nvme-fabrics/ctl/nvme6" },
    "/sys/block/nvme7n1/device/nvme7": { link: "../../../pci0000:00/0000:00:02.0/nvme/nvme7" },
  });
  expect((await machine.localDisks()).map(({ name }) => name)).toEqual(["naa.5000", "LOCAL", ...before]);
});

function card(name: string, address: string, state: string, relative = "driver") {
  const path = `/sys/class/infiniband/${name}`;
  return {
    [path]: { link: `../../devices/pci0000:00/${address}/infiniband/${name}` },
    [`${path}/device/${relative}`]: { link: "../0000:3b:00.2" },
    [`${path}/ports/1/state`]: `${state}\n`,
    [`${path}/ports/1/rate`]: "200 Gb/sec (4X HDR)\n",
  };
}

test("RDMA ports have their rate, and exclude virtual functions", async () => {
  const { machine, os } = await createRig();
  Object.assign(
    os.devices.sysfs,
    card("mlx5_0", "0000:3b:00.0", "4: ACTIVE", "virtfn0"),
    card("mlx5_1", "0000:3b:00.1", "2: INIT"),
    card("mlx5_2", "0000:3b:00.2", "4: ACTIVE", "physfn"),
    card("mlx5_3", "0000:3b:00.3", "4: ACTIVE", "physfn"),
  );
  expect(await machine.rdmaPorts()).toEqual([
    { id: "0000:3b:00.0/1", name: "mlx5_0/1", amount: 200_000 },
    { id: "0000:3b:00.1/1", name: "mlx5_1/1", amount: 0 },
  ]);
});

test("a reader sees that there is no RDMA port, but never reads an existing one as down", async () => {
  const { machine, os } = await createRig({ roles: ["os:reader"] });
  expect(await machine.rdmaPorts()).toEqual([]);
  Object.assign(os.devices.sysfs, card("mlx5_0", "0000:3b:00.0", "4: ACTIVE"));
  await expect(machine.rdmaPorts()).rejects.toThrow(/not authorized/);
});
