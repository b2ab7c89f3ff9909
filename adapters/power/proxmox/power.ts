import {
  type ActVerb,
  admit,
  type Clock,
  compareIdentity,
  DeviceError,
  type DeviceErrorCode,
  explain,
  ignoreDeviceFailure,
  isAtLeast,
  type Permit,
  UnsupportedError,
} from "#events";
import type { DrivenMachine } from "../driver.ts";
import { type Fields, text } from "../fields.ts";
import type { BootTarget, Capability, Power, Receipt, SelfDescribing } from "../port.ts";
import { basicPower } from "../unsupported.ts";
import { aboutVm, maySetBoot, rightsOf } from "./about.ts";
import { type Api, changedNothing, isLocked, isTemporary } from "./api.ts";
import { overrideOf, planBoot } from "./boot.ts";
import { type Nodes, pathOfVm, type VmAccess, type VmAnswer } from "./nodes.ts";
import { placementIn, readHosts } from "./placement.ts";
import { readMembership } from "./resources.ts";
import { haState, identityOf, powerOf, whyBusy } from "./vm.ts";

export interface ProxmoxOptions extends VmAccess {
  readonly clock: Clock;
  readonly expect: Omit<DrivenMachine, "name">;
  /** Shared by all VMs that are reached with the same address and token. */
  readonly nodes: Nodes;
}

const always = ["on", "off", "graceful-off", "prove-off", "reset", "identity"] as const;
export const proxmoxCan: readonly Capability[] = [...always, "boot-once", "keeps-on"];

/** A task that has not ended after this many polls is no longer followed. The act then reads the power, as it does in any case. */
const taskPolls = 10;
const taskPollMs = 500;
/** How long Proxmox waits for a guest to shut down. After that its HA stops the VM by force. */
const shutdownSeconds = 240;

const noQuorum = "Proxmox has no quorum, so it could not start the VM again";

/** `undefined` if the token may not read the quorum. A host outside a cluster is not asked. */
const hasQuorum = async ({ api, host }: VmAnswer, signal: AbortSignal | undefined): Promise<boolean | undefined> =>
  host.address !== undefined || (await readMembership(api, signal))?.isQuorate;

