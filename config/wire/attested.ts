import type { Os } from "#adapters/os/port.ts";
import { attestedPowers } from "#adapters/power/attested.ts";
import type { Powers } from "#adapters/power/port.ts";
import {
  activeSettings,
  attestationEnded,
  type Clock,
  type Controller,
  explain,
  ignoreDeviceFailure,
  LightsoutError,
  type Round,
  type RuntimeContext,
  recordChanges,
  resyncMs,
  type Settings,
  UnsupportedError,
  type Worker,
  withRest,
} from "#events";

/**
 * Whether a person's attestation that the machine is off still counts. Reads the power state first, which ends the attestation if the
 * machine shows signs of life.
 */
export async function checkAttestation(machine: string, { power, settings, clock }: { power: Powers; settings: Settings; clock: Clock }) {
  const read = await power
    .of(machine)
    .state(AbortSignal.timeout(10_000))
    .then(
      ({ raw }) => raw,
      (error: unknown) => (error instanceof UnsupportedError ? "no BMC" : explain(error)),
    );
  return { counts: (await settings.attestation(machine, clock.now())) !== undefined, power: read };
}

/**
 * Reads the power of attested machines once a minute. That ends the attestation of a machine that shows signs of life.
 * Nobody else reads the power of a machine without a BMC while it serves. Otherwise the attestation would still count when the machine is
 * lost later.
 */
export function attestationsController({
  power,
  runtime,
  everyMs = 60_000,
}: {
  power: Powers;
  runtime: Pick<RuntimeContext, "clock" | "picture">;
  everyMs?: number;
}): Controller {
  const { clock, picture } = runtime;
  const reconcile = async ({ each, signal }: Round): Promise<number | undefined> => {
    const { attested } = activeSettings(await picture.records("settings"), clock.now(), clock);
    // A machine that does not answer stays attested.
    await each([...attested], atOnce, (machine) => power.of(machine).state(signal).catch(ignoreDeviceFailure));
    return attested.size === 0 ? resyncMs : undefined;
  };
  return withRest(
    { clock, inputs: [recordChanges(picture, { settings: true })] },
    {
      name: "attestations",
      task: "check machines that an operator confirmed off",
      runsOn: "all",
      everyMs,
      isJittered: true,
      reconcile,
    },
  );
}

/** How many attested machines are read at the same time. */
const atOnce = 16;

/**
 * Wraps `powers`: a machine whose BMC does not answer counts as off while a named person attests it, until its kubelet or Talos answers.
 */
export function withAttestations(options: {
  powers: Powers;
  os: Os;
  settings: Settings;
  clock: Clock;
  site: string;
  accept: Worker["accept"];
}): Powers {
  const { accept, clock, os, powers, settings, site } = options;
  return attestedPowers({
    powers,
    attestation: (machine) => settings.attestation(machine, clock.now()),
    async life(machine, signal) {
      const signs = await os.signsOfLife(machine, signal);
      if (signs.length === 0) {
        throw new LightsoutError("LO_NOBODY_ASKED", `${machine}: its address is not known, so Lightsout cannot check whether it is alive`, {
          hint: "Add its address in lightsout.yaml",
        });
      }
      const sign = signs.find(({ answered }) => answered);
      return sign && `${sign.service}: ${sign.seen}`;
    },
    async end(machine, reason) {
      const source = `lightsout/${site}/power`;
      await accept({
        type: attestationEnded.type,
        lsowner: "lightsout",
        data: { machine, reason },
        origin: "operator",
        source,
        actor: "lightsout",
      });
    },
  });
}
