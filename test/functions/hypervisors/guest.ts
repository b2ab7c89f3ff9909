import type { FakeMachine } from "#functions/testing/mod.ts";
import type { Guest, LabVm } from "#test/lab/proxmox-vm.ts";

export type FakeGuest = Guest & { readonly box: FakeMachine };
export type FakeVm = LabVm<FakeGuest>;

/** Lets the simulated Proxmox switch a fake machine. */
export function guestOf(box: FakeMachine): FakeGuest {
  const { macs, name, serial = "", uuid = "" } = box.facts;
  // Only Proxmox starts a VM.
  box.host.whenMainsReturn = "off";
  const guest: FakeGuest = {
    box,
    name,
    macs,
    identity: { serial, uuid },
    faults: {},
    bootOrder: "disk",
    power: box.power,
    reportedPower: box.power,
    press(action, via) {
      if (box.power() === (action === "on" ? "on" : "off")) return "already";
      const isOurs = via === "proxmox";
      if (action === "on") box.override = { target: guest.bootOrder === "network" ? "pxe" : "none", once: false };
      if (action === "graceful-off") box.shutDown(isOurs);
      else box.press(action === "on" ? "on" : "off", 0, isOurs);
      if (action === "reset") box.press("on", 0, isOurs);
      return "done";
    },
  };
  return guest;
}
