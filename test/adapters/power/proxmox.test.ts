import { describe, expect, onTestFinished, test } from "vitest";
import { renewalOf } from "#adapters/power/drivers.ts";
import type { BmcAbout } from "#adapters/power/port.ts";
import { proxmox as driver } from "#adapters/power/proxmox/driver.ts";
import { Secret } from "#adapters/values.ts";
import { steadyClock } from "#events/testing/mod.ts";
import { newFile } from "#test/config/commands/init/run.ts";
import { reads, simulated } from "#test/contracts/power/rig.ts";
import { powerContract, powerFaultContract } from "#test/contracts/power.ts";
import { eventually } from "#test/eventually.ts";
import { createHost } from "#test/lab/host.ts";
import { createProxmox } from "#test/lab/proxmox.ts";
import { configured, permitFor, secret } from "./configured.ts";

const login = { user: "lightsout@pve!power", password: "5f1c2a9e-0b7d-4c3e-9a61-2d8f4e7b1c05" };

async function rig(state: "on" | "off" = "on", { count = 1, version = "8.4.1" } = {}) {
  let skipped = 0;
  const steady = steadyClock(100);
  // The driver's own time passes only when the test says so.
  const clock = { ...steady, mono: () => skipped };
  const times = { bootMs: 1000, offMs: 500, shutdownMs: 500 };
  const hosts = Array.from({ length: count }, (_, index) => createHost({ name: `w${index + 1}`, clock: steady, power: state, ...times }));
  const proxmox = await createProxmox({ hosts, version, ...login });
  onTestFinished(() => proxmox.close());
  const [vm] = proxmox.vms;
  if (!vm) throw new Error("no VM");
  const at = { kind: "proxmox", address: "127.0.0.1", port: proxmox.port, user: login.user, password: secret };
  const open = (more: object = {}, bmc: object = {}, password = login.password) => {
    const machines = proxmox.vms.map(({ host: { identity, macs, name }, vmid }) => [
      name,
      { uuid: identity.uuid, serial: identity.serial, macs, ...more, bmc: { ...at, vmid, ...bmc } },
    ]);
    return configured(Object.fromEntries(machines), { clock, password });
  };
  const powers = open();
  const asked = (what: string) => proxmox.requests.filter((request) => request.includes(what)).length;
  const skip = (ms: number) => {
    skipped += ms;
  };
  return { proxmox, vm, host: vm.host, open, powers, power: powers.of("w1"), asked, skip, clock };
}

const make = async (state: "on" | "off") => {
  const { host, open, power, vm } = await rig(state);
  const ignoreBoot = () => void Object.defineProperty(vm.config, "boot", { get: () => "order=scsi0", set: () => {} });
  const made = simulated(host, {
    power,
    expecting: ({ serial, uuid }) => open({ serial, uuid }).of("w1"),
    permit: permitFor,
    close: power.close,
  });
  return { ...made, ignoreBoot };
};
const differs = {
  bootOnce: "kept",
  bootTargets: ["pxe", "disk"],
  cannot: ["event-log", "power-reading"],
  hidesFirmwareUpdates: true,
} as const;
powerContract("proxmox", make, differs);
powerFaultContract("proxmox", make, differs);

