import type { Clock } from "#events";
import type { Cluster } from "../port.ts";
import type { KubeClient } from "./client.ts";
import { field } from "./json.ts";

/** Compares this host's clock with the `Date` header of the API server. Implements `Cluster.clockOffset`. */
export async function readClockOffset(
  client: KubeClient,
  clock: Clock,
  signal?: AbortSignal,
): ReturnType<Required<Cluster>["clockOffset"]> {
  const sentAt = clock.now();
  try {
    const serverTime = await client.now(signal);
    if (serverTime === undefined) return undefined;
    // The server read its clock at some time during the request, so a slow response is no offset.
    return serverTime < sentAt ? sentAt - serverTime : Math.min(0, clock.now() - serverTime);
  } catch (error) {
    const code = field(error, "cause", "code");
    if (code === "CERT_NOT_YET_VALID") return "not-yet-valid";
    if (code === "CERT_HAS_EXPIRED") return "expired";
    throw error;
  }
}
