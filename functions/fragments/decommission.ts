import type { PodView } from "#adapters/cluster/port.ts";
import { type Act, type Json, RefusedError, type Step } from "#events";
import type { Ports } from "../define.ts";
import { bootPatience } from "../lost.ts";
import { untilItAnswers } from "./arm.ts";
import { agreedTo, type DiskPlan, demandAgreed, isAsShown, planDisks, whileAgreed } from "./disks.ts";
import { findMember, leaveEtcd, type Member, removeDeadMember } from "./etcd.ts";
import { demandNoErrors } from "./install.ts";
import { forfeitLeadership } from "./leadership.ts";
import { halfInstalled } from "./netboot.ts";
import { mustBeOff } from "./off.ts";
import { forceOff, powerOn, stayOff } from "./power.ts";
import { drain, takeOutOfService } from "./service.ts";
import { type Taken, takeSnapshot } from "./snapshot.ts";

type Wiping = Pick<Ports, "inventory" | "power" | "cluster" | "os" | "talos" | "configs" | "history" | "netboot" | "snapshots" | "storage">;

/** What was found on a machine that is to be wiped. */
export type Found = {
  /** Its kubelet reports, so the machine can be drained. */
  readonly serves: boolean;
  /** Its Talos answers as a member of our cluster. */
  readonly answers: boolean;
  readonly disks: DiskPlan;
  /** Its pods, without DaemonSet and mirror pods. Pods that cannot be replaced elsewhere say why. */
  readonly pods: readonly string[];
  readonly member: Member;
} & { readonly [key: string]: Json | undefined };

/** Looks at a machine before anything is done to it. Refuses a machine that must not be wiped. */
async function lookBeforeWiping(machine: string, ports: Wiping, signal?: AbortSignal): Promise<Found> {
  // If the BMC does not answer, the machine could be taken down but not brought back.
  await ports.power.of(machine).state(signal);
  const disks = await planDisks(machine, ports, signal);
  const node = await ports.cluster.node(machine, signal);
  const pods = await ports.cluster.pods(machine, signal);
  const { role } = ports.inventory.machine(machine);
  return {
    serves: node?.ready === "true" || node?.ready === "false",
    answers: (await ports.talos.of(machine).presence(signal)).is === "ours",
    disks,
    pods: pods.filter((pod) => !pod.daemonSet && !pod.mirror).map(podLine),
    member: role === "control-plane" ? await findMember(machine, ports, signal) : null,
  };
}

const podLine = ({ namespace, name, irreplaceable }: PodView) => `${namespace}/${name}${irreplaceable ? ` (${irreplaceable})` : ""}`;

/** How many pods the question names. The plan names all. */
const shown = 8;

/** Has a person agree to a wipe, and returns what is on the machine then. */
export const agreeToWipe = (machine: string, step: Step, ports: Wiping): Promise<Found> =>
  agreedTo(
    { name: "look at what would be wiped", read: (signal) => lookBeforeWiping(machine, ports, signal) },
    "wipe it",
    (found, name) => askToWipe(machine, found, name, step, ports),
    // Whoever agreed to wipe a dead machine has not agreed to stop what it runs by now.
    (shown, now) => isAsShown(shown.disks, now.disks) && (shown.serves || !now.serves),
    step,
  );

/**
 * Asks a person to agree to exactly this wipe. For a machine that is declared disposable nobody is asked, unless the site demands a second
 * person.
 */
async function askToWipe(machine: string, found: Found, name: string, step: Step, ports: Pick<Ports, "inventory">): Promise<void> {
  const { disposable, role } = ports.inventory.machine(machine);
  const { disks, pods } = found;
  const unread = disks.unread === undefined ? "" : ` Its disks could not be read: ${disks.unread}.`;
  const more = pods.length > shown ? ` and ${pods.length - shown} more` : "";
  const running = pods.length === 0 ? "" : ` Pods on it: ${pods.slice(0, shown).join(", ")}${more}.`;
  const ask = `Wipe ${machine} (${role}) and install Talos ${disks.version} on ${disks.wiped}?${unread}${running}`;
  const plan = { machine, role, version: disks.version, disks, pods };
  await step.approve(name, { ask, plan, within: "24h", kinds: ["wipes"], needed: !disposable });
}

/**
 * Checks that the cluster can do without the machine. Storage must be healthy. If its pods do not fit elsewhere, a person may decide to go
 * on.
 */
export async function demandSpare(machine: string, { serves, answers }: Found, step: Step, ports: Wiping): Promise<void> {
  // If the machine is already away, storage loses nothing more.
  if (serves || answers) await step.read("storage can do without it", (signal) => healthyStorage(machine, ports, signal));
  if (!serves) return;
  const room = await step.read("find room for its pods", async (signal) => ({ ...(await ports.cluster.spareCapacity(machine, signal)) }));
  if (room.fits) return;
  const ask = `The pods of ${machine} do not fit on other Nodes: ${room.why}. Stop them and continue?`;
  await step.approve("go on without room", { ask, plan: { machine, room }, within: "24h" });
}

async function healthyStorage(machine: string, ports: Wiping, signal: AbortSignal): Promise<string> {
  const { healthy, why } = await ports.storage.health(signal);
  if (healthy) return why;
  throw new RefusedError(`${machine} cannot be taken down while storage is not healthy: ${why}`, {
    hint: "Nothing was done. Try again later",
  });
}

/**
 * Takes a machine out of service, removes it from etcd and switches it off. A working etcd member leaves by itself. If the machine does not
 * answer or its etcd is broken, its member is removed once the machine is proven off.
 */
