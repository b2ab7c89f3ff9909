import { BusyError, DeviceError } from "#events";
import type { PodIdentity } from "../port.ts";
import { budgetIn, type Refusing } from "./budgets.ts";
import { refusal } from "./failures.ts";
import type { NodeAccess } from "./nodes.ts";

/** Why the API has not evicted a pod. */
export interface Blocked {
  readonly why: string;
  readonly retryAfterMs?: number | undefined;
  readonly budget?: Refusing | undefined;
  /** The API was busy or away, so no budget has been asked. */
  readonly isUndecided?: boolean;
}

/**
 * `undefined` when the eviction was accepted or the pod is gone; otherwise why the pod stays. Safe to repeat, because the request names the
 * pod's uid. With `dryRun` the API only asks the pod's budget. With `force` it does not wait for the kubelet.
 */
export async function evict(
  { client }: NodeAccess,
  machine: string,
  { name, namespace, uid }: PodIdentity,
  signal: AbortSignal | undefined,
  { dryRun = false, force = false } = {},
): Promise<Blocked | undefined> {
  const deleteOptions = { preconditions: { uid }, ...(dryRun && { dryRun: ["All"] }), ...(force && { gracePeriodSeconds: 0 }) };
  try {
    await client.call({
      method: "POST",
      path: `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(name)}/eviction${dryRun ? "?dryRun=All" : ""}`,
      target: machine,
      operation: `evict ${namespace}/${name}`,
      body: { apiVersion: "policy/v1", kind: "Eviction", metadata: { name, namespace }, deleteOptions },
      signal,
    });
    return undefined;
  } catch (error) {
    const refused = refusal(error);
    if (signal?.aborted || !(error instanceof DeviceError)) throw error;
    if (!refused) return { why: error.message, isUndecided: true };
    // 404: the pod is already gone. 409: a new pod has the same name, and the next check handles it.
    if (refused.status === 404 || refused.status === 409) return undefined;
    return {
      why: [refused.message, ...refused.causes].join(" "),
      retryAfterMs: refused.retryAfterMs,
      budget: budgetIn(refused),
      // A 500 can last for ever, as when a webhook is down.
      isUndecided: error instanceof BusyError || refused.status > 500,
    };
  }
}
