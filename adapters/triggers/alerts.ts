import {
  alertEnded,
  builtinTypeOf,
  canonical,
  createPause,
  explain,
  forEachConcurrently,
  harmless,
  LightsoutError,
  nodeLost,
  type RuntimeContext,
  stableId,
} from "#events";
import { shown } from "../values.ts";
import { ignored, type SendHint } from "./hints.ts";
import { isMatch, labelOf, type MachineLabels } from "./labels.ts";
import { findFutileRestart, type Persisting, persistingAlerts } from "./persisting.ts";
import type { Alert, AlertGroup, Handled, Labels, Match } from "./port.ts";
import { createDataOf, type Rule } from "./rules.ts";
import { unusableAlerts } from "./unusable.ts";

/** How many alerts of a group are handled at the same time. */
const atOnce = 32;

/** Whether sending the alert again would fail in the same way. */
const isRefusal = (error: unknown) => error instanceof LightsoutError && /^LO_(EVENT_|UNKNOWN_MACHINE|STORE_TOO_BIG)/.test(error.code);

const nameOf = (labels: Labels): string => harmless(shown(labelOf(labels, "alertname")));

const fingerprintOf = (labels: Labels) => stableId(canonical(labels));

/** What became of an alert, and whether it has outlived its restart. */
type Received = Handled & { readonly persists?: Persisting };

/**
 * Implements `Triggers.alerts`. The first rule that matches an alert makes its event. The event's id follows from the alert's labels and
 * start, so every worker recognises a repetition.
 *
 * @param config.alerts the rules by name; a rule matches the alerts of that name unless it matches `alertname` itself
 */
export function createAlertReceiver(
  config: { readonly alerts: Readonly<Record<string, Rule>>; readonly match: Match },
  {
    machines,
    runtime,
    send,
  }: { machines: MachineLabels; runtime: Pick<RuntimeContext, "bus" | "clock" | "site" | "specs" | "store">; send: SendHint },
): (group: AlertGroup) => Promise<readonly Handled[]> {
  const rules = Object.entries(config.alerts).map(([name, rule]) => {
    const event = runtime.bus.known.get(rule.event);
    if (!event) throw new TypeError(`the rule ${name} was not checked: ${rule.event} is not an event`);
    const startsOwn = runtime.specs.some(({ on, own }) => on === event && own === "added");
    return { event, startsOwn, type: event.type, match: { alertname: [name], ...rule.match }, dataOf: createDataOf(rule, event, machines) };
  });

  /** @param lost the machines that other alerts of the group have reported as lost */
  const handle = async ({ labels, startsAt, status }: Alert, lost: Set<unknown>): Promise<Received> => {
    const isOurs = isMatch(config.match, labels);
    const rule = isOurs ? rules.find(({ match }) => isMatch(match, labels)) : undefined;
    const since = Date.parse(startsAt);
    const [source, id] = ["alerts", stableId(fingerprintOf(labels), since)];
    if (status === "resolved") {
      // A function's restart reads this until the power is cut.
      if (rule?.startsOwn) await runtime.bus.publish(alertEnded, { event: id }, { id, source });
      return ignored("it is resolved");
    }
    if (!isOurs) return ignored("it does not match alertmanager.match");
    if (!rule) return ignored("no rule matches it");
    const data = await rule.dataOf(labels);
    if (builtinTypeOf(rule.event) === nodeLost.type) {
      if (lost.has(data.machine)) return ignored("another alert in the group reports the same failure");
      lost.add(data.machine);
    }
    // Without a readable start, the alert dates from its arrival.
    const startedAt = Number.isNaN(since) ? runtime.clock.now() : since;
    const handled = await send({ type: rule.type, data, since: startedAt, source, id });
    const { machine } = data;
    if (handled.result !== "repeated" || typeof machine !== "string") return handled;
    const run = await findFutileRestart(runtime, machine, handled.runs ?? [], startedAt);
    return run === undefined ? handled : { ...handled, persists: { machine, alert: nameOf(labels), run } };
  };

  return async ({ alerts, truncatedAlerts = 0 }) => {
    const results: Handled[] = [];
    const problems = new Map<string, string | undefined>();
    if (truncatedAlerts > 0) problems.set("truncated", "The sender truncates its list of alerts: set its max_alerts to 0");
    const persisting = new Map<string, Persisting | undefined>();
    const lost = new Set();
    const pause = createPause();
    await forEachConcurrently([...alerts.entries()], atOnce, async ([index, alert]) => {
      await pause();
      const { persists, ...handled } = await handle(alert, lost).catch((error: unknown): Received => {
        if (!isRefusal(error)) throw error;
        return { result: "unusable", why: explain(error) };
      });
      results[index] = handled;
      const problem = handled.result === "unusable" ? harmless(`${nameOf(alert.labels)}: ${handled.why}`).slice(0, 300) : undefined;
      const fingerprint = fingerprintOf(alert.labels);
      problems.set(fingerprint, problem);
      persisting.set(fingerprint, persists);
    });
    await unusableAlerts.note(runtime, problems);
    await persistingAlerts.note(runtime, persisting);
    return results;
  };
}
