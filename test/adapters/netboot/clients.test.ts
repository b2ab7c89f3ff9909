import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createClientCheck } from "#adapters/netboot/mod.ts";
import type { Bootable } from "#adapters/netboot/port.ts";
import { temporaryFolder } from "./rig.ts";

const gpu: Bootable = { name: "gpu-02", macs: ["3c:ec:ef:12:34:56"] };
const table = [
  "IP address       HW type     Flags       HW address            Mask     Device",
  "10.0.20.12       0x1         0x2         3c:ec:ef:12:34:56     *        eth0",
  "10.0.20.66       0x1         0x2         52:54:00:00:00:66     *        eth0",
  // Asked for, and not answered.
  "10.0.20.13       0x1         0x0         00:00:00:00:00:00     *        eth0",
].join("\n");
const leases = [
  "1797523200 3c:ec:ef:12:34:56 10.0.30.12 gpu-02 01:3c:ec:ef:12:34:56",
  "1797523200 52:54:00:00:00:67 10.0.30.67 * *",
  "",
].join("\n");

async function checking() {
  const folder = await temporaryFolder();
  await writeFile(join(folder, "arp"), table);
  await writeFile(join(folder, "leases"), leases);
  return createClientCheck({ neighbours: join(folder, "arp"), leases: join(folder, "leases") });
}

const fine = undefined;
const unknown =
  "Lightsout cannot verify that this is gpu-02, because it is behind a router. Reserve an address for gpu-02 in DHCP, and set it as the machine's address";

test.each<[string, Partial<Bootable>, string, string | undefined]>([
  ["accepts the machine's network card, whatever its address", { address: "10.0.20.99" }, "10.0.20.12", fine],
  ["refuses another network card", {}, "10.0.20.66", "its network card is 52:54:00:00:00:66, and gpu-02 has 3c:ec:ef:12:34:56"],
  ["finds the network card of a client behind a router in the DHCP server's leases", {}, "10.0.30.12", fine],
  [
    "refuses another network card in the leases",
    {},
    "10.0.30.67",
    "its network card is 52:54:00:00:00:67, and gpu-02 has 3c:ec:ef:12:34:56",
  ],
  ["compares the address if the network card is not known", { address: "10.0.40.12" }, "10.0.40.12", fine],
  ["resolves a host name to its addresses", { address: "localhost" }, "127.0.0.1", fine],
  [
    "refuses another address",
    { address: "10.0.40.12" },
    "10.0.40.66",
    "gpu-02 has the address 10.0.40.12; if DHCP assigns a different address, add a reservation",
  ],
  ["ignores a neighbour without a network card", {}, "10.0.20.13", unknown],
  ["refuses an unknown client", {}, "10.0.50.1", unknown],
  ["does not compare an IPv6 address with a client's IPv4 address", { address: "2001:db8::12" }, "10.0.50.1", unknown],
  ["refuses a client if the host name does not resolve", { address: "gpu-02.invalid" }, "10.0.50.1", unknown],
])("%s", async (_, more, address, objection) => {
  expect(await (await checking())({ ...gpu, ...more }, address)).toEqual(objection);
});

test("refuses every client if the files do not exist", async () => {
  const check = createClientCheck({ neighbours: "/nowhere/arp", leases: "/nowhere/leases" });
  expect(await check(gpu, "10.0.20.66")).toEqual(unknown);
});
