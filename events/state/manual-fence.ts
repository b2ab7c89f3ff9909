// If Lightsout cannot cut a lost machine's power, an operator is the fence. The recovery stores its progress in the machine's incident.
import { type Action, lightsout } from "../problems/command.ts";
import { listed } from "../util/text/words.ts";

/** What is needed from an operator if no device can prove that a lost machine is off. */
export interface ManualFence {
  /**
   * - `check`: no pod waits for a fence, or a fence is not allowed now. The operator is only asked to check the machine.
   * - `unplug`: the operator is asked to unplug the machine, and to confirm that.
   * - `confirmed`: the pods and volumes are being freed, and the machine must stay unplugged.
   * - `plug-in`: the fence is over, and the machine may be plugged in.
   */
  readonly stage: "check" | "unplug" | "confirmed" | "plug-in";
  readonly cause: "no-bmc" | "silent-bmc" | "silent-outlets" | "failed-wake" | "no-proof";
  /** The run that works on the machine, or the last recovery. */
  readonly run: string;
  /** The pods that wait for the fence, as `namespace/name`. */
  readonly pods: readonly string[];
  /** Why the fence is not allowed now, such as a freeze. */
  readonly obstacle?: string;
}

/** The manual fence of an open incident. */
export const manualFenceOf = (incident?: { readonly state: string; readonly manualFence?: ManualFence }): ManualFence | undefined =>
  incident?.state === "open" ? incident.manualFence : undefined;

/** The command that confirms that a machine is unplugged. No button may send it unless the operator has typed the machine's name. */
export const confirmOffCommand = (machine: string): Action => lightsout("attest", machine, "off", "--reason", "it is unplugged");

/** The parts of a message about a manual fence. */
interface ManualFenceText {
  readonly what: string;
  readonly why: string;
  /** The manual step. */
  readonly manual: string;
}

const causeTexts: Readonly<Record<ManualFence["cause"], string>> = {
  "no-bmc": "It has no BMC, so Lightsout cannot cut its power",
  "silent-bmc": "Its BMC does not respond either, so Lightsout cannot cut its power",
  "silent-outlets": "Its outlets do not respond either, so Lightsout cannot cut its power",
  "failed-wake": "Wake-on-LAN did not start it, and Lightsout cannot cut its power",
  "no-proof": "Its power method cannot confirm that it is off",
};

/** A laptop keeps running on its battery, and a VM has no cord. */
const unplugText = "unplug every power cord (laptop: also hold the power button until it is off; VM: stop it instead)";

const returnsByItself = "When it is back, Lightsout returns it to service";

/** What operators are told at each stage. */
export function manualFenceText(machine: string, { cause, obstacle, pods, stage }: ManualFence): ManualFenceText {
  const stuck = pods.length === 0 ? "" : `, and ${listed(pods)} ${pods.length === 1 ? "is" : "are"} stuck on it`;
  const blocked = obstacle !== undefined && pods.length > 0 ? `Its pods cannot be freed now: ${obstacle}` : undefined;
  const down = { what: `${machine} is not responding${stuck}`, why: blocked ? `${causeTexts[cause]}. ${blocked}` : causeTexts[cause] };
  switch (stage) {
    case "check":
      return { ...down, manual: `Check the power, network cable and screen of ${machine}. ${returnsByItself}` };
    case "unplug":
      return {
        ...down,
        manual:
          `Look at ${machine}. If it is dead or hung, ${unplugText}. ` +
          "Then confirm, which frees its pods and volumes. Confirming while it runs can corrupt their data",
      };
    case "confirmed":
      return {
        what: `${machine} is confirmed off: leave it unplugged`,
        why: blocked ?? "Lightsout is freeing its pods and volumes",
        manual: `Leave ${machine} unplugged and off until you are told that you may plug it in`,
      };
    case "plug-in":
      return {
        what: `${machine} is down${stuck}. You may plug it in`,
        why: pods.length === 0 ? "No pod waits for it any more" : "Lightsout could not free all of its pods",
        manual: `Repair ${machine} if necessary, plug it in and power it on. ${returnsByItself}`,
      };
  }
}

/** The manual step for VMs whose host is silent, so that nobody can stop or start them. */
export function vmFenceText(vms: string, host: string, stage: ManualFence["stage"], restartCommand?: string): string {
  const how = restartCommand === undefined ? "" : ` (${restartCommand})`;
  switch (stage) {
    case "check":
      return `Check the power, network cable and screen of ${host}, and start it if it is dead or hung${how}`;
    case "unplug":
      return (
        `Look at ${host}. If it is dead or hung, restart it${how}. If it stays down, unplug it, and check in Proxmox that no other host runs ${vms}. ` +
        "Then confirm each VM, which frees its pods and volumes. Confirming a running VM can corrupt their data"
      );
    case "confirmed":
      return `Leave ${host} off, and do not start ${vms} elsewhere, until you are told that you may`;
    case "plug-in":
      return `You may start ${host} now: repair it if necessary, plug it in and power it on`;
  }
}
