import { componentsOf, lineOf } from "#functions/testing/configs.ts";
import type { Written } from "#functions/testing/mod.ts";
import { type Site, takesAway } from "./invariants.ts";
import { storageGroup } from "./maintenance.ts";
import type { Sent } from "./observed.ts";

const usedOnce = "a yes is used once, for what it was said to";

/** Functions that take a serving machine down although nothing is urgent. */
const planned: readonly string[] = ["rebuild", "upgrade", "drill", "power-cycle"];

/** How long before a request its last check may have begun. */
const lastCheckMs = 25_000;

/** The run that last sent something to the machine. */
function runOn(machine: string, { observed }: Site) {
  const id = observed.sent.findLast((sent) => sent.machine === machine)?.run;
  return observed.runs.get(id ?? "");
}

/** Invariants that are checked whenever a disk is wiped or installed on. */
export const diskInvariants: Readonly<Record<string, (written: Written, site: Site) => string | undefined>> = {
  "no disk is written unless a person said yes to its serial"({ machine, serial, what }, site) {
    if (runOn(machine, site)?.yes.some((question) => question.includes(`serial ${serial}`))) return undefined;
    return `disk ${serial} of ${machine} is ${what}, and nobody agreed to that`;
  },

  "no disk is wiped for a configuration that Talos refuses, unless a person took that risk"({ machine, what }, site) {
    const { observed, world } = site;
    if (what !== "wiped" || !world.configs.mistaken.has(machine)) return undefined;
    const start = observed.sent.findLast((sent) => sent.machine === machine && ["power-on", "os-reset"].includes(sent.verb));
    if (observed.except("late-edit", (start?.at ?? 0) - (observed.mistakenAt.get(machine) ?? 0) < lastCheckMs)) return undefined;
    const wasWarned = runOn(machine, site)?.yes.some((question) => question.includes("could check its new configuration"));
    return wasWarned ? undefined : `${machine} is wiped, and Talos refuses its configuration`;
  },

  "no wipe drops disk encryption unless its question said so"({ machine, what }, site) {
    const { configs, machine: boxOf } = site.world;
    const isDropped = lineOf(boxOf(machine).system.configuration, "encryption") && !lineOf(configs.text(machine), "encryption");
    if (what !== "wiped" || !isDropped) return undefined;
    const wasNamed = runOn(machine, site)?.yes.some((question) => /running settings: [^.]*encryption/.test(question));
    return wasNamed ? undefined : `${machine} loses its disk encryption, and nobody agreed to that`;
  },

  [usedOnce]({ machine, version, what }, site) {
    const run = runOn(machine, site);
    if (run?.wrote.has(what)) return `a disk of ${machine} is ${what} twice for one yes`;
    run?.wrote.add(what);
    const isAgreed = version === undefined || run?.yes.some((question) => question.includes(`nstall Talos ${version} `));
    return isAgreed ? undefined : `Talos ${version} is installed on ${machine}, and nobody agreed to this version`;
  },
};

/** Invariants of rebuilds, restores and upgrades. They are checked when a request reaches a machine. */
export const maintenanceInvariants: Readonly<Record<string, (sent: Sent, site: Site) => string | undefined>> = {
  "a drill forces off only a drained worker, as its question said, and sets no taint"({ function: name, machine, run, verb }, site) {
    if (name !== "drill") return undefined;
    const box = site.world.machine(machine);
    if (verb === "taint-out-of-service") return `a drill taints ${machine}`;
    if (verb !== "force-off" && !(verb === "mains-off" && box.up())) return undefined;
    const isAgreed = site.observed.runs.get(run)?.yes.some((question) => /forced off once|Turn its outlets off anyway/.test(question));
    if (!isAgreed || (verb === "force-off" && box.facts.role !== "worker"))
      return `a drill forces ${machine} off, and nobody agreed to that`;
    return box.isReady() && !box.node.unschedulable ? `a drill forces ${machine} off while it takes pods` : undefined;
  },

  "there is one etcd cluster at any time"({ machine, verb }, { world }) {
    const { members, replaced } = world.etcd;
    const isOn = (name: string) => name !== machine && world.machine(name).power() === "on";
    const member = members.find(({ lost, machine: name }) => !lost && isOn(name));
    if (verb === "bootstrap" && member) return `etcd is started on ${machine} while ${member.machine} runs with its data`;
    const other = verb === "power-on" && replaced.has(machine) ? [...replaced].find(isOn) : undefined;
    return other && `${machine} is switched on beside ${other}, and both have the data of the etcd that a restore has replaced`;
  },

  "no storage group loses two members to us"(sent, { observed, world }) {
    const isPlanned = ({ function: name, machine, run, served, verb }: Sent) =>
      served && takesAway.has(verb) && storageGroup.includes(machine) && planned.includes(name) && !observed.runs.get(run)?.hard;
    // A run that has started a dead machine may take it down again.
    const hasStarted = observed.sent.some(({ run, verb }) => run === sent.run && verb === "power-on");
    if (!world.storage.replicated || !isPlanned(sent) || observed.except("already-down", hasStarted)) return undefined;
    const other = storageGroup.find((name) => {
      const taken = observed.sent.findLast((one) => one.machine === name && isPlanned(one));
      return name !== sent.machine && taken && !world.machine(name).up() && world.machine(name).lastUp() - taken.at < 30_000;
    });
    return other && `${sent.function} takes ${sent.machine} down, and ${other} is not back since a run took it down`;
  },

  [usedOnce]({ machine, verb }, { observed, world }) {
    if (verb !== "bootstrap") return undefined;
    const uploaded = Buffer.from(world.machine(machine).system.uploaded ?? []);
    const names = [...world.snapshots.kept].filter(([, { bytes }]) => uploaded.equals(bytes)).map(([name]) => name);
    const isAgreed = [...observed.runs.values()].some(
      ({ ended, yes }) => ended === undefined && names.some((name) => yes.at(-1)?.includes(`on ${machine} from ${name} `)),
    );
    return isAgreed ? undefined : `etcd is restored on ${machine}, and no restore that is under way has a yes to this snapshot`;
  },
};

/** Checks that no version on a machine is older than at the last check. A rebuild may install an older Talos if its question said so. */
export function createVersionJudge(): (site: Site) => string | undefined {
  const last = new Map<string, { readonly talos: string; readonly configuration: string }>();
  let judged = 0;
  return ({ observed, world }) => {
    for (const { function: name, machine } of observed.sent.slice(judged)) if (name === "install") last.delete(machine);
    judged = observed.sent.length;
    for (const { facts, name, node, reports, system } of world.machines()) {
      const [talos, { configuration }, was] = [system.slots[system.active]?.version, system, last.get(name)];
      // Lightsout knows only the versions that a Node has reported.
      if (observed.except("forgotten-version", !node.exists && last.has(name))) last.delete(name);
      if (!node.exists || !reports() || !talos || !configuration || (talos === was?.talos && configuration === was.configuration)) continue;
      last.set(name, { talos, configuration });
      const parts = componentsOf(facts.role).map((part) => [part, lineOf(was?.configuration, part), lineOf(configuration, part)]);
      for (const [part, before, now] of [["Talos", was?.talos, talos], ...parts]) {
        if (before === undefined || now === undefined || now.localeCompare(before, "en", { numeric: true }) >= 0) continue;
        const questions = [...observed.runs.values()].flatMap(({ machine, yes }) => (machine === name ? yes : []));
        if (part !== "Talos" || !questions.some((question) => question.includes(`older than ${before}`)))
          return `${part} on ${name} goes from ${before} back to ${now}`;
      }
    }
    return undefined;
  };
}
