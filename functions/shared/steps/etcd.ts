import type { EtcdMember } from "#adapters/os/port.ts";
import { type Act, DeviceError, explain, ignoreDeviceFailure, LightsoutError, type Observation, RefusedError, type Step } from "#events";
import type { Ports } from "../define/define.ts";
import { controlPlanesOf, etcdOf, pictureOf } from "../probes/etcd-picture.ts";
import { type EtcdHealth, judgeEtcd, memberNameOf } from "../rules/etcd.ts";
import { mustBeOff } from "./off.ts";

/** The members of etcd, from whichever other control plane answers first. Throws if none answers. */
async function membersElsewhere(
  machine: string,
  ports: Ports,
  signal?: AbortSignal,
): Promise<{ from: string; members: readonly EtcdMember[] }> {
  const others = controlPlanesOf(ports).filter((name) => name !== machine);
  try {
    return await Promise.any(others.map(async (from) => ({ from, members: await ports.talos.of(from).etcd.members(signal) })));
  } catch (error) {
    const silent = error instanceof AggregateError ? error.errors.map(explain).join("; ") : explain(error);
    const about = { target: machine, operation: "find its etcd member", effect: "none" } as const;
    throw new DeviceError(
      "LO_TALOS_UNREACHABLE",
      about,
      `no other control plane reports the members of etcd: ${silent || "there is none"}`,
    );
  }
}

/** The etcd member of a machine; `null` if it has none. */
export type OwnMember = { readonly id: string; readonly name: string } | null;

/**
 * Finds the machine's etcd member. Refuses the last voter: wiping it would wipe the cluster.
 */
export async function findMember(machine: string, ports: Ports, signal?: AbortSignal): Promise<OwnMember> {
  if (ports.inventory.machine(machine).role !== "control-plane") return null;
  if (controlPlanesOf(ports).length < 2) throw lastMember(machine);
  const { members } = await membersElsewhere(machine, ports, signal);
  const own = memberNameOf(ports.inventory.machine(machine), members);
  const mine = members.find(({ name }) => name === own);
  if (mine && members.every(({ learner, name }) => learner || name === own)) throw lastMember(machine);
  return mine ? { id: mine.id, name: mine.name } : null;
}

/** Refuses to wipe a machine that has joined etcd again, as it does whenever it starts. */
export async function requireNoMember(machine: string, ports: Ports, signal: AbortSignal): Promise<void> {
  const member = await findMember(machine, ports, signal);
  if (!member) return;
  throw new RefusedError(`${machine} has joined etcd as member ${member.id} while this run waited`, {
    hint: "Nothing was wiped. Repeat the command",
  });
}

const lastMember = (machine: string) =>
  new RefusedError(`${machine} holds the only copy of etcd: wiping it would destroy the cluster`, {
    hint: "Nothing was done. Take a snapshot, wipe it by hand, install it and restore it: docs/how-to/control-plane.md#restore-etcd",
  });

/** Whether the machine's member is healthy enough to leave etcd by itself. */
export async function canLeaveEtcd(machine: string, { talos }: Ports, signal: AbortSignal): Promise<boolean> {
  const { etcd } = talos.of(machine);
  const status = await etcd.status(signal).catch(ignoreDeviceFailure);
  return status?.errors.length === 0 && status.leader !== undefined;
}

/** Makes the member leave etcd and delete its data while the machine still runs. */
export const leaveEtcd = (machine: string, member: NonNullable<OwnMember>, ports: Ports): Act => ({
  machine,
  verb: "etcd-remove-member",
  observe: (signal) => isGone(machine, member, ports, signal),
  perform: async (permit) => (await ports.talos.of(machine).etcd.leave(permit)).answer,
  timeout: "6m",
  settle: "7m",
  every: "5s",
  patient: true,
  undo: `talosctl -n ${machine} reboot`,
});

/**
 * Makes another control plane remove the member of a machine that is off and does not answer. With `staysOn`, the caller checks instead
 * that the machine's etcd does not serve.
 */
