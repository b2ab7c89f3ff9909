import { causeText, type Diagnosis, type DiagnosisCode } from "#adapters/operator/port.ts";
import { type AmendEntries, type Found, filterAsync, listed, type NewEntry, shellWord } from "#events";
import { isRecovering, type MachineFacts } from "../fleet/status.ts";
import { isBeyondRecovery } from "../rules/diagnosis.ts";
import { attemptsFor } from "../rules/repair.ts";
import { type Diagnosed, type DiagnosisSources, readDiagnosed } from "./diagnoses.ts";

/** A machine that has not served for this long is listed, whatever works on it. The list is up to three minutes behind. */
const overdueMs = 12 * 60_000;
/** The kinds of entries that say that their machines are down, or that what should bring them back waits. */
const aboutOutages = new Set([
  "quarantine",
  "lost",
  "off",
  "cut",
  "node",
  "before",
  "control-plane",
  "old-etcd",
  "question",
  "parked",
  "held",
  "behind",
  "freeze",
  "storm",
  "repair",
]);
/** These say what a run waits for, and not what is wrong with its machine. Their advice is about the wait. */
const aboutWaits = new Set(["held", "behind", "freeze", "question", "parked"]);
/** The kinds of entries that say why GPUs are missing. */
const aboutGpus = new Set(["gpu-fault", "gpu-aside"]);
/** The kinds of entries that say that a machine is down, and that nothing can switch it. Any other cause needs its own advice. */
const aboutSwitches = new Set(["bmc-lost", "outlets-lost"]);
/** These say no more than that a machine is down. */
const plain: readonly DiagnosisCode[] = ["silent", "off", "no-node"];
/** So many causes fit into another entry. */
const maxCauses = 3;
/** An entry about more machines than this stays urgent, even if others do their work. */
const maxCovered = 3;

const kindOf = ({ id }: NewEntry): string => id.split("/", 1)[0] ?? "";
const saysDown = (entry: NewEntry): boolean => !aboutWaits.has(kindOf(entry)) && kindOf(entry) !== "quarantine";
/** Whether the entry tells all that the diagnosis does. A control plane stays "lost" during its whole recovery, even if it is off. */
const tellsAll = (entry: NewEntry, one: Diagnosed): boolean =>
  isPlain(one) && saysDown(entry) && !(one.diagnosis.code === "off" && kindOf(entry) === "control-plane");
const nameOf = ({ facts }: Diagnosed): string => facts.machine.name;
const isPlain = ({ diagnosis }: Diagnosed): boolean => plain.includes(diagnosis.code);
const isMisconfigured = ({ diagnosis }: Diagnosed): boolean => diagnosis.code === "configuration-failed";
const lacksEtcd = ({ diagnosis }: Diagnosed): boolean => diagnosis.code === "etcd-unhealthy" || diagnosis.subject === "etcd";
const comesAndGoes = ({ code }: Diagnosis): boolean => code === "flapping" || code === "restarting";
const isForRepair = ({ diagnosis: { remedy } }: Diagnosed): boolean => remedy !== undefined && remedy.level !== "hands";
const idOf = (one: Diagnosed): string => [isPlain(one) ? "down" : "sick", one.diagnosis.code, one.diagnosis.subject ?? []].flat().join("/");
const isOverdue = ({ health, now }: MachineFacts): boolean => now - (health?.trouble?.downSince ?? now) >= overdueMs;

/**
 * Puts the diagnoses on the list of what needs a person. A machine that another entry names as down gets its cause into that one. The
 * others get one entry for each cause.
 */
