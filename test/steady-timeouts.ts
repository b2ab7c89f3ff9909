import { onTestFinished, vi } from "vitest";
import { steadyClock } from "#events/testing/mod.ts";

/**
 * Puts `AbortSignal.timeout` on a steady clock until the test ends. Use it where a short timeout must end one request to a simulator in this
 * process, but must not end the others on a busy host.
 */
export function useSteadyTimeouts(): void {
  const clock = steadyClock(1);
  const ended = new AbortController();
  const timeout = vi.spyOn(AbortSignal, "timeout").mockImplementation((ms) => {
    const over = new AbortController();
    clock.sleep(ms, AbortSignal.any([ended.signal])).then(
      () => over.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError")),
      () => undefined,
    );
    return over.signal;
  });
  onTestFinished(() => {
    timeout.mockRestore();
    ended.abort();
  });
}
