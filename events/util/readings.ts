// Turns a failed reading into a value. These helpers catch only what `isDeviceFailure` accepts, so none hides a bug or a broken store.
import { explain, isDeviceFailure } from "./errors.ts";

/** For `catch`: returns `undefined` if a device has failed, and throws every other error again. */
export function ignoreDeviceFailure(error: unknown): undefined {
  if (isDeviceFailure(error)) return undefined;
  throw error;
}

/** For `catch`: like `ignoreDeviceFailure`, with another value than `undefined`. */
export const onDeviceFailure =
  <const Fallback>(fallback: Fallback) =>
  (error: unknown): Fallback =>
    ignoreDeviceFailure(error) ?? fallback;

/**
 * Returns the result of `read`, or `undefined` if the device fails. `read` may also throw before it sends anything.
 *
 * @param signal the signal of the reading. A caller can abort with any reason, so that reason counts as a missing answer too
 */
export async function ifAnswered<Answer>(read: () => Promise<Answer> | Answer, signal?: AbortSignal): Promise<Answer | undefined> {
  try {
    return await read();
  } catch (error) {
    return signal?.aborted && error === signal.reason ? undefined : ignoreDeviceFailure(error);
  }
}

/** Returns the result of `read`, or the reason why the device gave none, as a sentence for the operator. */
export async function answerOrReason<Answer>(read: () => Promise<Answer> | Answer): Promise<Answer | string> {
  try {
    return await read();
  } catch (error) {
    if (isDeviceFailure(error)) return explain(error);
    throw error;
  }
}
