import { createInventory } from "#adapters/inventory/mod.ts";
import type { SystemInformation, TalosMachines } from "#adapters/os/port.ts";
import { wrongDateRemedy } from "#adapters/os/port.ts";
import type { ProbeAddress } from "#adapters/os/tls-probe.ts";
import { compareIdentity, systemClock, withSerials } from "#events";
import type { Config, MachineConfig } from "../../schema/schema.ts";
import { machinesOf } from "../../wire/machines.ts";
import { addressesOf, openTalos } from "../../wire/os.ts";
import { broken, type DoctorFinding, failure, judgeExpiry, ok, tryWithin, warning } from "./check.ts";
import type { ClusterSeen } from "./cluster.ts";

/** The result of reading the talosconfig. */
export interface TalosSeen {
  readonly findings: readonly DoctorFinding[];
  /** The Talos API. Absent if there is no talosconfig, or if it cannot be used. */
  readonly talos?: TalosMachines;
}

/** Reads the talosconfig and opens the Talos API. The caller must close the returned `talos`. */
export async function openTalosFor(
  config: Config,
  cluster: ClusterSeen,
  options: { osAddress?: ((machine: string) => ProbeAddress | undefined) | undefined; now: number },
): Promise<TalosSeen> {
  if (config.talos?.talosconfig === undefined) return { findings: [] };
  try {
    const inventory = createInventory({ site: config.site, machines: machinesOf(config) });
    const addresses = new Map(cluster.nodes?.map((node) => [node.machine, node.addresses[0]]));
    const seen = (machine: string) => addresses.get(machine);
    const talos = await openTalos(config, { inventory, addressOf: options.osAddress ?? addressesOf(inventory, seen) });
    const { expiresAt, roles } = talos.credential();
    const login = judgeExpiry(
      "talosconfig",
      "its certificate",
      expiresAt,
      options.now,
      "Create a new talosconfig: talosctl config new while this one is valid, otherwise talosctl gen config --with-secrets --output-types talosconfig",
    );
    return { findings: [login, judgeRoles(roles)], talos };
  } catch (error) {
    return { findings: [broken("talosconfig", error)] };
  }
}

function judgeRoles(roles: readonly string[]): DoctorFinding {
  if (roles.includes("os:admin")) return ok("role", "os:admin");
  return warning("role", `${roles.join(", ") || "none"}: Lightsout ${abilitiesOf(roles)}`, "Use a talosconfig with the role os:admin");
}

function abilitiesOf(roles: readonly string[]): string {
  if (roles.includes("os:operator"))
    return "can restart services, reboot, shut down and take snapshots, but not upgrade, read or apply configurations, or change etcd";
  return roles.includes("os:reader") ? "can read machines, but not change them" : "can neither read nor change machines";
}

/**
 * Checks that a machine's Talos answers, accepts the login, and runs on the expected machine.
 *
 * @param serials every serial that its BMC reports
 */
export async function checkTalos(
  machine: MachineConfig,
  all: TalosMachines,
  withinMs: number,
  serials: Promise<readonly string[]>,
): Promise<readonly DoctorFinding[]> {
  const done = await tryWithin(withinMs, async (signal) => {
    const talos = all.of(machine.name);
    const { is, seen, wrongDate } = await talos.presence(signal);
    if (wrongDate)
      return [failure("Talos", `a clock is wrong: at ${new Date(systemClock.now()).toISOString()}, it presents ${seen}`, wrongDateRemedy)];
    if (is === "silent")
      return [
        warning(
          "Talos",
          `its API does not answer (${seen})`,
          "Ignore this if it is off; otherwise check its address and that port 50000 can be reached",
        ),
      ];
    if (is === "maintenance")
      return [warning("Talos", "it is in maintenance mode: it has no configuration", `lightsout install ${machine.name}`)];
    if (is === "foreign")
      return [failure("Talos", seen, "Check that the address belongs to this machine and the talosconfig to its cluster")];
    const [{ tag }, system] = await Promise.all([talos.version(signal), talos.system(signal)]);
    return { tag, system };
  });
  if ("error" in done) return [broken("Talos", done.error)];
  return "tag" in done.found ? [judge(machine, done.found.tag, withSerials(done.found.system, await serials))] : done.found;
}

function judge({ serial, talos, uuid }: MachineConfig, tag: string, found: SystemInformation): DoctorFinding {
  const { differs } = compareIdentity({ serial, uuid }, found);
  if (differs !== undefined)
    return failure("Talos", `the machine at this address has ${differs}`, "Correct the address, uuid or serial of this machine");
  const declared = talos?.follow ? undefined : talos?.version;
  return ok(
    "Talos",
    `${tag} responds, and its identity matches${declared === undefined || declared === tag ? "" : `; ${declared} is declared (lightsout upgrade)`}`,
  );
}