export async function decommission(
  machine: string,
  { serves, disks }: Found,
  snapshot: Taken | undefined,
  step: Step,
  ports: Wiping,
): Promise<void> {
  await takeOutOfService(machine, step, ports, !serves);
  if (disks.unread !== undefined) await restartToRead(machine, step, ports);
  await step.read("see that it may still be wiped", (signal) => demandUnchanged(machine, disks, ports, signal));
  // Guards may have held the run back for hours, in which a dead machine may have come back, and joined etcd again.
  const now = await step.read("see whether it serves, and its etcd member", (signal) => lookBeforeWiping(machine, ports, signal));
  if (!serves && now.serves) await drain(machine, step, ports);
  const { member } = now;
  const able = await step.read("see what it can do by itself", (signal) => abilities(machine, ports, signal));
  if (member && able.leave) {
    await forfeitLeadership(machine, step, ports);
    await leaveSoonAfter(snapshot, "leave etcd", whileAgreed(leaveEtcd(machine, member, ports), disks, ports), step, ports);
  }
  if (able.wipe) await step.act("wipe its system disk", whileAgreed(wipeBySelf(machine, ports), disks, ports));
  else await step.act("power off", whileAgreed(forceOff(machine, ports), disks, ports));
  await stayOff(machine, step, ports, able.wipe ? "wipe its system disk" : "power off");
  if (!member || able.leave) return;
  const remove = { ...removeDeadMember(machine, member, ports), leaves: halfInstalled(machine) };
  await leaveSoonAfter(snapshot, "take its dead member out of etcd", remove, step, ports);
}

/**
 * Restarts a machine whose Talos does not answer, from its own disk. If it has only hung, its disks can be read afterwards, before anything
 * is written to them. If it does not answer even so, what a person agreed to without knowing the disks counts.
 */
async function restartToRead(machine: string, step: Step, ports: Wiping): Promise<void> {
  const off = "switch it off, to read its disks";
  await step.act(off, forceOff(machine, ports));
  await step.sleep("let it be off, before its disks are read", ports.inventory.machine(machine).offFor, { since: off });
  await step.run("see that it is really off", (signal) => mustBeOff(machine, ports, signal), { attempts: untilItAnswers });
  await step.act("switch it on, to read its disks", powerOn(machine, ports));
  const answers = async (signal: AbortSignal) => ["ours", "maintenance"].includes((await ports.talos.of(machine).presence(signal)).is);
  await step.until("its disks can be read", answers, { every: "5s", within: bootPatience(machine, ports), planned: true });
}

/** A snapshot that is older than this is taken again before a member leaves etcd. */
const oldMs = 3_600_000;

/** Takes a member out of etcd. Guards may hold the act back until the snapshot is old. Then another one is taken first. */
async function leaveSoonAfter(snapshot: Taken | undefined, name: string, leave: Act, step: Step, ports: Wiping): Promise<void> {
  let at = snapshot?.at;
  for (let times = 1; ; times += 1) {
    const again = times === 1 ? "" : ` (${times})`;
    const old = "the snapshot has become too old";
    const { seen } = await step.act(`${name}${again}`, {
      ...leave,
      async before(signal) {
        // Snapshots of earlier versions do not say when they were taken.
        if (at !== undefined && ports.history.ago(at) > oldMs) return { is: "done", seen: old };
        return (leave.before ?? leave.observe)(signal);
      },
    });
    if (seen !== old) return;
    at = (await takeSnapshot(step, ports, ` (${times + 1})`)).at;
  }
}

/** People may take hours to agree, and so may guards. Check that what was agreed to is still true. */
async function demandUnchanged(machine: string, agreed: DiskPlan, ports: Wiping, signal: AbortSignal): Promise<void> {
  await demandNoErrors(machine, ports);
  demandAgreed(machine, agreed, await planDisks(machine, ports, signal, { agreed }));
}

/**
 * Whether the machine's etcd can leave by itself, and whether its Talos can and must wipe the disk. It must if the machine boots from an
 * image.
 */
async function abilities(machine: string, ports: Wiping, signal: AbortSignal): Promise<{ leave: boolean; wipe: boolean }> {
  const talos = ports.talos.of(machine);
  if ((await talos.presence(signal)).is !== "ours") return { leave: false, wipe: false };
  const isHealthy = async () => {
    const { errors, leader } = await talos.etcd.status(signal);
    return errors.length === 0 && leader !== undefined;
  };
  return { leave: await isHealthy().catch(() => false), wipe: ports.netboot.way(machine).by === "media" };
}

/** The image does not start if Talos is installed on the disk. So the machine wipes itself first, and switches itself off. */
const wipeBySelf = (machine: string, ports: Pick<Ports, "power" | "talos">): Act => ({
  machine,
  verb: "os-reset",
  async before(signal) {
    const { state, raw } = await ports.power.of(machine).state(signal);
    return { is: state === "on" ? "not-done" : "cannot-tell", seen: `power ${raw}` };
  },
  async observe(signal) {
    const { state, raw } = await ports.power.of(machine).state(signal);
    return { is: state === "off" ? "done" : "cannot-tell", seen: `power ${raw}` };
  },
  perform: async (permit) =>
    (await ports.talos.of(machine).reset(permit, { graceful: false, reboot: false, wipe: { what: "system-disk" } })).answer,
  settle: "10m",
  every: "5s",
  undo: `lightsout power on ${machine}`,
  leaves: halfInstalled(machine),
});
