// Words for runs and their actions in messages. Nothing decides by them.

import type { ActVerb } from "./permit.ts";
import type { RunSummary } from "./runs.ts";

/** A run's function with its key, such as `drill for w-01`. A run without a key of its own often has its function's id as the key. */
export const runText = ({ function: name, key }: Pick<RunSummary, "function" | "key">, link: "for" | "of" = "for"): string =>
  key === name ? name : `${name} ${link} ${key}`;

/** The guard that holds a run back, and why. The stored reason starts with the guard's bare name, which a reader cannot place. */
export function guardText(guard: string, reason: string): string {
  const prefix = `${guard}: `;
  return `the guard "${guard}": ${reason.startsWith(prefix) ? reason.slice(prefix.length) : reason}`;
}

/** What follows "to" or "may" for each action. The machine's name comes last. */
const phrases: Readonly<Record<ActVerb, string>> = {
  "power-on": "power on",
  "power-off": "press the power button of",
  "force-off": "force off",
  "mains-off": "turn off the outlets of",
  "mains-on": "turn on the outlets of",
  reset: "reset",
  "boot-once": "set the boot device of",
  "reset-controller": "restart the BMC of",
  flash: "update the firmware of",
  "set-bios": "change the BIOS settings of",
  cordon: "cordon",
  "taint-out-of-service": "add the out-of-service taint to",
  "service-restart": "restart a service on",
  "os-reboot": "reboot",
  "os-shutdown": "shut down",
  "os-reset": "wipe",
  "apply-config": "apply the configuration of",
  configure: "install Talos on",
  bootstrap: "bootstrap etcd on",
  upgrade: "upgrade",
  rollback: "roll back Talos on",
  "etcd-remove-member": "remove the etcd member of",
  "delete-node": "delete the Node of",
  "approve-serving": "approve the kubelet certificate of",
  "settle-node": "set the labels and taints of",
};

/** An action in words, such as `shut down w-01`. */
export const actText = ({ machine, verb }: { readonly machine: string; readonly verb: ActVerb }): string => `${phrases[verb]} ${machine}`;
