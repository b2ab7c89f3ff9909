import type { Os } from "#adapters/os/port.ts";
import { attestedPowers } from "#adapters/power/attested.ts";
import type { Powers } from "#adapters/power/port.ts";
import {
  activeSettings,
  attestationEnded,
  type Clock,
  type Controller,
  explain,
  ifAnswered,
  ignoreDeviceFailure,
  LightsoutError,
  type Round,
  type RuntimeContext,
  recordChanges,
  resyncMs,
  type Settings,
  timeoutOn,
  UnsupportedError,
  type Worker,
  withRest,
} from "#events";
import type { Ports } from "#functions/shared/define/define.ts";
import { whatAnswersOn } from "#functions/shared/probes/mains.ts";

/**
 * Whether a person's attestation that the machine is off still counts. Ends the attestation if the machine shows signs of life. The machine
 * is asked separately, because a dead BMC can use up the whole time limit.
 */
export async function checkAttestation(machine: string, ports: Ports, clock: Clock): Promise<{ counts: boolean; power: string }> {
  const { manualFences } = ports;
  const signal = timeoutOn(clock, 10_000);
  const reading = ports.power
    .of(machine)
    .state(signal)
    .then(
      ({ raw }) => raw,
      (error: unknown) => (error instanceof UnsupportedError ? "no BMC" : explain(error)),
    );
  const [power, service] = await Promise.all([reading, ifAnswered(() => whatAnswersOn(machine, ports, signal))]);
  const isStored = (await manualFences.attestation(machine)) !== undefined;
  if (isStored && service !== undefined) await manualFences.endAttestation(machine, `the machine still responds: ${service}`);
  return { counts: isStored && service === undefined, power };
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
    end: endingAttestations(site, accept),
  });
}

/** Returns a function that ends a machine's attestation with an event, so that the audit log has the reason. */
export function endingAttestations(site: string, accept: Worker["accept"]): (machine: string, reason: string) => Promise<void> {
  const sender = { lsowner: "lightsout", origin: "operator", source: `lightsout/${site}/power`, actor: "lightsout" } as const;
  return async (machine, reason) => {
    await accept({ type: attestationEnded.type, data: { machine, reason }, ...sender });
  };
}
