import type { ActVerb } from "#events";
import type { PreviewStep } from "../rules/preview.ts";
import { titleOf } from "../titles/mod.ts";

/** The description of each action, in the order in which runbooks perform them. */
export const actWords: Readonly<Record<ActVerb, string>> = {
  "service-restart": "Restart a service",
  cordon: titleOf("cordon"),
  "etcd-remove-member": titleOf("etcd: remove its member"),
  "os-reset": titleOf("wipe its system disk"),
  "os-shutdown": titleOf("shut down"),
  "power-off": titleOf("press the power button"),
  flash: "Update the firmware",
  "set-bios": titleOf("BIOS settings"),
  "force-off": "Force off through the BMC",
  "mains-off": "Turn off the outlets",
  "taint-out-of-service": "Release pods and volumes",
  "delete-node": titleOf("delete its Node"),
  "mains-on": "Turn on the outlets",
  reset: "Reset through the BMC",
  "reset-controller": titleOf("restart the BMC"),
  "boot-once": "Set the boot device",
  "power-on": titleOf("power on"),
  configure: "Install Talos with its declared configuration",
  "apply-config": titleOf("hand it its configuration"),
  upgrade: titleOf("install beside what runs"),
  "os-reboot": titleOf("restart"),
  rollback: "Roll back Talos",
  bootstrap: titleOf("start etcd"),
  "approve-serving": "Approve its kubelet’s certificate",
  "settle-node": "Set its declared labels and taints",
};

/** A step that changes something. */
export const act = (what: string, verb?: string): PreviewStep => ({ is: "act", what, ...(verb && { verb }) });

/** A step that only checks or waits. */
export const look = (what: string): PreviewStep => ({ is: "look", what });

export const uncordon = act(titleOf("uncordon"), "uncordon");
export const uncordonIfNeeded = act(`${uncordon.what}, if needed`);
