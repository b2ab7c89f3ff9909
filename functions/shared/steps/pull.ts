import { ImageNotFoundError } from "#adapters/os/port.ts";
import { DeviceError, type Step, TerminalError } from "#events";

/** The attempts span 15 seconds if each fails at once, and about three minutes if Talos retries too. */
const attempts = 5;

/** The next step if the registry lacks an installer. */
export const missingImageHint = "Check the declared version and image, and that the registry has them";

/** The step in which a machine pulls its installer. Every error is retried, unless the registry lacks the image. */
export function pullInstaller<Name extends string | null>(
  image: string,
  pull: (signal: AbortSignal) => Promise<Name>,
  step: Step,
): Promise<Name | string> {
  const endIfMissing = (error: unknown): never => {
    if (!(error instanceof ImageNotFoundError)) throw error;
    throw new TerminalError(error.message, { hint: missingImageHint, cause: error });
  };
  return step.run<Name | string>("pull the installer", (signal) => pull(signal).catch(endIfMissing), {
    attempts,
    timeout: "16m",
    planned: image,
  });
}

/** Retries a pull that is only a part of a step. No pause is needed, because Talos has retried before a temporary error is thrown. */
export async function retryPull(pull: () => Promise<string>): Promise<string> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await pull();
    } catch (error) {
      const isTemporary = error instanceof DeviceError && error.retryAfterMs !== undefined;
      if (!isTemporary || attempt === attempts) throw error;
    }
  }
}
