// The DaemonSet pods that a shutdown leaves Failed, and the backoff with which Kubernetes replaces them.
import { minuteMs } from "#events";
import type { FakePod } from "./faults.ts";

const maxBackoffMs = 15 * minuteMs;
/** From the replacement until the new pod is ready. */
const startMs = 6000;

const failures = new WeakMap<FakePod, { readonly at: number; readonly backoffMs: number; replacedAt: number }>();

/** Fails the pods that have `failsAtShutdown`. Kubernetes forgets a backoff after twice its maximum. */
export function failAtShutdown(pods: readonly FakePod[], now: number): void {
  for (const pod of pods) {
    if (!pod.failsAtShutdown) continue;
    const last = failures.get(pod);
    const isRepeated = last && now - last.at <= 2 * maxBackoffMs;
    const backoffMs = Math.min(maxBackoffMs, isRepeated ? 2 * last.backoffMs : pod.failsAtShutdown.backoffMs);
    failures.set(pod, { at: now, backoffMs, replacedAt: now + backoffMs });
  }
}

/** The pod's phase from a shutdown until its replacement runs; `undefined` at any other time. */
export function phaseAfterShutdown(pod: FakePod, now: number): "Failed" | "Pending" | undefined {
  const failure = failures.get(pod);
  if (!failure || now >= failure.replacedAt + startMs) return undefined;
  return now < failure.replacedAt ? "Failed" : "Pending";
}

/** Replaces a Failed pod at once, as its eviction does. Returns false if the pod is not Failed. */
export function replaceIfFailed(pod: FakePod, now: number): boolean {
  const failure = failures.get(pod);
  if (!failure || now >= failure.replacedAt) return false;
  failure.replacedAt = now;
  return true;
}

/** Whether the pod that provides the Node's network has not run since the shutdown. */
export const lacksCni = (pods: readonly FakePod[], now: number): boolean =>
  pods.some((pod) => pod.failsAtShutdown?.isCni && phaseAfterShutdown(pod, now) !== undefined);
