import type { ActVerb, Entry, Observation, PastAct } from "#events";
import { openObligations } from "#events";
import type { Ports } from "../define/define.ts";
import { outletStates } from "../probes/mains.ts";
import { bootIdIn } from "../rules/journals.ts";
import { hasOnlyOutlets } from "../rules/mains.ts";
import { etcdAnywhere, findMember } from "./etcd.ts";
import { lastInstaller, observeInstaller } from "./installer.ts";
import { forceOff, powerOn } from "./power.ts";
import { haltOs } from "./switch-off.ts";
import { leftBoot } from "./talos.ts";

// Finds out whether an action has taken effect when the journal has only its intent. The step that would normally observe the effect
// belongs to another revision of the function.

interface Look {
  readonly machine: string;
  /** The journal entries before the action's intent. */
  readonly before: readonly Entry[];
  readonly ports: Ports;
  readonly signal: AbortSignal;
}

type Observer = (look: Look) => Promise<Observation>;

const shows = (isDone: boolean, seen: string): Observation => ({ is: isDone ? "done" : "not-done", seen });

/**
 * Observes a shutdown. A machine that is still on may power off later, so that proves nothing. If no BMC responds, the only evidence is
 * that the machine has stopped responding.
 */
const shutDown: Observer = async ({ machine, ports, signal }) => {
  const silence = () => haltOs(machine, ports).observe(signal);
  if (hasOnlyOutlets(ports.inventory.machine(machine))) return await silence();
  const { is, seen } = await forceOff(machine, ports).observe(signal).catch(silence);
  return { is: is === "done" ? is : "cannot-tell", seen };
};

/**
 * Observes an outlet action. The pending cleanup `no-mains` lists the outlets that the run has turned off, in that order. Without that
 * cleanup, all outlets were off.
 */
const outlets =
  (to: "on" | "off"): Observer =>
  async ({ before, machine, ports, signal }) => {
    const marked = openObligations(before).find(({ kind }) => kind === "no-mains")?.outlets;
    const meant = to === "off" ? marked?.slice(-1) : marked;
    const states = (await outletStates(machine, ports, signal)).filter(({ name }) => meant?.includes(name) ?? true);
    const seen = states.map(({ name, raw, state }) => `${name} is ${state === "unknown" ? raw : state}`).join(", ");
    if (states.some(({ seems, state }) => (seems ?? state) === to)) return { is: "done", seen };
    return { is: states.length === 0 || states.some(({ state }) => state === "unknown") ? "cannot-tell" : "not-done", seen };
  };

const rebooted: Observer = async ({ before, machine, ports, signal }) => {
  const boot = bootIdIn(before);
  return boot === null ? { is: "cannot-tell", seen: "the run did not record a boot id" } : await leftBoot(machine, boot, ports, signal);
};

const observers: Partial<Record<ActVerb, Observer>> = {
  "power-on": ({ machine, ports, signal }) => powerOn(machine, ports).observe(signal),
  "force-off": ({ machine, ports, signal }) => forceOff(machine, ports).observe(signal),
  "power-off": shutDown,
  "os-shutdown": shutDown,
  async "os-reset"(look) {
    // A machine without a BMC restarts after its wipe.
    const { is, seen } = await look.ports.talos.of(look.machine).presence(look.signal);
    return is === "maintenance" ? { is: "done", seen } : await shutDown(look);
  },
  "mains-off": outlets("off"),
  "mains-on": outlets("on"),
  "os-reboot": rebooted,
  reset: rebooted,
  "service-restart": async () => ({ is: "done", seen: "the request may have arrived" }),
  async upgrade(look) {
    const left = await rebooted(look);
    // Without this pending cleanup, the machine ran a Talos version that restarts by itself after the installation.
    const onlyInstalls = openObligations(look.before).some(({ kind }) => kind === "pending-upgrade");
    return left.is === "not-done" && onlyInstalls ? observeInstaller(await lastInstaller(look.machine, look.ports, look.signal)) : left;
  },
  async cordon({ machine, ports, signal }) {
    const isCordoned = (await ports.cluster.node(machine, signal))?.unschedulable === true;
    return shows(isCordoned, isCordoned ? "unschedulable" : "not cordoned");
  },
  async "taint-out-of-service"({ machine, ports, signal }) {
    const isTainted = Boolean((await ports.cluster.node(machine, signal))?.outOfService);
    return shows(isTainted, isTainted ? "tainted" : "not tainted");
  },
  async "delete-node"({ machine, ports, signal }) {
    const node = await ports.cluster.node(machine, signal);
    return shows(!node, node ? `Node ${node.name} exists` : "no Node");
  },
  // A missing override proves nothing: a boot may have used it up, or the action may have been the one that cleared it.
  async "boot-once"({ machine, ports, signal }) {
    const { raw, target } = await ports.power.of(machine).bootOverride(signal);
    return { is: target === "none" ? "cannot-tell" : "done", seen: `boot override ${raw}` };
  },
  async configure({ machine, ports, signal }) {
    const usual = await ports.talos.of(machine).presence(signal);
    if (usual.is === "ours") return { is: "done", seen: usual.seen };
    // A Talos that runs in memory may wait at another address.
    const at = (await ports.netboot.arms.of(machine))?.talos;
    const { is, seen } = at === undefined ? usual : await ports.talos.of(machine, at).presence(signal);
    return { is: is === "maintenance" ? "not-done" : "cannot-tell", seen };
  },
  async bootstrap({ ports, signal }) {
    const { is, why } = await etcdAnywhere(ports, signal);
    return { is: is === "somewhere" ? "done" : "cannot-tell", seen: why };
  },
  async "etcd-remove-member"({ machine, ports, signal }) {
    const member = await findMember(machine, ports, signal);
    return shows(member === null, member ? `it is the etcd member ${member.id}` : "it is not an etcd member");
  },
};

/**
 * Checks the machine for the effect of an action. Changes to a Node or a configuration that only the original step could recognize are
 * reported as `cannot-tell`.
 */
export async function observePast(act: PastAct, before: readonly Entry[], ports: Ports, signal: AbortSignal): Promise<Observation> {
  const observe = observers[act.verb];
  if (!observe) return { is: "cannot-tell", seen: "another revision of the function sent this request, so its effect cannot be checked" };
  return await observe({ machine: act.machine, before, ports, signal });
}