describe("nodes", () => {
  test("all VMs share one list of the cluster, also after they have all moved", async () => {
    const { asked, powers, proxmox } = await rig("on", { count: 20 });
    const readAll = async () => new Set(await Promise.all(proxmox.vms.map(async ({ host }) => (await powers.of(host.name).state()).state)));
    await readAll();
    await readAll();
    expect(asked("/cluster/resources")).toBe(1);
    for (const vm of proxmox.vms) vm.node = "pve2";
    expect(await readAll()).toEqual(new Set(["on"]));
    expect(asked("/cluster/resources")).toBe(2);
  });

  test("a VM whose node is down is not off, and is found when HA has started it elsewhere", async () => {
    const { asked, power, proxmox, skip, vm } = await rig();
    await power.state();
    proxmox.down.add("pve1");
    await expect(power.state()).rejects.toMatchObject({ code: "LO_BMC_UNREACHABLE", hint: expect.stringContaining("may still run") });
    await expect(power.off(permitFor("force-off"), "hard")).rejects.toMatchObject({ effect: "none" });
    expect(asked("/cluster/resources")).toBe(1);
    vm.node = "pve2";
    skip(5000);
    expect((await power.state()).state).toBe("on");
  });

  test("a VM that moves at the last moment is not stopped, and the error says so for certain", async () => {
    const { host, power, vm } = await rig();
    const permit = permitFor("force-off", "w1", async () => void Object.assign(vm, { node: "pve2" }));
    await expect(power.off(permit, "hard")).rejects.toMatchObject({ effect: "none" });
    expect(host.power()).toBe("on");
  });

  test("a VM is found in a list of several megabytes", async () => {
    const { power, vm } = await rig();
    const { name } = vm.config;
    const listed = ["x".repeat(3_000_000)];
    Object.defineProperty(vm.config, "name", { get: () => listed.pop() ?? name });
    expect((await power.state()).state).toBe("on");
  });

  test("a number that Proxmox does not list is named in the error", async () => {
    const { open } = await rig();
    await expect(open({}, { vmid: 9000 }).of("w1").state()).rejects.toThrow(/VM 9000.*lists no such VM/);
  });
});

describe("hosts", () => {
  test("the placement is read again each time, and knows the quorum only with Sys.Audit", async () => {
    const { power, proxmox, vm } = await rig();
    expect(await power.placement()).toEqual({ host: (await power.state()).host, hostState: "online" });
    proxmox.rights.add("Sys.Audit");
    proxmox.down.add("pve2");
    Object.assign(vm, { node: "pve2", lock: "migrate", ha: "started" });
    expect(await power.placement()).toMatchObject({
      host: { name: "pve2" },
      hostState: "offline",
      isQuorate: true,
      lock: "migrate",
      ha: "started",
    });
  });

  test("a VM is busy while Proxmox has no quorum", async () => {
    const { power, proxmox, vm } = await rig();
    vm.node = "pve0";
    proxmox.rights.add("Sys.Audit");
    proxmox.down.add("pve1").add("pve2");
    expect((await power.activity()).busy).toContain("no quorum");
  });

  test("a host's guests include those that are not declared, but no templates", async () => {
    const { power } = await rig();
    const { guests } = (await power.hosts()).hosts.find(({ host }) => host.name === "pve1");
    expect(guests.map(({ machine, vmid }) => machine ?? vmid)).toEqual(["w1", 9001]);
  });

  test("a VM whose address is dead is stopped through the address of another VM", async () => {
    const { clock, host, proxmox, skip, vm } = await rig("on", { count: 2 });
    const own = await proxmox.listenOn("pve1");
    const bmc = { kind: "proxmox", address: "127.0.0.1", user: login.user, password: secret };
    const machines = { w1: { bmc: { ...bmc, port: own.port, vmid: 100 } }, w2: { bmc: { ...bmc, port: proxmox.port, vmid: 101 } } };
    const powers = configured(machines, { clock, password: login.password });
    expect((await powers.of("w1").state()).host).toEqual((await powers.of("w2").state()).host);
    vm.node = "pve2";
    proxmox.down.add("pve1");
    skip(5000);
    await powers.of("w1").off(permitFor("force-off"), "hard");
    await eventually(() => expect(host.power()).toBe("off"));
  });
});

