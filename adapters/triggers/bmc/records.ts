import {
  alertsRecord,
  type BmcAlert,
  bucketCopy,
  commonParts,
  dayMs,
  groupByPlace,
  isExplained,
  lightsout,
  listed,
  machineRecord,
  type Place,
  type Problem,
  type ProblemSource,
  partFaultsRecord,
  partOfAlert,
  type RuntimeContext,
} from "#events";

/** A machine whose BMC may hold a subscription of ours. Written to the bucket `seen` before one is created, and deleted after it is gone. */
export interface Subscribed {
  readonly machine: string;
  /** Requests for the destination with this digest, after which the BMC has listed no subscription. */
  readonly unlisted?: { readonly digest: string; readonly count: number } | undefined;
  /** The last subscription asked the BMC not to verify the receiver. */
  readonly askedNotToVerify?: boolean;
  /** Why the last check failed. */
  readonly trouble?: string | undefined;
}

export const subscribedRecord = machineRecord<Subscribed>("seen", "subscribed.");

/** Reads all records of subscriptions from the fleet picture. */
export async function allSubscribed({ picture }: Pick<RuntimeContext, "picture">): Promise<Subscribed[]> {
  return subscribedRecord.allIn(await bucketCopy(picture, "seen"));
}

/** How long an alert is listed. BMCs do not say reliably when its cause is over. */
const listedMs = dayMs;

/** Finds the alerts of the last day, and the subscriptions that cannot be kept. */
export const findInBmcEvents =
  (runtime: Pick<RuntimeContext, "clock" | "picture">, placeOf: (machine: string) => Place | undefined): ProblemSource =>
  async () => {
    const subscribed = (await allSubscribed(runtime)).filter(({ machine }) => placeOf(machine));
    const seen = await bucketCopy(runtime.picture, "seen");
    const ofSeverity = (severity: BmcAlert["severity"]): Problem[] => {
      const counts = (alert: BmcAlert) => alert.severity === severity && runtime.clock.now() - alert.at < listedMs;
      const found = subscribed.flatMap(({ machine }) => {
        // The problem of a lasting fault quotes the events that announced it.
        const faults = partFaultsRecord.in(seen, machine)?.faults ?? [];
        const alerts = alertsRecord.in(seen, machine)?.alerts.filter((alert) => counts(alert) && !isExplained(alert, faults)) ?? [];
        return alerts.length === 0 ? [] : { machine, alerts, messages: [...new Set(alerts.map(({ message }) => message).toReversed())] };
      });
      const alertsOf = new Map(found.map(({ alerts, machine }) => [machine, alerts]));
      return groupByPlace(`bmc-${severity}` as const, "pdu:", found, placeOf).map(({ first, kind, subject, machines }) => ({
        kind,
        subject,
        machines,
        parts: commonParts(machines.flatMap((machine) => alertsOf.get(machine)?.map(partOfAlert) ?? [])),
        severity: severity === "critical" ? "normal" : "news",
        what:
          machines.length === 1
            ? `The BMC of ${first.machine} reports (${severity}): ${first.messages[0]}`
            : `The BMCs of ${listed(machines)} report ${severity === "critical" ? "critical events" : "warnings"}`,
        ...(machines.length + first.messages.length > 2 && { why: `${first.machine}, newest first: ${first.messages.join(" · ")}` }),
        commands: [lightsout("why", first.machine), lightsout("identify", first.machine)],
      }));
    };
    return [...ofSeverity("critical"), ...ofSeverity("warning"), ...ofTroubles(subscribed.filter(({ trouble }) => trouble))];
  };

function ofTroubles(troubled: readonly Subscribed[]): Problem[] {
  const why = troubled[0]?.trouble;
  if (why === undefined) return [];
  const machines = troubled.map(({ machine }) => machine);
  const what = `The event subscription of ${listed(machines)} is not as configured, so warnings of the BMC may be missed`;
  return [{ kind: "bmc-subscriptions", severity: "normal", what, why, machines, commands: [lightsout("doctor")], afterMs: 5 * 60_000 }];
}
