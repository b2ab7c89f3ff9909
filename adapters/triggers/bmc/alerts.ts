import {
  alertsRecord,
  type BmcAlert,
  type BmcAlerts,
  bmcAlerted,
  harmless,
  hourMs,
  oneAtATimeByKey,
  type RuntimeContext,
  stableId,
} from "#events";
import type { BmcEvent } from "../../power/port.ts";
import { withoutTokens } from "./destinations.ts";

/** Per machine, severity and hour. So warnings cannot keep a critical event out. */
const most = 5;

/** Returns a function that publishes the warnings and critical events of a BMC, each once an hour at most. Rejects if the store does. */
export function createAlertPublisher({
  bus,
  clock,
  log,
  picture,
  site,
  store,
}: Pick<RuntimeContext, "bus" | "clock" | "log" | "picture" | "site" | "store">) {
  /** One machine's requests are handled in turn, so that simultaneous ones keep the limit too. */
  const inTurn = oneAtATimeByKey();

  const publish = async (machine: string, sent: readonly BmcAlert[]) => {
    // A flood ends here, without a request to the store.
    if (newOf(sent, await alertsRecord.inPicture(picture, machine)).length === 0) return;
    for (const alert of newOf(sent, await alertsRecord.get(store, machine))) {
      const { at, ...data } = alert;
      // Published before it is recorded: after a crash in between, the BMC sends it again, and it gets the same id.
      const id = stableId(machine, data.severity, data.message, Math.floor(at / hourMs));
      await bus.publish(bmcAlerted, { machine, ...data }, { id, source: `lightsout/${site}/bmc` });
      await alertsRecord.change(store, machine, (now) => ({ machine, alerts: newest([...(now?.alerts ?? []), alert]) }));
      log.note("warn", `the BMC of ${machine} reports (${data.severity}): ${data.message}`);
    }
  };
  return async (machine: string, events: readonly BmcEvent[]): Promise<void> => {
    const sent = events.flatMap((event) => alertOf(event, clock.now()) ?? []);
    if (sent.length > 0) await inTurn(machine, () => publish(machine, sent));
  };
}

function alertOf({ code, message, power, severity }: BmcEvent, at: number): BmcAlert | undefined {
  // Some BMCs warn of every sleep. The power watcher knows whether a change was ordered, and reports it if not.
  const isSwitch = power === "turned-off" || power === "turned-on";
  if (severity !== "critical" && (severity !== "warning" || isSwitch)) return undefined;
  return { severity, message: harmless(withoutTokens(message)), ...(code !== undefined && { code: harmless(code) }), at };
}

function newOf(sent: readonly BmcAlert[], known: BmcAlerts | undefined): BmcAlert[] {
  const fresh: BmcAlert[] = [];
  for (const alert of sent) {
    const lately = [...(known?.alerts ?? []), ...fresh].filter(({ at, severity }) => severity === alert.severity && alert.at - at < hourMs);
    if (lately.length < most && lately.every(({ message }) => message !== alert.message)) fresh.push(alert);
  }
  return fresh;
}

const newest = (alerts: readonly BmcAlert[]) =>
  [...Map.groupBy(alerts, ({ severity }) => severity).values()].flatMap((same) => same.slice(-most));