describe("states", () => {
  test.each([
    ["on", { lock: "backup" }, { state: "on" }, "locked it (backup)"],
    ["on", { lock: "backup", halted: "prelaunch" }, { state: "unknown" }, "locked it (backup)"],
    ["on", { halted: "paused" }, { state: "on" }, "halted it (paused)"],
    ["on", { halted: "guest-panicked" }, { state: "on" }, undefined],
    ["off", { lock: "migrate" }, { state: "unknown" }, "locked it (migrate)"],
    ["off", { lock: "suspended" }, { state: "unknown", seems: "off" }, "locked it (suspended)"],
    ["off", { ha: "started" }, { state: "unknown" }, undefined],
    ["off", { ha: "stopped" }, { state: "off" }, undefined],
  ] as const)("a VM that is %s with %j reads %j", async (state, set, reading, busy) => {
    const { power, vm } = await rig(state);
    Object.assign(vm, set);
    expect(await power.state()).toEqual({ ...reading, raw: expect.any(String), host: { id: expect.any(String), name: "pve1" } });
    expect((await power.activity()).busy).toBe(busy && `Proxmox has ${busy}`);
  });

  test("a locked VM is not stopped, also if the backup begins at the last moment", async () => {
    const { asked, host, power, vm } = await rig();
    const late = permitFor("force-off", "w1", async () => void Object.assign(vm, { lock: "backup" }));
    for (const permit of [late, permitFor("force-off")])
      await expect(power.off(permit, "hard")).rejects.toMatchObject({ code: "LO_BMC_BUSY", effect: "none" });
    expect([asked("POST"), host.power()]).toEqual([1, "on"]);
  });

  test("a task that fails is reported with its reason, and its effect is unknown", async () => {
    const { power, vm } = await rig("off");
    vm.failsWith = "start failed: QEMU exited with code 1";
    await expect(power.on(permitFor("power-on"))).rejects.toMatchObject({ effect: "unknown", message: expect.stringContaining("QEMU") });
  });

  test("a VM under HA says that it is kept on, and stays off when Proxmox is asked", async () => {
    const { host, power, vm } = await rig();
    vm.ha = "started";
    expect(await power.capabilities()).toContain("keeps-on");
    await power.off(permitFor("power-off"), "graceful");
    await reads(power, "off");
    expect(host.count).toMatchObject({ off: 1, on: 0 });
  });

  test.each([
    ["7.4.3", undefined],
    ["8.4.1", "started"],
  ] as const)("Proxmox %s stops a VM whose HA state is %s", async (version, ha) => {
    const { power, vm } = await rig("on", { version });
    vm.ha = ha;
    expect((await power.off(permitFor("force-off"), "hard")).did).toBe("sent");
  });
});

describe("boot order", () => {
  test.each([
    { boot: "order=scsi0;ide2", description: `Ask Sam first.\n${"x".repeat(3000)}` },
    { boot: "cdn" },
    { boot: "c", bootdisk: "scsi0" },
    { boot: undefined, bootdisk: "scsi0" },
  ])("$boot is set back by another process, with the notes as they were", async (own) => {
    const { host, open, power, vm } = await rig("off");
    Object.assign(vm.config, own);
    if (own.boot === undefined) delete vm.config.boot;
    const before = { ...vm.config };
    await power.bootOnce(permitFor("boot-once"), "pxe");
    await power.on(permitFor("power-on"));
    expect(host.bootOrder).toBe("network");
    await open().of("w1").bootOnce(permitFor("boot-once"), "none");
    expect(vm.config).toEqual(before);
  });

  test("what a person has set in the meantime stays", async () => {
    const { power, vm } = await rig("off");
    await power.bootOnce(permitFor("boot-once"), "pxe");
    Object.assign(vm.config, { boot: "order=ide2;scsi0", description: `${vm.config.description}\nRescue disc, Kim` });
    expect((await power.bootOverride()).target).toBe("other");
    await power.bootOnce(permitFor("boot-once"), "none");
    expect([vm.config.boot, vm.config.description?.trim()]).toEqual(["order=ide2;scsi0", "Rescue disc, Kim"]);
  });

  test("a person who is faster wins", async () => {
    const { power, vm } = await rig("off");
    const permit = permitFor("boot-once", "w1", async () => void Object.assign(vm.config, { description: "mine" }));
    await expect(power.bootOnce(permit, "pxe")).rejects.toMatchObject({ effect: "none" });
    expect(vm.config).toMatchObject({ description: "mine", boot: "order=scsi0;ide2;net0" });
  });
});

