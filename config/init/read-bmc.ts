import { stringify } from "yaml";
import type { BmcKind } from "#adapters/power/drivers.ts";
import type { BmcAbout, BmcIdentity, PowerStatus } from "#adapters/power/port.ts";
import { LightsoutError, systemClock } from "#events";
import { parseConfig } from "../load.ts";
import { createPowers } from "../powers.ts";
import type { Login } from "./questions.ts";

/** How a BMC is reached, as written in `lightsout.yaml`. Every value is a text. */
export interface WrittenBmc {
  readonly kind: BmcKind;
  readonly address: string;
  readonly port?: string;
  readonly user: string;
  readonly password: string;
  readonly tls?: { readonly pin: string; readonly legacy?: "true" };
}

/** What a BMC reports about its machine. */
export interface BmcReading {
  readonly state: PowerStatus;
  readonly identity: BmcIdentity;
  readonly about: BmcAbout;
}

/**
 * Logs in to a BMC with the settings for the file, reads its data and logs out. Throws the error of the BMC, such as `LO_BMC_AUTH` or
 * `LO_BMC_UNREACHABLE`.
 */
export async function readBmc(name: string, bmc: WrittenBmc, login: Login, withinMs: number): Promise<BmcReading> {
  const text = stringify({ machines: [{ name, bmc }] });
  const { machines } = parseConfig(text, { file: name, folder: ".", env: { [login.variable]: login.password } });
  const noPins = { get: () => undefined, set: () => undefined };
  const powers = createPowers({ machines, clock: systemClock, pins: noPins });
  const signal = AbortSignal.timeout(withinMs);
  try {
    const state = await powers.of(name).state(signal);
    return { state, identity: await powers.of(name).identity(signal), about: await powers.about(name, signal) };
  } catch (error) {
    if (!(error instanceof LightsoutError)) throw error;
    throw new LightsoutError(error.code, `${error.message}. Nothing was written`, {
      cause: error,
      ...(error.hint !== undefined && { hint: error.hint }),
    });
  } finally {
    await powers.close();
  }
}
