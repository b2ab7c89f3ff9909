import { expect, it, onTestFinished, vi } from "vitest";
import { createListeners } from "#adapters/http/mod.ts";
import { createInventory } from "#adapters/inventory/mod.ts";
import { createMachineConfigs } from "#adapters/machineconfig/mod.ts";
import type { RefusedBoot } from "#adapters/netboot/mod.ts";
import { declarationsOf, machinesOf } from "#config/wire/machines.ts";
import { openNetboot } from "#config/wire/netboot.ts";
import { createMemoryStore, systemClock } from "#events";
import { freePort } from "#test/peers/free-port.ts";
import { declaredSite, schematic, secrets } from "./declared.ts";

async function booting(more: Record<string, unknown> = {}) {
  const { config } = await declaredSite(more);
  const notes: string[] = [];
  const refused: RefusedBoot[] = [];
  const store = createMemoryStore({ clock: systemClock });
  const netboot = openNetboot(config, {
    store,
    clock: systemClock,
    inventory: createInventory({ site: "test", machines: machinesOf(config) }),
    configs: createMachineConfigs(declarationsOf(config)),
    listeners: createListeners(),
    log: { note: (level, message) => notes.push(`${level} ${message}`) },
  });
  return { ...netboot, notes, refused, store };
}

/** Lets the boot server listen until the test ends. */
async function listening(more: Record<string, unknown> = {}) {
  const netboot = await booting(more);
  const served = await netboot.listen((one) => netboot.refused.push(one));
  if (!served) throw new Error("a boot server is configured");
  onTestFinished(() => served.close());
  const get = async (path: string) => (await fetch(`${served.url}${path}`)).text();
  const script = (mac: string) => get(`/ipxe?uuid=&mac=${mac}&serial=`);
  return { ...netboot, url: served.url, get, script };
}

it("a prepared and armed machine loads its own kernel, and the boot server sends no secrets", async () => {
  const { get, notes, port, script, url } = await listening();
  const profile = await port.prepare("gpu-01", { wipe: false });
  expect(await script("3c-ec-ef-00-00-02")).toContain("network boot is not enabled for gpu-01, booting from disk");
  await port.arms.arm("gpu-01", { run: "run-1", profile, within: "1h" });
  const booted = await script("3c-ec-ef-00-00-02");
  expect(booted).toContain("talos.platform=metal");
  const given = await get(/talos\.config=(\S+)/.exec(booted)?.[1]?.slice(url.length) ?? "");
  expect(given).toContain("kind: NetworkDefaultActionConfig");
  expect(await port.arms.of("gpu-01")).toMatchObject({ state: "armed", run: "run-1", talos: "127.0.0.1" });
  expect(notes).toEqual([
    "info netboot: gpu-01 (127.0.0.1) boots from the network to install",
    "info netboot: gpu-01 runs Talos in memory (127.0.0.1) and waits for its configuration",
  ]);
  for (const secret of secrets) expect([booted, given, ...notes].join("\n")).not.toContain(secret);
});

it("a device that impersonates an armed machine is reported by the log and by an event", async () => {
  const free = await freePort();
  const { notes, port, refused, script } = await listening({
    netboot: { listen: `0.0.0.0:${free}`, url: `http://127.0.0.1:${free}` },
    pools: {},
    machines: [{ name: "gpu-01", address: "10.0.20.11", macs: ["3c:ec:ef:00:00:02"], talos: { schematic, version: "v1.13.9" } }],
  });
  await port.arms.arm("gpu-01", { run: "run-1", profile: { kernel: "a", initramfs: "b", args: [] }, within: "1h" });
  for (const _ of [1, 2]) expect(await script("3c-ec-ef-00-00-02")).not.toContain("kernel ");
  const why = "gpu-01 has the address 10.0.20.11; if DHCP assigns a different address, add a reservation";
  expect(notes).toEqual([`warn netboot: 127.0.0.1 asked to boot as gpu-01, which has network boot enabled, and was refused: ${why}`]);
  expect(refused).toEqual([{ machine: "gpu-01", run: "run-1", address: "127.0.0.1", why }]);
});

it("a machine leaves iPXE for its disk in the declared way", async () => {
  const machine = { name: "gpu-01", macs: ["3c:ec:ef:00:00:02"], talos: { diskBoot: "sanboot" } };
  const { script } = await listening({ pools: {}, machines: [machine] });
  expect(await script("3c-ec-ef-00-00-02")).toContain("sanboot --no-describe");
});

it.each([
  ["pxe", { by: "pxe" }],
  ["first", { by: "first" }],
  ["http", { by: "http", uri: "http://10.0.10.2:7481/efi/snponly-arm64.efi" }],
  ["media", { by: "media", uri: `http://10.0.10.2:7481/assets/${schematic}/v1.13.9/metal-arm64.iso` }],
])("a machine with netboot %s boots from the network that way", async (netboot, way) => {
  const { port } = await booting({
    netboot: { listen: "127.0.0.1:0", url: "http://10.0.10.2:7481" },
    pools: {},
    machines: [{ name: "gpu-01", talos: { schematic, netboot, arch: "arm64" } }],
  });
  expect(port.way("gpu-01")).toEqual(way);
});

it("without a boot server no machine can be armed, and the error says so", async () => {
  const { arms, listen, port } = await booting({ netboot: undefined });
  expect([arms, await listen(() => undefined), await port.arms.of("gpu-01")]).toEqual([undefined, undefined, undefined]);
  await expect(port.prepare("gpu-01", { wipe: true })).rejects.toMatchObject({
    code: "LO_NOT_CONFIGURED",
    message: "gpu-01 cannot boot from the network: no boot server is configured",
    hint: "Configure netboot in lightsout.yaml",
  });
  expect(() => port.way("gpu-01")).toThrow("no boot server is configured");
});

const dnsmasq = { interface: "eth0", subnet: "10.0.10.0" };
const bootingOverHttp = (settings: object) =>
  booting({
    netboot: { listen: "127.0.0.1:0", url: "http://10.0.10.2:7481", ...settings },
    pools: {},
    machines: [{ name: "gpu-01", talos: { schematic, netboot: "http" } }],
  });

it.each([
  [{ dnsmasq }, undefined],
  [{ dnsmasq: { ...dnsmasq, mode: "dhcp", netmask: "255.255.255.0" } }, true],
  [{ httpBootInDhcp: true }, true],
])("with %j, DHCP names the URL of an HTTP boot: %s", async (settings, expected) => {
  expect((await bootingOverHttp(settings)).port.way("gpu-01").isInDhcp).toBe(expected);
});

it("an HTTP boot is refused while the boot server lacks iPXE", async () => {
  await expect((await bootingOverHttp({})).port.prepare("gpu-01", { wipe: true })).rejects.toThrow("does not have iPXE's snponly.efi");
});

it("an unknown machine boots its disk even if it cannot be recorded, which is logged", async () => {
  const { notes, script, store } = await listening();
  vi.spyOn(store.kv, "put").mockRejectedValue(new Error("disk full"));
  expect(await script("3c-ec-ef-99-99-99")).toContain("not a machine of the inventory, booting the disk");
  await expect.poll(() => notes.join()).toMatch(/error netboot: an unknown machine .* disk full/);
});