export function findSick(sources: DiagnosisSources, isCovered?: (machine: string) => Promise<boolean>): AmendEntries {
  return async ({ due, pending, raised }) => {
    const { cluster } = sources.ports;
    // While the cluster does not answer, nothing is known to be over.
    if (!cluster.absent && !cluster.seen()?.reachable) return undefined;
    const sick = await readDiagnosed(sources);
    const told = new Set<Diagnosed>();
    const about = (entry: NewEntry) => {
      const kind = kindOf(entry);
      // News reaches nobody, and offers no repair.
      if (entry.severity === "news" && (aboutGpus.has(kind) || aboutWaits.has(kind))) return [];
      const isAbout = sick.size > 0 && [aboutOutages, aboutGpus, aboutSwitches].some((kinds) => kinds.has(kind));
      const all = isAbout ? entry.machines.flatMap((name) => sick.get(name) ?? []) : [];
      if (aboutSwitches.has(kind)) return all.filter(isPlain);
      return aboutGpus.has(kind) ? all.filter(({ diagnosis }) => diagnosis.code === "gpus-missing") : all;
    };
    const amended = new Map<string, NewEntry>();
    for (const entry of due) {
      if (kindOf(entry) === "left" || kindOf(entry) === "order") amended.set(entry.id, afterItsCause(entry, sick));
      const all = about(entry);
      const isWorthAdding = (one: Diagnosed) =>
        !tellsAll(entry, one) && (one.diagnosis.lasting || one.facts.health?.os !== undefined || isOverdue(one.facts));
      // A cause that does not fit gets an entry of its own.
      const causes = [...Map.groupBy(all.filter(isWorthAdding), idOf).values()].slice(0, maxCauses);
      for (const one of [...all.filter((one) => isPlain(one) && !isWorthAdding(one)), ...causes.flat()]) told.add(one);
      if (all.length === 0 || aboutGpus.has(kindOf(entry))) continue;
      // The question of a repair takes the place of its machine's entry, and is no less urgent.
      const asksAbout = kindOf(entry) === "question" ? causes.flat().filter((one) => !isPlain(one)) : [];
      const severity = (await isMissed(asksAbout, isCovered)) ? "urgent" : entry.severity;
      amended.set(entry.id, withCauses({ ...entry, severity }, all, causes));
    }
    for (const entry of due) {
      const misconfigured = entry.machines.flatMap((name) => sick.get(name) ?? []).filter(isMisconfigured);
      if (misconfigured.length > 0) amended.set(entry.id, withoutRestarts(amended.get(entry.id) ?? entry, misconfigured));
    }
    for (const one of raised.flatMap(about)) if (isPlain(one)) told.add(one);
    // What comes and goes may keep another entry pending for ever.
    for (const one of pending.flatMap(about))
      if (!isOverdue(one.facts) && !isMisconfigured(one) && !comesAndGoes(one.diagnosis)) told.add(one);
    const groups = Map.groupBy(
      [...sick.values()].filter((one) => !told.has(one) && needsPerson(one)),
      // Machines that no repair helps any more need other advice.
      (one) => `${idOf(one)}${isForRepair(one) && one.diagnosis.next.command === undefined ? "/by-hand" : ""}`,
    );
    const found = await Promise.all([...groups].map(async ([id, group]) => entryOf(id, group, await isMissed(group, isCovered))));
    return { amended, found: found.flat() };
  };
}

/** `power on` removes a cordon and completes an order only on a machine that serves, and would take over the repair that gets it there. */
function afterItsCause(entry: NewEntry, sick: ReadonlyMap<string, Diagnosed>): NewEntry {
  const [machine = ""] = entry.machines;
  const one = sick.get(machine);
  if (!one || entry.commands[0] !== `lightsout power on ${machine}`) return entry;
  // The marks on a machine without a Node can go at once.
  const isTooEarly = kindOf(entry) === "left" ? !isPlain(one) && one.facts.node : !isPlain(one) || isForRepair(one);
  if (!isTooEarly) return entry;
  const why = [entry.why, `power on helps only when this is mended: ${one.diagnosis.summary}`].filter(Boolean).join(" · ");
  return { ...entry, why, commands: [`lightsout why ${machine}`, ...entry.commands] };
}

/** Removes the commands that would power-cycle machines whose next boot fails in the same way. */
function withoutRestarts(entry: NewEntry, misconfigured: readonly Diagnosed[]): NewEntry {
  const names = misconfigured.map(nameOf);
  const restarts = new Set(
    names.flatMap((name) => [`lightsout recover ${name}`, `lightsout power cycle ${name}`, `lightsout power cycle ${name} --hard`]),
  );
  const others = entry.commands.filter((command) => !restarts.has(command));
  return others.length === entry.commands.length
    ? entry
    : { ...entry, commands: [...new Set([`lightsout why ${shellWord(names[0] ?? "")}`, ...others])] };
}

function needsPerson({ diagnosis, facts }: Diagnosed): boolean {
  if (facts.hold) return false;
  // A sick machine whose run a guard holds back is not being helped.
  const isHeldBack = facts.run?.guard !== undefined && !plain.includes(diagnosis.code);
  const mayBeHelped = facts.run !== undefined && !isHeldBack && !(isRecovering(facts) && isBeyondRecovery(diagnosis.code));
  return comesAndGoes(diagnosis) || isOverdue(facts) || (diagnosis.lasting && !mayBeHelped);
}

