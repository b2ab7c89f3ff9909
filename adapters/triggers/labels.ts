import type { Inventory, Machine } from "../inventory/port.ts";
import { normaliseHost } from "../url-host.ts";
import { shown } from "../values.ts";
import type { Labels, Match, Matcher } from "./port.ts";

/** The value of a label. As in Prometheus, an absent label is empty. */
export const labelOf = (labels: Labels, name: string): string => (Object.hasOwn(labels, name) && labels[name]) || "";

/** Whether each label of `match` has one of its values. */
export const isMatch = (match: Match, labels: Labels): boolean =>
  Object.entries(match).every(([name, values]) => values.includes(labelOf(labels, name)));

/** Maps alerts to machines, and machines to silences. Both follow the same rules, so a silence never covers another machine's alert. */
export interface MachineLabels {
  /** The machine that an alert is about, or why it names none. */
  machineOf(labels: Labels): { readonly machine: string } | { readonly why: string };
  /** The matchers of the silences for a machine: one silence for each label, because Alertmanager has no "or". */
  silencesOf(machine: string): readonly (readonly Matcher[])[];
}

/** The `instance` of these jobs names the machine on which they run, not the one that they report on. */
const reporters = ".*(kube-state-metrics|pushgateway).*";
const isReporter = new RegExp(`^${reporters}$`);

const namesOf = ({ address, name, node }: Machine) => [...new Set([name, node, address ?? name])];
const escaped = (text: string) => text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
const hostPattern = (host: string) => (host.includes(":") ? `${escaped(host)}|\\[${escaped(host)}\\](:\\d+)?` : `${escaped(host)}(:\\d+)?`);
const like = (name: string, value: string): Matcher => ({ name, value, isRegex: true, isEqual: true });
const unlike = (name: string, value: string): Matcher => ({ ...like(name, value), isEqual: false });
const absent = (name: string): Matcher => ({ name, value: "", isRegex: false, isEqual: true });

/**
 * The first of `machineLabels` that an alert has decides. It must hold the name, the Node or the address of exactly one machine.
 *
 * @param options.match what all alerts of this site have
 */
export function createMachineLabels(inventory: Inventory, options: { machineLabels: readonly string[]; match: Match }): MachineLabels {
  const { machineLabels, match } = options;
  // If a metric and the target that serves it have the same label, Prometheus renames that of the metric.
  const order = machineLabels.flatMap((label) => [`exported_${label}`, label]);
  const owners = Map.groupBy(
    inventory.machines().flatMap((machine) => namesOf(machine).map((host) => ({ host, machine: machine.name }))),
    ({ host }) => host,
  );
  const ofSite = Object.entries(match).map(([name, values]) => like(name, values.map(escaped).join("|")));
  return {
    machineOf(labels) {
      const label = order.find((name) => labelOf(labels, name) !== "");
      if (label === undefined) return { why: `it has none of the labels ${machineLabels.join(", ")}` };
      const [value, job] = [labelOf(labels, label), labelOf(labels, "job")];
      if (label === "instance" && isReporter.test(job)) return { why: `its instance label only identifies where ${shown(job)} runs` };
      const [first, second] = owners.get(normaliseHost(value) ?? normaliseHost(value.replace(/:\d+$/, "")) ?? "") ?? [];
      if (!first) return { why: `no machine has the name, Node or address in ${label}=${shown(value)}` };
      return second ? { why: `${label}=${shown(value)} matches both ${first.machine} and ${second.machine}` } : { machine: first.machine };
    },
    silencesOf(machine) {
      const hosts = namesOf(inventory.machine(machine)).filter((host) => owners.get(host)?.length === 1);
      if (hosts.length === 0) return [];
      return machineLabels.map((label) => [
        like(label, `(?i)${hosts.map(hostPattern).join("|")}`),
        ...order.slice(0, order.indexOf(label)).map(absent),
        ...(label === "instance" ? [unlike("job", reporters)] : []),
        unlike("alertname", "Lightsout.*"),
        ...ofSite,
      ]);
    },
  };
}
