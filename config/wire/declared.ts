import { parseDocuments, printDocuments, shownDocuments } from "#adapters/machineconfig/mod.ts";
import { createDnsmasqConfig, type UnknownMachines } from "#adapters/netboot/mod.ts";
import type { Arm, Arms } from "#adapters/netboot/port.ts";
import type { ArmRow, OperatorApi } from "#adapters/operator/port.ts";
import { LightsoutError } from "#events";
import { refusedBoot } from "#functions/operator/why.ts";
import type { Ports } from "#functions/shared/define/define.ts";
import { keptTarget } from "#functions/upgrade/probes/system.ts";
import { onTrialText, unstoredTrial } from "#functions/upgrade/probes/trial.ts";
import type { Config } from "../schema/schema.ts";
import type { RefusedConfig } from "./attention.ts";

/** The part of the operator API for declared configurations, arms and snapshots. No response contains a secret. */
export function createDeclared(options: {
  config: Config;
  ports: Pick<Ports, "inventory" | "talos" | "configs" | "snapshots" | "restrictions">;
  /** `undefined` if no boot server is configured. Then no machine can be armed. */
  arms: Arms | undefined;
  unknown?: UnknownMachines | undefined;
  /** Why a newer configuration is not in use. */
  refused: () => RefusedConfig | undefined;
  file?: string | undefined;
}): Pick<OperatorApi, "configs" | "netboot" | "snapshots"> {
  const { arms, config, ports, refused, unknown } = options;
  const { configs, inventory, snapshots, talos } = ports;
  const known = (machine: string) => inventory.machine(machine).name;
  const lacksImage = (machine: string): boolean => !configs.has(machine) && configs.versions(machine)?.version !== undefined;
  /** A machine without a schematic is checked with the empty one, with which it would be installed. */
  const isComplete = (machine: string): boolean =>
    configs.has(machine) || (lacksImage(machine) && !configs.undeclared(machine).includes("base"));

  return {
    configs: {
      async show(machine) {
        // Its installer follows from what it runs, so the file alone gives no whole configuration.
        if (lacksImage(known(machine)))
          throw new LightsoutError("LO_NOT_DECLARED", `The schematic of ${machine} is not declared`, {
            hint: "Set talos.schematic, talos.extensions or talos.installer in lightsout.yaml, for the machine, its pool or all machines",
          });
        const { text } = await configs.render(machine);
        return printDocuments(shownDocuments(parseDocuments(text)));
      },
      async problems(machine) {
        const asked = machine === undefined ? inventory.machines() : [inventory.machine(machine)];
        const duplicates = await configs.duplicates(asked, inventory.machines());
        const rows = asked.map(async ({ name }) => {
          const isChecked = machine !== undefined || isComplete(name);
          const problems = [...(isChecked ? await configs.problems(name) : []), ...(duplicates.get(name) ?? [])];
          return isChecked || problems.length > 0 ? [{ machine: name, problems }] : [];
        });
        return (await Promise.all(rows)).flat();
      },
      notChecked() {
        const left = config.machines.filter(({ hypervisor, name }) => !hypervisor && !isComplete(name));
        const byReason = Map.groupBy(left, ({ talos }) => {
          if (!talos) return "Talos is not declared";
          if (talos.follow) return "it has talos.follow, and no copy has been saved yet";
          return talos.version === undefined ? "talos.version is not declared" : "no base configuration is declared";
        });
        return [...byReason].map(([why, some]) => ({ what: "the machine configuration", why, machines: some.map(({ name }) => name) }));
      },
      file: options.file,
      refused: () => refused()?.why,
      unaccepted: () => refused()?.accept,
      async diff(machine) {
        const signal = AbortSignal.timeout(20_000);
        const running = await talos.of(known(machine)).configuration(signal);
        const lines = await configs.diff(machine, running, await keptTarget(machine, ports, signal).catch(() => ({})));
        return (await unstoredTrial(machine, running, ports, signal)) ? [...lines, onTrialText] : lines;
      },
    },
    netboot: {
      arms: async () => ((await arms?.all()) ?? []).map(row),
      unknown: async () => ((await unknown?.list()) ?? []).map((one) => ({ ...one, at: new Date(one.at).toISOString() })),
      async disarm(machine, why) {
        const name = known(machine);
        const arm = await arms?.disarm(name, { why });
        return arm && row(arm);
      },
      dnsmasq: () => dnsmasqOf(config),
    },
    snapshots: async () => (await snapshots.list()).map(({ at, ...rest }) => ({ ...rest, at: new Date(at).toISOString() })),
  };
}

/** The dnsmasq configuration for the machines in the inventory. Machines without a MAC address are left out and listed in a comment. */
export function dnsmasqOf({ machines, netboot }: Config): string {
  const { dnsmasq, url } = netboot ?? {};
  if (!dnsmasq || url === undefined) {
    throw new LightsoutError("LO_NOT_CONFIGURED", "The settings for dnsmasq are missing", {
      hint: "Set netboot.url and netboot.dnsmasq: { interface, subnet } in lightsout.yaml",
    });
  }
  const named = machines.filter(({ macs }) => macs.length > 0);
  const left = machines
    .filter(({ macs }) => macs.length === 0)
    .map(({ name }) => `# ${name} is left out: it has no macs in the inventory.\n`);
  return createDnsmasqConfig({ ...dnsmasq, url, machines: named }) + left.join("");
}

const row = ({ evidence, expires, machine, profile, refused, run, state }: Arm): ArmRow => ({
  machine,
  run,
  state,
  boots: profile.kernel,
  expires: new Date(expires).toISOString(),
  evidence: evidence.map(({ at, detail, stage }) => ({ stage, at: new Date(at).toISOString(), detail })),
  refused: refused.map(refusedBoot),
});
