import { bucketCopy, freshLeaseMs, type Incident, type LedgerEntry, machineToken, type RuntimeContext, standingCut } from "#events";
import { flashRecord } from "../records/firmware.ts";
import { flashOf } from "../rules/firmware/flash.ts";
import { leaseTimers } from "./leases.ts";

/**
 * Returns a test of whether a machine is known to be in service, with nobody working on it. Its devices can then be read less often. Only a
 * lease renewal that this Lightsout instance has just seen counts, so the test is false without a cluster, and while the API is down or the
 * watch is stalled.
 */
export async function readServing(runtime: Pick<RuntimeContext, "clock" | "picture">): Promise<(machine: string) => boolean> {
  const { clock, picture } = runtime;
  const [claims, incidents, ledger, seen] = await Promise.all([
    picture.records("claims"),
    picture.records<Incident>("incidents"),
    picture.records<LedgerEntry>("ledger"),
    bucketCopy(picture, "seen"),
  ]);
  return (machine) => {
    const lease = leaseTimers(runtime).leases.get(machine);
    if (!lease?.wasSeenRenewed || clock.mono() - lease.renewedAt >= freshLeaseMs) return false;
    if (lease.node.ready !== "true" || lease.node.unschedulable) return false;
    const token = machineToken(machine);
    const entry = ledger.get(token)?.value;
    if (entry && (entry.want === "off" || standingCut(entry))) return false;
    const flash = flashRecord.in(seen, machine);
    return !claims.has(token) && incidents.get(token)?.value.state !== "open" && !(flash && flashOf(flash));
  };
}
