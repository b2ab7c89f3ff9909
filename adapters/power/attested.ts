import { type Attestation, DeviceError, ifAnswered, UnsupportedError } from "#events";
import { leakWatts } from "./mains/port.ts";
import { mainsOn, type Power, type Powers } from "./port.ts";
import { unsupportedPower } from "./unsupported.ts";

export interface AttestedOptions {
  readonly powers: Powers;
  /** The current attestation that the machine is off, if there is one. */
  readonly attestation: (machine: string) => Promise<Attestation | undefined>;
  /** The service on the machine that responds, if any. Throws when there is no address to ask. */
  readonly life: (machine: string, signal?: AbortSignal) => Promise<string | undefined>;
  /** Ends the attestation, because the machine shows signs of life. */
  readonly end: (machine: string, why: string) => Promise<void>;
}

const textOf = ({ by, reason, until }: Attestation) => `off, confirmed by ${by} until ${until}: ${reason}`;

/**
 * Uses a person's attestation where the BMC has no answer. A machine whose BMC is missing, does not respond or cannot prove off reads off
 * while a person attests that it is off and nothing on the machine responds. A BMC that knows always takes precedence, and any sign of life
 * ends the attestation. Attestations do not switch power.
 */
export function attestedPowers({ powers, attestation, life, end }: AttestedOptions): Powers {
  /** Describes the attestation that replaces the BMC's answer. Rethrows the BMC's error if no attestation applies. */
  const attestedOff = async (machine: string, bmcError: unknown, signal: AbortSignal | undefined): Promise<string> => {
    if (!(bmcError instanceof DeviceError || bmcError instanceof UnsupportedError)) throw bmcError;
    const given = await attestation(machine);
    if (!given) throw bmcError;
    const sign = await life(machine, signal);
    if (sign === undefined) return textOf(given);
    await end(machine, `the machine still responds: ${sign}`);
    throw bmcError;
  };

  /** An outlet stays on when its machine is unplugged, so only a load or a sign of life contradicts the operator of a manual fence. */
  const whyOn = async (machine: string, raw: string, given: Attestation, signal?: AbortSignal): Promise<string | undefined> => {
    if (raw !== mainsOn || !given.answers) return `its BMC reports ${raw}`;
    const [watts = 0, sign] = await Promise.all([ifAnswered(() => powers.of(machine).powerReading(signal)), life(machine, signal)]);
    return watts >= leakWatts ? `its outlets still deliver ${watts} W` : sign && `the machine still responds: ${sign}`;
  };

  const attestedReads = (machine: string, real: () => Power): Pick<Power, "state" | "activity"> => ({
    async state(signal) {
      try {
        const status = await real().state(signal);
        const doubted = status.state === "on" && (await attestation(machine));
        const contradiction = doubted && (await whyOn(machine, status.raw, doubted, signal));
        if (contradiction) await end(machine, contradiction);
        // That reading has already checked for signs of life. Checking again would take longer than the gate of the taint allows.
        const given = status.seems && (await attestation(machine));
        return given ? { state: "off", attested: true, raw: textOf(given) } : status;
      } catch (error) {
        return { state: "off", attested: true, raw: await attestedOff(machine, error, signal) };
      }
    },
    async activity(signal) {
      try {
        return await real().activity(signal);
      } catch (error) {
        return { firmwareUpdate: false, booting: false, raw: await attestedOff(machine, error, signal) };
      }
    },
  });

  return {
    of(machine, why) {
      const real = () => powers.of(machine, why);
      if (why === "bmc-only") return real();
      try {
        const { activity, state } = attestedReads(machine, real);
        return { ...real(), activity, state };
      } catch (error) {
        if (!(error instanceof UnsupportedError)) throw error;
        return { ...unsupportedPower(machine, () => error), ...attestedReads(machine, real) };
      }
    },
  };
}
