// What a program's token may do, within its role. Both tables list what is allowed, so a new event, field or route is refused.
import { type BuiltinType, builtinEvents, holdEnd, holdRequested, type Incoming, isObject, LightsoutError } from "#events";
import type { OperatorApi } from "./port.ts";

const request = ["machine", "reason"];
const rollout = ["pool", "machines", "reason"];

/** The built-in events and their fields. Recoveries and repairs override budgets, a check ends a quarantine, and a drill raises trust. */
const allowedFields: ReadonlyMap<string, readonly string[]> = new Map<BuiltinType, readonly string[]>([
  ["node-lost", request],
  ["gpu-fault", [...request, "gpu", "xid"]],
  ["drift-check-requested", ["machine", "machines", "pool", "rack"]],
  ["scale-up-requested", [...request, "pool", "add", "to", "for", "at", "cancel", "cause"]],
  ["power-cycle", [...request, "hard"]],
  ["power-on-requested", request],
  ["power-off-requested", [...request, "hard"]],
  ["wake-requested", [...request, "for"]],
  ["sleep-requested", [...request, "drain"]],
  ["upgrade-requested", [...request, "version", "schematic", "cold"]],
  ["rollout-requested", [...rollout, "version", "cold", "ask"]],
  ["config-rollout-requested", [...rollout, "reboot"]],
  ["kubernetes-upgrade-requested", ["version", "reason"]],
  ["install-requested", request],
  ["rebuild-requested", request],
  ["etcd-snapshot-requested", ["reason"]],
  ["hold-requested", ["scope", "name", "reason", "until"]],
  ["freeze-requested", ["reason"]],
]);

/** The ids of the routes, besides those that only read. Their events are checked too. */
const allowedRoutes: readonly (string | undefined)[] = [
  "sendEvent",
  "sendAlerts",
  "switchPower",
  "applyConfig",
  "identifyMachine",
  "testMessages",
  "hold",
  "freeze",
];

/** The next step after a program was refused. */
export const askAnOperator = "Ask an operator to do this with their own token. docs/how-to/access.md lists what programs may do";

/** Whether a program's token may call an HTTP route. */
export const isProgramRoute = ({ id, method }: { readonly id?: string; readonly method: string }): boolean =>
  method === "GET" || allowedRoutes.includes(id);

const forbidden = (action: string, hint = askAnOperator): LightsoutError =>
  new LightsoutError("LO_EVENT_FORBIDDEN", `A program's token may not ${action}`, { hint });

/**
 * Throws `LO_EVENT_FORBIDDEN` unless a program may send this event. It may send a site's own events, without `confirm`.
 *
 * @param mayBeBuiltin false if a site's own event with the name of a built-in one is meant
 */
export async function checkProgramEvent(operator: Pick<OperatorApi, "holds">, event: Incoming, mayBeBuiltin: boolean): Promise<void> {
  const { data, type } = event;
  const builtin = mayBeBuiltin ? builtinEvents.find((definition) => definition.type === type) : undefined;
  const allowed = builtin && allowedFields.get(type);
  if (builtin && !allowed) throw forbidden(`send ${type}`);
  // The runtime refuses invalid data, with a better message.
  if (!isObject(data) || builtin?.schema.safeParse(data).success === false) return;
  const isRefused = (field: string): boolean => (allowed ? !allowed.includes(field) : field === "confirm");
  const field = Object.keys(data).find((name) => data[name] !== undefined && isRefused(name));
  if (field !== undefined) throw forbidden(`set ${field} in ${type}`, "Remove it, or ask an operator to send the event");
  if (builtin?.type === holdRequested.type) await refuseShorterHold(operator, event);
}

/** A hold replaces the one of the same name, so a shorter hold would be a release. */
async function refuseShorterHold(operator: Pick<OperatorApi, "holds">, { data }: Incoming): Promise<void> {
  const { name, scope, until } = holdRequested.schema.parse(data);
  const existing = (await operator.holds()).find((hold) => hold.scope === scope && hold.name === name);
  if (existing && holdEnd({ until }) < holdEnd(existing)) throw forbidden(`shorten the hold on ${name}`);
}