export const removeDeadMember = (machine: string, member: NonNullable<OwnMember>, ports: Ports, { staysOn = false } = {}): Act => ({
  machine,
  verb: "etcd-remove-member",
  observe: (signal) => isGone(machine, member, ports, signal),
  async perform(permit) {
    const [{ from }] = await Promise.all([
      membersElsewhere(machine, ports, permit.signal),
      staysOn || mustBeOff(machine, ports, permit.signal),
    ]);
    return (await ports.talos.of(from).etcd.removeMember(permit, { machine, ...member })).answer;
  },
  settle: "60s",
  patient: true,
  // A removed member cannot join again with its old data.
  undo: `lightsout rebuild ${machine}`,
});

async function isGone(machine: string, { id, name }: NonNullable<OwnMember>, ports: Ports, signal: AbortSignal): Promise<Observation> {
  const { from, members } = await membersElsewhere(machine, ports, signal);
  // A member that has left and joined again has another id.
  const there = members.some((member) => member.id === id || member.name === name);
  return { is: there ? "not-done" : "done", seen: `${from} lists ${members.map(({ name, id: other }) => name || other).join(", ")}` };
}

/** Whether etcd runs anywhere. For `cannot-tell`, `why` names the machine that gives no answer. */
export type Anywhere = { readonly is: "somewhere" | "nowhere" | "cannot-tell"; readonly why: string };

/**
 * Whether etcd runs on any control plane. It does not run on a machine that is off, waits for its first configuration, or has not started
 * etcd. For a machine that gives any other answer, or none, it is `cannot-tell`.
 */
export async function etcdAnywhere(ports: Ports, signal?: AbortSignal): Promise<Anywhere> {
  const answers = await Promise.all(controlPlanesOf(ports).map((machine) => etcdOn(machine, ports, signal)));
  return (
    answers.find(({ is }) => is === "somewhere") ??
    answers.find(({ is }) => is === "cannot-tell") ?? { is: "nowhere", why: "etcd is not running on any control plane" }
  );
}

/** Like `etcdAnywhere`, for one control plane. */
export async function etcdOn(machine: string, ports: Ports, signal?: AbortSignal): Promise<Anywhere> {
  const cannotTell = (why: string): Anywhere => ({ is: "cannot-tell", why: `${machine} does not report whether etcd runs (${why})` });
  try {
    const talos = ports.talos.of(machine);
    const { is, seen } = await talos.presence(signal);
    if (is === "ours" && (await talos.etcd.running(signal))) return { is: "somewhere", why: `etcd is running on ${machine}` };
    if (is === "ours") return { is: "nowhere", why: `etcd is not running on ${machine}` };
    if (is === "maintenance") return { is: "nowhere", why: `${machine} is waiting for a configuration` };
    const off = is === "silent" && (await ports.power.of(machine).state(signal)).state === "off";
    return off ? { is: "nowhere", why: `${machine} is off` } : cannotTell(seen);
  } catch (error) {
    return cannotTell(explain(error));
  }
}

/** Asks every control plane of the inventory for its etcd status, all at once. One that does not answer counts as not serving. */
export const etcdNow = async (ports: Ports, signal?: AbortSignal): Promise<EtcdHealth> =>
  judgeEtcd(await pictureOf(controlPlanesOf(ports), etcdOf(ports), signal));

/**
 * Makes a control plane transfer the leadership of etcd before it goes down, so that no election is needed. This is harmless and can be
 * repeated. If the machine is not the leader, cannot transfer the leadership or does not respond, the run continues: the quorum guard
 * decides whether the machine may go down at all.
 */
export async function forfeitLeadership(machine: string, step: Step, ports: Ports): Promise<void> {
  if (ports.inventory.machine(machine).role !== "control-plane") return;
  const transfer = async (signal: AbortSignal) => {
    try {
      const newLeader = await ports.talos.of(machine).etcd.forfeitLeadership(signal);
      return newLeader === undefined ? "it is not the leader" : `transferred to ${newLeader}`;
    } catch (error) {
      if (!(error instanceof DeviceError)) throw error;
      return `not transferred: ${explain(error)}`;
    }
  };
  try {
    await step.run("hand on the leadership of etcd", transfer, { attempts: 1 });
  } catch (error) {
    if (!(error instanceof LightsoutError && error.code === "LO_STEP_TIMEOUT")) throw error;
  }
}
