import { expect, test } from "vitest";
import { createInventory } from "#adapters/inventory/mod.ts";
import { hypervisorOf } from "#adapters/inventory/port.ts";
import { parseConfig } from "#config/load.ts";
import { readMachinesCsv } from "#config/schema/machines-csv.ts";
import { machinesOf } from "#config/wire/machines.ts";

const proxmox = { kind: "proxmox", address: "192.0.2.1", user: "lightsout@pve!power", password: `\${env:TOKEN}` };
const vm = { name: "w-01", bmc: { vmid: 100 } };
const host = (number: number, keys = {}) => ({
  name: `pve${number}`,
  role: "hypervisor",
  address: `192.0.2.${number}`,
  mains: { kind: "shelly", address: `192.0.2.10${number}` },
  carriesLightsout: false,
  ...keys,
});

function inventoryOf(...machines: object[]) {
  const written = { site: "test", evictAfter: "30s", defaults: { bmc: proxmox, gpus: 1, repair: "reboot" }, machines };
  const config = parseConfig(JSON.stringify(written), { file: "lightsout.yaml", folder: "/nowhere", env: { TOKEN: "a-secret" } });
  return createInventory({ site: "test", machines: machinesOf(config) });
}

test("a hypervisor inherits nothing that is meant for its VMs, and is not among the cluster's machines", () => {
  const inventory = inventoryOf(vm, host(1));
  const { alive, bmc, evictAfter, gpus, repair } = inventory.machine("pve1");
  expect({ alive, bmc, evictAfter, gpus, repair }).toEqual({ alive: "tcp://192.0.2.1:8006", gpus: 0 });
  expect([inventory.machines().length, inventory.byNode("pve1")]).toEqual([1, undefined]);
});

test("lone hosts of the same name are told apart by their addresses", () => {
  const inventory = inventoryOf(vm, host(2, { node: "pve" }), host(1, { node: "pve" }));
  expect(hypervisorOf(inventory, inventory.machine("w-01"), "pve")?.name).toBe("pve1");
});

test.for([
  [{ carriesLightsout: undefined }, /cannot tell whether it runs on this hypervisor/],
  [{ mains: undefined }, /needs its own BMC or outlet/],
  [{ address: undefined }, /needs the machine's address/],
  [{ talos: { version: "v1.13.9" } }, /does not apply to a hypervisor/],
] as const)("a hypervisor with %o is refused", ([keys, message]) => {
  expect(() => inventoryOf(vm, host(1, keys))).toThrow(message);
});

test.for(["Hypervisor", "hypervisor"])("the role %s stays ignored in an exported CSV file", (role) => {
  const table = readMachinesCsv("devices.csv", Buffer.from(`Name,Status,Role,Manufacturer\npve1,Active,${role},Dell\n`));
  expect([table.value, table.problems]).toEqual([[{ name: "pve1" }], []]);
  expect(table.warnings.map(({ message }) => message).join()).toMatch(/is ignored/);
});

test("a CSV file that was written for Lightsout can declare the role", () => {
  expect(readMachinesCsv("machines.csv", Buffer.from("name,role\npve1,hypervisor\n")).value).toEqual([
    { name: "pve1", role: "hypervisor" },
  ]);
});
