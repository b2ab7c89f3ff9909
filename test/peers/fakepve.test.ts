// @module-tag peer

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { systemClock } from "#events";
import { pauseAfterRefusal } from "#events/util/errors.ts";
import { configured, permitFor, secret } from "#test/adapters/power/configured.ts";
import { failure, reads } from "#test/contracts/power/rig.ts";
import { eventually } from "#test/eventually.ts";
import { type FakePve, fakepve, startFakePve } from "./fakepve.ts";

const user = "lightsout@pve!power";
const password = "5f1c2a9e-0b7d-4c3e-9a61-2d8f4e7b1c05";
const uuid = "4c4c4544-0033-4a10-8051-c7c04f5a3210";
const config = {
  smbios1: `uuid=${uuid}`,
  boot: "order=scsi0;net0",
  scsi0: "local-lvm:vm-100-disk-0,size=32G",
  net0: "virtio=52:54:00:00:00:10,bridge=vmbr0",
};

describe.skipIf(!fakepve)("our Proxmox driver against fakepve", () => {
  let pve: FakePve;
  beforeAll(async () => {
    pve = startFakePve();
    // The first cluster loads the schema, which is slow on a busy host.
    await pve.newCluster();
  }, 120_000);
  afterAll(() => pve.stop());

  /** Three nodes. `pve1` answers, and the VM runs on `pve2`. */
  async function rig({ sysAudit = true, token = password } = {}) {
    const port = await pve.newCluster();
    await pve.ask(`pve.apitokens.update({"${user}": "${password}"})`);
    await pve.ask(`pve.grant("${user}", "/vms/100", "VM.Audit", "VM.PowerMgmt", "VM.Config.Disk", "VM.Config.Options")`);
    if (sysAudit) await pve.ask(`pve.grant("${user}", "/", "Sys.Audit")`);
    await pve.ask(`pve.add_vm(100, "w1", node="pve2", status="running", config=${JSON.stringify(config)})`);
    await pve.ask(`pve.add_node("pve3")`);
    const bmc = { kind: "proxmox", address: "127.0.0.1", port, user, password: secret, vmid: 100 };
    const powers = configured({ w1: { uuid, bmc } }, { clock: systemClock, password: token });
    return { powers, power: powers.of("w1") };
  }

  test("stops, starts, resets and shuts down a VM with the documented rights", async () => {
    const { power, powers } = await rig();
    expect((await powers.about("w1")).account?.may).toBe("enough");
    expect((await power.identity()).uuids).toContain(uuid);
    await power.off(permitFor("force-off"), "hard");
    await reads(power, "off");
    await power.on(permitFor("power-on"));
    await reads(power, "on");
    expect(await power.reset(permitFor("reset"))).toEqual({ did: "sent", answer: "reset of VM 100 on pve2: OK" });
    await power.off(permitFor("power-off"), "graceful");
    await reads(power, "off");
  });

  test("changes the boot order, and restores the configuration", async () => {
    const { power } = await rig();
    await power.off(permitFor("force-off"), "hard");
    const before = await pve.ask("pve.guest(100).config");
    await power.bootOnce(permitFor("boot-once"), "pxe");
    expect(await pve.ask("pve.guest(100).config")).toMatchObject({ boot: "order=net0;scsi0" });
    await power.bootOnce(permitFor("boot-once"), "none");
    expect(await pve.ask("pve.guest(100).config")).toEqual(before);
  });

  test("follows a VM that migrates", async () => {
    const { power } = await rig();
    expect((await power.state()).host?.name).toBe("pve2");
    await pve.ask(`pve.migrate(100, "pve3")`);
    await eventually(async () => expect(await power.state()).toMatchObject({ state: "on", host: { name: "pve3" } }));
  });

  test("a VM on an offline node is not off, and the list shows its lock and its HA state", async () => {
    const { power } = await rig();
    await pve.ask(`pve.set_node_offline("pve2")`);
    await expect(power.state()).rejects.toMatchObject({ code: "LO_BMC_UNREACHABLE" });
    expect(await power.placement()).toEqual({ host: expect.objectContaining({ name: "pve2" }), hostState: "offline", isQuorate: true });
    await pve.ask(`vars(pve.guest(100)).update(lock="migrate", ha_state="started")`);
    expect(await power.placement()).toMatchObject({ lock: "migrate", ha: "started" });
  });

  test("a lock that comes at the last moment refuses the stop", async () => {
    const { power } = await rig();
    const permit = permitFor("force-off", "w1", () => pve.ask("pve.snapshot_lock(100)"));
    await expect(power.off(permit, "hard")).rejects.toMatchObject({ code: "LO_BMC_BUSY", effect: "none" });
    expect(await pve.ask("pve.guest(100).status")).toBe("running");
  });

  test("without quorum, a stopped VM can be fenced, and its start is refused for now", async () => {
    const { power } = await rig();
    await power.off(permitFor("force-off"), "hard");
    await pve.ask("pve.lose_quorum()");
    expect((await power.placement()).isQuorate).toBe(false);
    expect((await power.activity()).busy).toBeUndefined();
    const refusal = await failure(power.on(permitFor("power-on")));
    expect(pauseAfterRefusal(refusal)).toBeDefined();
  });

  test("without Sys.Audit, the quorum is unknown and doctor names the right", async () => {
    const { power, powers } = await rig({ sysAudit: false });
    // Unlike Proxmox, fakepve does not check this right by itself.
    await pve.ask(`pve.fail("GET", "/cluster/status", 403, "Permission check failed (/, Sys.Audit)")`);
    expect((await power.placement()).isQuorate).toBeUndefined();
    expect((await power.activity()).busy).toBeUndefined();
    expect(JSON.stringify((await powers.about("w1")).checks)).toContain("Sys.Audit");
  });

  test("knows whether the token sees all guests of a host", async () => {
    const { power } = await rig();
    await pve.ask(`pve.add_ct(200, "router", node="pve2", status="running")`);
    const read = async () => {
      const { hosts, seesAllGuests } = await power.hosts();
      return [seesAllGuests, hosts.find(({ host }) => host.name === "pve2").guests.map(({ name }) => name)];
    };
    expect(await read()).toEqual([false, ["w1"]]);
    await pve.ask(`pve.grant("${user}", "/vms", "VM.Audit")`);
    expect(await read()).toEqual([true, ["w1", "router"]]);
  });

  test("a wrong secret is refused", async () => {
    const { power } = await rig({ token: "wrong" });
    await expect(power.state()).rejects.toMatchObject({ code: "LO_BMC_AUTH" });
  });
});
