import { DeviceError, explain, RefusedError } from "#events";

/**
 * The error that an act should throw. If an API refused the request before anything was done, this is a refusal that ends the run. A retry
 * would get the same answer, and a parked run would only block the machine.
 */
export function asRefusal(error: unknown): unknown {
  const isRefusal =
    error instanceof DeviceError && error.effect === "none" && ["LO_CLUSTER_REFUSED", "LO_TALOS_REFUSED"].includes(error.code);
  return isRefusal ? new RefusedError(explain(error), { cause: error }) : error;
}