/** Power control of one VM of Proxmox VE. Sends nothing before its first call. */
export function createProxmoxPower(options: ProxmoxOptions): Power & SelfDescribing {
  const { addresses, clock, expect, machine, nodes, vmid } = options;
  const read = (path: string, signal?: AbortSignal) => nodes.read(options, path, signal);
  const status = async (signal?: AbortSignal) => (await read("/status/current", signal)).data;
  const config = async (signal?: AbortSignal) => (await read("/config", signal)).data;
  const rights = async (api: Api, signal?: AbortSignal) => rightsOf(await api.get(`/access/permissions?path=/vms/${vmid}`, signal), vmid);
  const refusal = (code: DeviceErrorCode, operation: ActVerb, why: string, hint: string) =>
    new DeviceError(code, { target: machine, operation, effect: "none" }, why, { hint });

  /** Reads the configuration for an act. A deleted VM's number is given to the next new one, so the uuid is compared each time. */
  const identified = async (permit: Permit, verb: ActVerb) => {
    admit(permit, machine, verb);
    const found = await read("/config", permit.signal);
    const { serial, uuids } = identityOf(found.data);
    const { differs } = compareIdentity(expect, { uuid: uuids[0], serial });
    if (differs === undefined) return found;
    throw refusal("LO_BMC_IDENTITY", verb, `VM ${vmid} is another machine: it has ${differs}`, "Check its bmc.vmid and its uuid");
  };

  /** How the task ended: `OK` or its error. `undefined` if it still runs, or cannot be read. */
  const follow = async ({ api, host }: VmAnswer, task: string, signal: AbortSignal, polls: number): Promise<string | undefined> => {
    for (let poll = 1; ; poll += 1) {
      const now = await api.get(`/nodes/${encodeURIComponent(host.name)}/tasks/${encodeURIComponent(task)}/status`, signal);
      if (text(now, "status") === "stopped") return text(now, "exitstatus");
      if (poll === polls) return undefined;
      await clock.sleep(taskPollMs, signal);
    }
  };

  const press = async (permit: Permit, verb: ActVerb, command: string, until?: "on" | "off"): Promise<Receipt> => {
    const { signal } = permit;
    await identified(permit, verb);
    const found = await read("/status/current", signal);
    const { api, data: before, host } = found;
    const { raw, state } = powerOf(before);
    if (state === until) return { did: "already", answer: `VM ${vmid} is ${raw}` };
    if (verb === "reset" && state === "off") throw refusal("LO_BMC_REFUSED", verb, "the machine is off", "Power it on instead");
    const lock = text(before, "lock");
    // A start resumes a VM that hibernates.
    if (lock !== undefined && !(lock === "suspended" && command === "start"))
      throw refusal("LO_BMC_BUSY", verb, `Proxmox has locked VM ${vmid} (${lock})`, "Try again when its task has ended");

    const body = await parametersOf(command, found, signal);
    const task = String(await api.change("POST", `${pathOfVm(host.name, vmid)}/status/${command}`, body, permit));
    // A shutdown's task lasts as long as the shutdown.
    const ended = await follow(found, task, signal, command === "shutdown" ? 1 : taskPolls).catch(() => undefined);
    const answer = `${command} of VM ${vmid} on ${host.name}: ${ended ?? "started"}`;
    if (ended === undefined || /^(OK|WARNINGS)/.test(ended)) return { did: "sent", answer };
    const effect = changedNothing(ended) ? "none" : "unknown";
    const now = effect === "none" ? await status(signal).catch(ignoreDeviceFailure) : undefined;
    if (until !== undefined && powerOf(now).state === until) return { did: "already", answer };
    throw new DeviceError(isLocked(ended) ? "LO_BMC_BUSY" : "LO_BMC_REFUSED", { target: machine, operation: verb, effect }, answer, {
      hint: `See the log of task ${task} in Proxmox`,
      isTemporary: isTemporary(ended),
    });
  };

  const parametersOf = async (command: string, { api, data: before }: VmAnswer, signal: AbortSignal): Promise<Fields> => {
    if (command !== "stop") return command === "shutdown" ? { timeout: shutdownSeconds } : {};
    // A shutdown that the guest ignores keeps a stop waiting. From 8.2 on the stop can end it. Older versions refuse the parameter, and all
    // versions refuse it under HA (qemu-server, PVE/API2/Qemu.pm, vm_stop).
    if (haState(before) !== undefined) return {};
    return isAtLeast(text(await api.get("/version", signal), "version"), 8, 2) ? { "overrule-shutdown": 1 } : {};
  };

  const bootOnce = async (permit: Permit, target: BootTarget): Promise<Receipt> => {
    const { api, data: before, host } = await identified(permit, "boot-once");
    const was = overrideOf(before);
    if (was.target === target) return { did: "already", answer: was.raw };
    const change = target === "pxe" || target === "disk" || target === "none" ? planBoot(before, target, expect.macs) : undefined;
    if (!change) throw new UnsupportedError(machine, "boot-once", `Lightsout cannot boot VM ${vmid} from ${target}`);
    await api.change("PUT", `${pathOfVm(host.name, vmid)}/config`, change, permit);
    const now = await config(permit.signal).then(overrideOf, (error: unknown) => ({ target: undefined, raw: explain(error) }));
    if (now.target === target) return { did: "sent", answer: `${now.raw}, was ${was.raw}` };
    const about = { target: machine, operation: "boot-once", effect: "unknown" } as const;
    throw new DeviceError("LO_BMC_REFUSED", about, `the boot order was accepted, but reads back: ${now.raw}`);
  };

  return basicPower({
    machine,
    async capabilities(signal) {
      const can = new Set<Capability>(always);
      const { api, data } = await read("/status/current", signal);
      if (haState(data) !== undefined) can.add("keeps-on");
      if (maySetBoot(await rights(api, signal))) can.add("boot-once");
      return can;
    },
    async state(signal) {
      const { data, host } = await read("/status/current", signal);
      return { ...powerOf(data), host };
    },
    placement: async (signal) => placementIn(await nodes.listAfresh(options, signal), options),
    hosts: async (signal) => readHosts(await nodes.listAfresh(options, signal), options, signal),
    identity: async (signal) => identityOf(await config(signal)),
    on: (permit) => press(permit, "power-on", "start", "on"),
    off: (permit, how) => (how === "hard" ? press(permit, "force-off", "stop", "off") : press(permit, "power-off", "shutdown", "off")),
    reset: (permit) => press(permit, "reset", "reset"),
    bootOnce,
    bootOverride: async (signal) => overrideOf(await config(signal)),
    async activity(signal) {
      const found = await read("/status/current", signal);
      const { raw, state } = powerOf(found.data);
      // The fence of a stopped VM sends nothing, so only its start has to wait for the quorum.
      const busy = whyBusy(found.data) ?? (state !== "off" && (await hasQuorum(found, signal)) === false ? noQuorum : undefined);
      return { firmwareUpdate: false, ...(busy !== undefined && { busy }), raw };
    },
    async about(signal) {
      const found = await read("/status/current", signal);
      const cluster = { host: found.host, isQuorate: await hasQuorum(found, signal), hasOtherAddresses: addresses.hasOthers() };
      return aboutVm({ ...cluster, vmid, status: found.data, config: await config(signal), rights: await rights(found.api, signal) });
    },
    close: () => addresses.close(),
  });
}
