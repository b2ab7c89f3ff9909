import { randomUUID } from "node:crypto";
import { userInfo } from "node:os";
import {
  builtinEvents,
  createBus,
  type EventStore,
  explain,
  inventoryAccepted,
  LightsoutError,
  type RuntimeLog,
  systemClock,
} from "#events";
import { judgeMissing, lastInventory, machinesMissing, namesIn } from "../last-inventory.ts";
import { ConfigError, type LoadedConfig, loadConfig } from "../load.ts";
import { lockoutWarnings } from "../lockout.ts";
import { placed } from "../schema/problem.ts";
import type { Config } from "../schema/schema.ts";
import type { Start } from "./live-reload.ts";

/**
 * Loads a configuration to start with. If the file lacks many of the machines that were in use last, or if its CSV file cannot be used,
 * `choose` takes those machines instead, which the store of `first` has kept. Throws `ConfigError` for every other mistake.
 *
 * @param options.accept the id of a file that a person accepts although it lacks machines
 */
export function loadForStart(
  file: string,
  options: Parameters<typeof loadConfig>[1] & { readonly log: Pick<RuntimeLog, "note">; readonly accept?: string | undefined },
): { readonly first: Config; choose(store: EventStore): Promise<Start> } {
  const { accept, log, ...from } = options;
  const { broken, loaded } = loadAny(file, from);
  const { config, inventory } = loaded;
  for (const warning of warningsOf(loaded)) log.note("warn", warning);
  return {
    first: config,
    async choose(store) {
      if (accept !== undefined) await acceptAtStart(store, accept, loaded);
      const before = await lastInventory(store);
      const why = broken ?? (await judgeMissing(store, namesIn(before), config, inventory));
      if (!why) return { config, inventory };
      if (!before) throw why;
      const refused = { why: explain(why), ...(!broken && { accept: inventory.id }) };
      try {
        const older = loadConfig(file, { ...from, instead: before }).config;
        log.note("error", `using the last known machines: ${refused.why}`);
        return { config: older, refused };
      } catch (cause) {
        if (broken) throw broken;
        throw new LightsoutError(machinesMissing, `${why.message}. The last known machines cannot be used: ${explain(cause)}`, {
          hint: `If they are permanently gone, start once with: lightsout serve --accept ${inventory.id}`,
          cause,
        });
      }
    },
  };
}

/**
 * Loads a configuration without its machines if only the CSV file is invalid. That is enough to open the store, which has the previous
 * machines.
 */
export function loadAny(file: string, from: Parameters<typeof loadConfig>[1]): { loaded: LoadedConfig; broken?: ConfigError } {
  try {
    return { loaded: loadConfig(file, from) };
  } catch (error) {
    if (!(error instanceof ConfigError) || error.problems.some((problem) => problem.file === file)) throw error;
    return { loaded: loadConfig(file, { ...from, instead: { machines: [], pools: {} } }), broken: error };
  }
}

/** The warnings about a configuration, each with its fix. */
export const warningsOf = ({ config, warnings }: LoadedConfig): string[] => [
  ...lockoutWarnings(config, systemClock.now()).map(({ fix, message }) => `${message}. ${fix}`),
  ...warnings.map((warning) => `${placed(warning)}. ${warning.fix}`),
];

async function acceptAtStart(store: EventStore, accept: string, { config: { site }, inventory }: LoadedConfig): Promise<void> {
  if (accept !== inventory.id) {
    throw new LightsoutError("LO_INVENTORY_UNKNOWN", `${inventory.file} now has the id ${inventory.id}, not ${accept}`, {
      hint: "Start without --accept to see which machines are missing",
    });
  }
  const about = { id: randomUUID(), source: `lightsout/${site}/serve`, actor: userInfo().username };
  await createBus(store, builtinEvents).publish(inventoryAccepted, { id: accept }, about);
}
