import type { Ports } from "../../shared/define/define.ts";
import type { Trial } from "../../shared/fleet/trials.ts";

/**
 * The configuration trial that a machine still runs without having stored it on disk. That state can outlast the trial's timeout, because a
 * dry run with talosctl stops Talos's rollback timer.
 */
export async function unstoredTrial(
  machine: string,
  running: string,
  { configs, restrictions, talos }: Pick<Ports, "configs" | "talos" | "restrictions">,
  signal: AbortSignal,
): Promise<Trial | undefined> {
  const trial = await restrictions.trials.of(machine);
  if (!trial || configs.fingerprint(running) !== trial.to) return undefined;
  const [bootId, stored] = await Promise.all([talos.of(machine).bootId(signal), talos.of(machine).storedConfiguration(signal)]);
  const isStored = stored !== undefined && configs.fingerprint(stored) === trial.to;
  return bootId === trial.bootId && !isStored ? trial : undefined;
}

/** The difference that is reported for a machine with an unstored trial, although it runs its declared configuration. */
export const onTrialText = "The running configuration is only on trial, and is not stored on the disk";