describe("setting up", () => {
  test("the token's rights are judged, and a boot order that was left is reported", async () => {
    const { power, powers, proxmox } = await rig();
    const about = (): Promise<BmcAbout> => powers.about("w1");
    expect((await about()).account?.may).toBe("enough");
    await power.bootOnce(permitFor("boot-once"), "pxe");
    proxmox.rights.add("VM.Allocate");
    expect(await about()).toMatchObject({ account: { may: "too-much" } });
    expect((await about()).checks[0]).toMatchObject({ name: "boot order", result: "warning" });
    for (const right of ["VM.PowerMgmt", "VM.Config.Disk"]) proxmox.rights.delete(right);
    expect((await about()).account?.may).toBe("too-little");
    expect(await power.capabilities()).not.toContain("boot-once");
  });

  test("a wrong secret, a user in place of a token and another certificate are refused", async () => {
    const { asked, open } = await rig();
    expect(() => open({}, { user: "root@pam" })).toThrow("not the id of an API token");
    const pinned = open({}, { tls: { pin: "a".repeat(64) } });
    await expect(pinned.of("w1").state()).rejects.toMatchObject({ code: "LO_BMC_CERTIFICATE" });
    expect(asked("")).toBe(0);
    await expect(open({}, {}, "wrong").of("w1").state()).rejects.toMatchObject({ code: "LO_BMC_AUTH" });
  });

  test("Proxmox is recognised without a login, and lists its VMs without templates and containers", async () => {
    const { clock, proxmox } = await rig();
    const { port } = proxmox;
    const signal = AbortSignal.timeout(20_000);
    const pin = (await driver.probe({ host: "127.0.0.1", port, legacy: false, signal }))?.certificate?.fingerprint ?? "";
    const tls = { verify: "pin", pin, legacy: false } as const;
    const bmc = { address: "127.0.0.1", port, user: login.user, password: new Secret(login.password), tls, vmid: 100 };
    const listed = await driver.list?.(bmc, { clock, signal, pins: { get: () => undefined, set: () => undefined } });
    expect(listed).toEqual([{ keys: { vmid: "100" }, name: "w1", state: "running" }]);
  });
});

test("a renewed certificate breaks a pin, and not a check by the cluster's authority", async () => {
  const { open, proxmox } = await rig();
  const ca = newFile(proxmox.ca);
  const [pinned, verified] = [{ pin: proxmox.fingerprint() }, { ca }].map((tls) => open({}, { tls }).of("w1"));
  expect([(await pinned?.state())?.state, (await verified?.state())?.state]).toEqual(["on", "on"]);
  proxmox.renew();
  await eventually(() =>
    expect(pinned?.state()).rejects.toMatchObject({ code: "LO_BMC_CERTIFICATE", hint: expect.stringContaining("tls.ca") }),
  );
  await eventually(async () => expect((await verified?.state())?.state).toBe("on"));
});

test.each([
  ["proxmox", {}, undefined],
  ["proxmox", { issuer: "C=US, O=Let's Encrypt, CN=R11" }, "bmc.address to the certificate's host name"],
  ["redfish", { issuer: "CN=Default Issuer (Do not trust)" }, undefined],
  ["redfish", { issuer: "C=US, O=Let's Encrypt, CN=R11", isTrusted: true }, "trustOnFirstUse: false"],
] as const)("advises against a pin only where it will not last: %s %j", (kind, shown, todo) => {
  const renewal = renewalOf(kind, { fingerprint: "", subject: "CN=pve", validFrom: 0, validTo: 0, ...shown });
  expect(renewal?.todo).toEqual(todo && expect.stringContaining(todo));
});

test("logs in again after a node could not read its tokens for a while", async () => {
  const { power, proxmox } = await rig();
  proxmox.faults.noTokens = true;
  await expect(power.state()).rejects.toMatchObject({ code: "LO_BMC_AUTH" });
  proxmox.faults.noTokens = false;
  expect((await power.state()).state).toBe("on");
});