/** Whether pods are without their machine, and no others do their work. A machine that never had a Node has no pods. */
async function isMissed(group: readonly Diagnosed[], isCovered: ((machine: string) => Promise<boolean>) | undefined): Promise<boolean> {
  const down = group.filter(({ diagnosis, facts: { node } }) => node && node.ready !== "true" && !comesAndGoes(diagnosis));
  if (down.length > maxCovered || !isCovered) return down.length > 0;
  return (await filterAsync(down.map(nameOf), isCovered)).length < down.length;
}

const evidenceText = ({ evidence }: Diagnosis, most: number): string =>
  evidence
    .slice(0, most)
    .map(({ text }) => text)
    .join("; ");

function entryOf(id: string, group: readonly Diagnosed[], isUrgent: boolean): Found[] {
  const [first, ...more] = group.toSorted((one, other) => (nameOf(one) < nameOf(other) ? -1 : 1));
  if (!first) return [];
  const { diagnosis } = first;
  const who = more.length === 0 ? `${nameOf(first)} is` : `${group.length} machines are`;
  const why = evidenceText(diagnosis, 5);
  return [
    {
      id,
      severity: isUrgent || group.some(lacksEtcd) ? "urgent" : "normal",
      what: `${who} ${isPlain(first) ? "down" : "sick"}: ${diagnosis.summary}`,
      ...(why && { why: more.length === 0 ? why : `${nameOf(first)}: ${why}` }),
      machines: [first, ...more].map(nameOf),
      ...adviceFor(first),
      since: group.map((one) => one.diagnosis.since).toSorted()[0] ?? diagnosis.since,
      // A machine that has just started may be about to serve.
      afterMs: group.some((one) => one.diagnosis.lasting) ? 0 : 60_000,
    },
  ];
}

/** The diagnosis's next step comes first. Then come the ways to restart the machine without a repair. */
function adviceFor({ diagnosis: { cause, code, next, remedy }, facts }: Diagnosed): Pick<NewEntry, "commands" | "hands"> {
  const { address, bmc, mains, name, node } = facts.machine;
  const why = `lightsout why ${name}`;
  const hands = next.hands === undefined ? {} : { hands: next.hands };
  if (code === "configuration-failed" && facts.health?.os?.misconfiguration?.isDeclared)
    return { ...hands, commands: [why, `lightsout config apply ${name}`] };
  if (next.command === undefined) return { ...hands, commands: [why] };
  const wasRestarted = attemptsFor(facts.repairs, cause).some(({ level }) => level === "restart");
  const others = [
    ...(remedy?.level === "restart" && !wasRestarted && facts.health?.os?.status
      ? [`talosctl -n ${shellWord(address ?? node)} service ${shellWord(remedy.service)} restart`]
      : []),
    ...(remedy && (bmc ?? mains) ? [`lightsout power cycle ${name}${facts.node?.ready === "true" ? "" : " --hard"}`] : []),
  ];
  return { ...hands, commands: [...new Set([next.command, why, ...others])] };
}

/** Adds the causes to an entry. If it is about one machine, the next step follows its cause too, unless a run waits for an answer. */
function withCauses(entry: NewEntry, all: readonly Diagnosed[], causes: readonly (readonly Diagnosed[])[]): NewEntry {
  const lines = causes.flatMap((group) => {
    const [first] = group;
    const text = first && causeText(first.diagnosis);
    // The reason of a failed run has it already.
    return text && !`${entry.what} ${entry.why}`.includes(text) ? `${listed(group.map(nameOf))}: ${text}` : [];
  });
  const [only] = entry.machines.length === 1 ? all : [];
  const logged = only?.diagnosis.evidence.slice(1).filter(({ source }) => source === "bmc") ?? [];
  const why = [...lines, ...(entry.why === undefined ? [] : [entry.why]), ...logged.slice(-2).map(({ text }) => text)].join(" · ");
  const what = only && causes.length > 0 && kindOf(entry) === "lost" ? `${entry.what}: ${only.diagnosis.summary}` : entry.what;
  const explained = { ...entry, what, ...(why !== "" && { why }) };
  if (!only || causes.length === 0 || only.facts.hold) return explained;
  const { commands, hands } = adviceFor(only);
  if (aboutWaits.has(kindOf(entry))) return { ...explained, commands: [...new Set([...entry.commands, ...commands])] };
  // A quarantine must be released first, and its own advice says when.
  if (only.facts.entry.quarantine && only.diagnosis.remedy?.level !== "hands") return explained;
  const { hands: _, ...rest } = explained;
  // A recovery refuses a machine that answers.
  const useless = isForRepair(only) ? `lightsout recover ${nameOf(only)}` : undefined;
  const others = entry.commands.filter((command) => command !== useless);
  return { ...rest, ...(hands !== undefined && { hands }), commands: [...new Set([...commands, ...others])] };
}
