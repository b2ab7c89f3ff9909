import { existsSync } from "node:fs";
import { dirname, relative, sep } from "node:path";
import { isJobCheck } from "#adapters/checks/port.ts";
import type { FileCheck } from "#adapters/cli/shell.ts";
import { findDuplicates } from "#adapters/machineconfig/duplicates.ts";
import { createOfflineCheck, type OfflineVerdict } from "#adapters/machineconfig/offline.ts";
import type { MachineProblems, NotChecked } from "#adapters/operator/port.ts";
import { LightsoutError, listed, nearest, systemClock } from "#events";
import { ConfigError, type LoadedConfig, loadConfig } from "../../load.ts";
import { lockoutWarnings } from "../../lockout.ts";
import { namedFiles } from "../../schema/paths.ts";
import { placed } from "../../schema/problem.ts";
import type { MachineConfig } from "../../schema/schema.ts";
import type { Environment } from "../../schema/secret.ts";
import { declarationsOf } from "../../wire/machines.ts";
import { checkSettings } from "../doctor/settings.ts";
import { createVersionCheck } from "./versions.ts";

/** Checks a configuration as in a checkout of its repository: it reads no reference, opens no connection and runs none of the site's code. */
export async function checkFile(asked: { readonly config: string; readonly machine?: string }, env: Environment): Promise<FileCheck> {
  const file = asked.config;
  const references = new Set<string>();
  let loaded: LoadedConfig;
  try {
    loaded = loadConfig(file, { env, offline: { onReference: (text) => references.add(text) } });
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const notChecked = [{ what: "versions and machine configurations", why: "the file has problems", machines: [] }];
    return { ok: false, file, problems: error.problems, machines: [], notChecked };
  }
  const { machines, notChecked, standIns } = await checkMachines(loaded, chosen(loaded.config.machines, asked.machine));
  const ok = !machines.some(({ problems }) => problems.some(({ level }) => level === "error"));
  const ofInventory = loaded.warnings.map((one) => ({ message: placed(one), fix: one.fix }));
  const ofSettings = checkSettings(loaded.config).map(({ name, seen, todo = "" }) => ({ message: `${name}: ${seen}`, fix: todo }));
  const warnings = [...ofInventory, ...ofSettings, ...lockoutWarnings(loaded.config, systemClock.now()), ...standIns];
  return { ok, file, problems: [], warnings, machines, notChecked: [...notChecked, ...beyondTheFile(loaded, [...references])] };
}

function chosen(machines: readonly MachineConfig[], name: string | undefined): readonly MachineConfig[] {
  const found = machines.filter((machine) => name === undefined || machine.name === name);
  if (name === undefined || found.length > 0) return found;
  const [near] = nearest(name, new Set(machines.map((machine) => machine.name)), 1);
  throw new LightsoutError("LO_UNKNOWN_MACHINE", `The file has no machine ${name}`, {
    hint: near ? `Did you mean ${near}?` : "Omit the name to check all machines",
  });
}

