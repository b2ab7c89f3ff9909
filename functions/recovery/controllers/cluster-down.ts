import {
  bucketCopy,
  createSeenHealthy,
  dayMs,
  type LedgerEntry,
  lightsout,
  listed,
  minuteMs,
  type Place,
  type Problem,
  patienceMs,
  plural,
  powerRecord,
  type RuntimeContext,
  silentHostOf,
} from "#events";
import { quorumLoss } from "../../control-plane/controllers/etcd-problems.ts";
import { apiOutageRecord, lastEtcdReading, type MemberState } from "../../shared/records/control-plane.ts";
import { hasMajority } from "../../shared/rules/etcd.ts";

/** For this long after its host has returned, a VM may be booting although no start is recorded yet. */
const guestBootMs = 2 * minuteMs;

/** Adds the control planes that do not respond, and what happens to each. */
function withSilent(
  problem: Problem,
  silent: readonly (readonly [string, MemberState])[],
  waitsForHost: (machine: string) => boolean,
): Problem {
  const machines = silent.map(([machine]) => machine);
  if (machines.length === 0) return problem;
  const runs = new Set(silent.flatMap(([, { recoveredBy }]) => recoveredBy ?? []));
  // A forced power cycle would interrupt the boot of a machine that has started, or is being recovered.
  const waiting = silent.flatMap(([machine, { isBooting, recoveredBy }]) => (recoveredBy === undefined && !isBooting ? machine : []));
  // A VM cannot be switched without its host, and boots when the host returns.
  const { guests = [], others: [unattended] = [] } = Object.groupBy(waiting, (machine) => (waitsForHost(machine) ? "guests" : "others"));
  const askedBy = silent.find(([, { awaits }]) => awaits === "approval")?.[1].proposal?.run;
  const { hands: _, ...withoutHands } = problem;
  return {
    ...(unattended === undefined ? withoutHands : problem),
    machines,
    ...(askedBy !== undefined && { askedBy }),
    // A whole startup delay has passed, so this is not a short interruption, and the problem is listed at once.
    ...(silent.some(([, { awaits, hasLasted }]) => hasLasted && awaits !== "grace") && { afterMs: 0 }),
    // While the approval request is open, it represents this outage on the attention list. A problem that is already listed stays.
    ...(silent.every(([, { awaits }]) => awaits === "approval") && { afterMs: dayMs }),
    what: `The Kubernetes API is not responding, nor ${plural(machines.length, "is the control plane", "are the control planes")} ${listed(machines)}`,
    why: [problem.why ?? [], silent.map(([machine, { note }]) => `${machine}: ${note}`)].flat().join(". "),
    commands: [
      ...[...runs].map((run) => lightsout("show", run)),
      ...guests.slice(0, 1).map((vm) => lightsout("why", vm)),
      ...problem.commands,
      ...(unattended === undefined ? [] : [lightsout("power cycle", unattended, "--hard", "--confirm", unattended)]),
    ],
  };
}

/** The problem of a cluster whose API does not answer. If Lightsout has shut down so many control planes that etcd stops, that is the cause. */
export async function clusterDown(
  { clock, picture }: Pick<RuntimeContext, "clock" | "picture">,
  placeOf: (machine: string) => Place | undefined,
): Promise<Problem> {
  const etcd = await lastEtcdReading({ clock, picture });
  const loss = etcd && quorumLoss(etcd);
  const unexplained: Problem = {
    kind: "cluster",
    severity: "urgent",
    what: "The Kubernetes API is not responding, so Lightsout cannot detect failed machines",
    hands: "Check the control planes, and the network between them and Lightsout",
    ...(loss !== undefined && {
      why: loss,
      hands: "Restore etcd quorum: bring back the missing members, and check the network between them",
    }),
    machines: [],
    commands: [lightsout("doctor")],
    afterMs: patienceMs,
  };
  const isControlPlane = (machine: string): boolean => placeOf(machine)?.role === "control-plane";
  const ledger = [...(await picture.records<LedgerEntry>("ledger")).values()].map(({ value }) => value);
  const off = ledger.filter(({ machine, want }) => want === "off" && isControlPlane(machine));
  const outage = await apiOutageRecord.inPicture(picture);
  const isMeantOff = (name: string): boolean => off.some(({ machine }) => machine === name);
  const silent = Object.entries(outage?.members ?? {}).filter(([name, { note }]) => note !== undefined && !isMeantOff(name));
  const seen = await bucketCopy(picture, "seen");
  const waitsForHost = (name: string): boolean => {
    const power = powerRecord.in(seen, name);
    const hasJustReturned = Math.abs(clock.now() - Date.parse(power?.hostOutage?.endedAt ?? "")) < guestBootMs;
    return hasJustReturned || (!placeOf(name)?.mains && silentHostOf(power) !== undefined);
  };
  if (off.length === 0) return withSilent(unexplained, silent, waitsForHost);
  const names = off.map(({ machine }) => machine).toSorted();
  const served = await createSeenHealthy(await picture.read(), clock).all();
  const all = new Set([...names, ...served.keys().filter(isControlPlane)]);
  if (hasMajority(all.size - off.length, all.size)) return withSilent(unexplained, silent, waitsForHost);

  const { hands: _, ...problem } = unexplained;
  const shed = off.flatMap(({ machine, shed }) => (shed ? machine : [])).toSorted();
  if (2 * (off.length - shed.length) >= all.size) {
    const why = `Too many control planes are meant to be off: ${listed(names)}`;
    return { ...problem, why, commands: [lightsout("why", names[0]), ...problem.commands] };
  }
  return {
    ...problem,
    // With its own subject here, the general API problem starts a new delay when the machines boot again. The UPS's problem is the urgent
    // one.
    subject: "shut-down",
    severity: "normal",
    what: `The Kubernetes API is down because Lightsout shut down ${listed(shed)} during a power failure`,
    why: "Lightsout starts the machines again when the UPS reports stable utility power and a recharged battery",
    commands: [lightsout("why", shed[0])],
  };
}
