import { listed, milliseconds } from "#events";
import { shortGrace } from "#functions/recovery/controllers/grace.ts";
import { cycleOf } from "#functions/shared/rules/repair.ts";
import type { Config } from "../../schema/schema.ts";
import { extensionForm } from "../../schema/schematic.ts";
import { machinesOf } from "../../wire/machines.ts";
import { type DoctorFinding, warning } from "./check.ts";

/** Warns of settings that are valid and cannot work. It needs only the file, so `config check --config` shows them too. */
export const checkSettings = (config: Config): DoctorFinding[] =>
  [checkWatts, checkExtensions, checkRepair, checkGrace, checkPatience, checkNeeds].flatMap((check) => check(config));

/** Finds machines whose draw is a guess, and machines that a limit of watts would always keep off. */
export function checkWatts({ machines, watts: { limit = Infinity, perRack = Infinity } = {} }: Config): DoctorFinding[] {
  const least = Math.min(limit, perRack);
  if (least === Infinity) return [];
  const warn = (applies: (machine: Config["machines"][number]) => boolean, what: string, todo: string) => {
    const names = machines.filter(applies).map(({ name }) => name);
    return names.length === 0 ? [] : [warning("watts", `${what}: ${listed(names)}`, todo)];
  };
  return [
    ...warn(
      ({ bmc, watts }) => !bmc && watts === undefined,
      "these machines have no BMC, so their power draw is estimated",
      "Set watts for each machine",
    ),
    ...warn(({ watts = 0 }) => watts > least, `these machines draw more than ${least} W, and will never be powered on`, "Raise the limit"),
    ...warn(
      ({ rack }) => perRack < Infinity && rack === undefined,
      "these machines have no rack, and are treated as one rack",
      "Set rack for each machine",
    ),
  ];
}

/** Finds names that no extension can have, such as two names with a comma between them. */
export function checkExtensions({ machines }: Config): DoctorFinding[] {
  const uses = machines.flatMap(({ name, talos }) => (talos?.schematic?.extensions ?? []).map((extension) => ({ name, extension })));
  const wrong = uses.filter(({ extension }) => !extensionForm.test(extension));
  return Array.from(
    Map.groupBy(wrong, ({ extension }) => extension),
    ([extension, some]) =>
      warning(
        "extensions",
        `${JSON.stringify(extension)} is not the name of an extension, so there is no image for ${listed(some.map(({ name }) => name))}`,
        "List each extension as a separate item, such as siderolabs/intel-ucode",
      ),
  );
}

/** Finds machines whose repair may cut a power that nothing can cut. */
function checkRepair(config: Config): DoctorFinding[] {
  const names = machinesOf(config).flatMap((machine) => (machine.repair === "power-cycle" && !cycleOf(machine) ? machine.name : []));
  if (names.length === 0) return [];
  const seen = `power-cycle is allowed, but no BMC or outlet can power off ${listed(names)}`;
  return [warning("repair", seen, "Set bmc or mains for each machine, or use repair: reboot")];
}

function checkGrace({ grace }: Config): DoctorFinding[] {
  const tooShort = shortGrace(milliseconds(grace));
  return tooShort ? [warning("grace", tooShort.seen, tooShort.todo)] : [];
}

/** A written patience is never lengthened, so it must outlast a boot. */
function checkPatience({ machines }: Config): DoctorFinding[] {
  const names = machines.flatMap(({ name, written: { bootTime, patience } = {} }) =>
    bootTime && patience && milliseconds(patience) < milliseconds(bootTime) ? name : [],
  );
  if (names.length === 0) return [];
  const seen = `the grace period is shorter than bootTime, so a rebooting machine may be forced off while it boots: ${listed(names)}`;
  return [warning("patience", seen, "Raise patience, or remove it so that it is learned")];
}

/** Finds settings that do nothing without another key. */
function checkNeeds({ cluster, machines, upgrade }: Config): DoctorFinding[] {
  const checked = cluster ? [] : machines.flatMap(({ checks, name }) => (checks ? name : []));
  const proposesNothing = upgrade.propose && !machines.some(({ talos }) => talos);
  return [
    ...(checked.length > 0
      ? [warning("checks", `without a cluster, the checks of ${listed(checked)} cannot pass`, "Set cluster.kubeconfig")]
      : []),
    ...(proposesNothing
      ? [warning("upgrade.propose", "no version or configuration is declared, so no rollout can be proposed", "Set talos.version")]
      : []),
  ];
}