async function checkMachines({ config, file }: LoadedConfig, asked: readonly MachineConfig[]) {
  const declarationOf = declarationsOf(config);
  const checkVersions = createVersionCheck(config.machines);
  const mayBeAbsent = (path: string) => !path.startsWith(`${dirname(file)}${sep}`) || hasEncryptedTwin(path);
  const checkConfiguration = createOfflineCheck(mayBeAbsent);
  const missing = new Set([...new Set(asked.flatMap(jobsOf))].filter((job) => !existsSync(job) && !mayBeAbsent(job)));
  const duplicates = await findDuplicates(asked, config.machines, declarationOf);
  const machines: MachineProblems[] = [];
  const gaps: { readonly what: string; readonly why: string; readonly machine: string }[] = [];
  const standIns = new Map<string, string>();
  for (const machine of asked.filter(({ hypervisor }) => !hypervisor)) {
    const { name } = machine;
    const declaration = declarationOf(name);
    const verdict: OfflineVerdict = declaration
      ? await checkConfiguration(name, declaration)
      : { problems: [], incomplete: "Talos is not declared" };
    const ofVersions = checkVersions(machine);
    // The same mistake would show again in each image of the configuration.
    const ofConfiguration = verdict.problems.filter(({ code }) => !ofVersions.some((one) => one.code === code));
    const problems = [
      ...ofVersions,
      ...ofConfiguration,
      ...(duplicates.get(name) ?? []),
      ...jobsOf(machine).flatMap((job) => (missing.has(job) ? missingJob(job) : [])),
    ];
    if (verdict.incomplete === undefined || problems.length > 0)
      machines.push({ machine: name, problems: problems.toSorted((a, b) => a.level.localeCompare(b.level)) });
    const incomplete = machine.talos?.follow ? "with talos.follow, Lightsout copies it from the machine" : verdict.incomplete;
    if (incomplete !== undefined) gaps.push({ what: "the machine configuration", why: incomplete, machine: name });
    if (verdict.lacksSecrets)
      gaps.push({ what: "the cluster's secrets", why: "the base configuration lacks them, or has placeholders", machine: name });
    if (incomplete === undefined && (machine.talos?.schematic ?? machine.talos?.installer) === undefined)
      gaps.push({ what: "the installer", why: "no schematic or installer is declared", machine: name });
    for (const { fix, message } of verdict.standIns ?? []) standIns.set(message, fix);
  }
  const notChecked = [...Map.groupBy(gaps, ({ why }) => why)].map(
    ([why, alike]): NotChecked => ({ what: alike[0]?.what ?? "", why, machines: alike.map(({ machine }) => machine) }),
  );
  return { machines, notChecked, standIns: Array.from(standIns, ([message, fix]) => ({ message, fix })) };
}

const jobsOf = ({ checks = [] }: MachineConfig): string[] => checks.filter(isJobCheck).map(({ job }) => job);

const missingJob = (job: string): MachineProblems["problems"][number] => ({
  code: "unreadable",
  level: "error",
  path: "",
  message: `The Job file ${job} does not exist, so Lightsout would not start`,
  fix: "Commit it, or correct its path",
});

/** Whether the repository has the file only encrypted, such as `patch.sops.yaml` for `patch.yaml`. */
const hasEncryptedTwin = (file: string): boolean =>
  ["sops", "enc", "age"].some((mark) => existsSync(`${file}.${mark}`) || existsSync(file.replace(/(\.\w+)?$/, `.${mark}$1`)));

function beyondTheFile({ config, file }: LoadedConfig, references: readonly string[]): NotChecked[] {
  const ofMachines = new Set(config.machines.flatMap(({ talos }) => (talos ? [talos.base, ...talos.patches] : [])));
  const absent = namedFiles(config).filter(({ needed, path }) => needed !== "made" && !ofMachines.has(path) && !existsSync(path));
  const names = absent.map(({ path }) => (path.startsWith(`${dirname(file)}${sep}`) ? relative(dirname(file), path) : path));
  const extensions = new Set(config.machines.flatMap(({ talos }) => talos?.schematic?.extensions ?? []));
  const gap = (what: string, why: string): NotChecked => ({ what, why, machines: [] });
  return [
    ...(references.length > 0 ? [gap(`the secrets ${listed(references)}`, "config check does not read secrets")] : []),
    ...(names.length > 0 ? [gap(`the files ${listed(names)}`, "not found on this host")] : []),
    ...(extensions.size > 0 ? [gap(`the extensions ${listed([...extensions])}`, "only the Image Factory knows which exist")] : []),
    ...(config.functions === undefined ? [] : [gap("your own functions and their events", "config check does not run your code")]),
    gap("credentials, devices and file permissions", "run lightsout doctor on Lightsout's host"),
    gap("the upgrade path from the running versions", "run the upgrade with --plan"),
  ];
}
