import { wayText } from "#adapters/operator/machines.ts";
import type { DrillRow, MachineRow, MachineStatus, Objection, Readiness, Way } from "#adapters/operator/port.ts";
import { wordFor } from "#adapters/operator/status.ts";
import { abridged, humanDuration } from "#plain";
import { hardwareLines, healthText } from "./hardware.ts";
import { type Line, layOut, table } from "./layout.ts";
import { queuedLines } from "./rollout.ts";
import { dayText, paint } from "./text.ts";
import { declaredLines, versionCell } from "./versions.ts";

/** Display options. */
interface TableOptions {
  /** Shows more columns. */
  readonly wide?: boolean;
  /** The devices were asked just now: shows their answers too. */
  readonly live?: boolean;
  /** Adds a legend beneath the table. */
  readonly explained?: boolean;
}

/** `machineLines` as they are printed at this width; by default unlimited. */
export const machineTable = (machines: readonly MachineRow[], options: TableOptions & { readonly columns?: number } = {}): string[] =>
  layOut(machineLines(machines, options), { columns: options.columns ?? Number.POSITIVE_INFINITY, now: undefined });

/** The machines as a table, followed by the reasons not to act on them. */
export function machineLines(machines: readonly MachineRow[], { explained = false, live = false, wide = false }: TableOptions): Line[] {
  if (machines.length === 0) return ["The inventory is empty; add machines to lightsout.yaml"];
  const legend = explained ? { "OFF?": "✔ if a power-off can be confirmed, which fencing requires" } : {};
  return [
    ...(wide
      ? table(wideHeads, machines.map(wideCells), { legend })
      : table(narrowHeads, machines.map(narrowCells), { legend, spare: spareOf(machines) })),
    ...sickLines(machines),
    ...declaredLines(machines, some),
    ...queuedLines(machines),
    ...(live && !wide ? answerLines(machines) : []),
    ...hardwareLines(machines),
    ...wayLines(machines, wide),
    ...objectionLines(machines),
  ];
}

const narrowHeads = ["MACHINE", "READY", "BMC", "POWER", "IDENTITY", "OFF?", "DRILL", "TRUST", "TALOS", "K8S", "RECOVERY"];
/** What is wrong in these columns is also said beneath the table. A failed identity check keeps its column. */
const spareOf = (machines: readonly MachineRow[]): string[] => [
  ...(machines.some(({ identity }) => identity === "contradicts") ? [] : ["IDENTITY"]),
  "OFF?",
  "DRILL",
  "BMC",
];
const narrowCells = (machine: MachineRow) => [
  machine.name,
  readiness(machine),
  machine.bmc.split(" ")[0],
  powerText(machine),
  identityText(machine),
  machine.canProveOff ? "✔" : "✘",
  drillText(machine.drill),
  trustText(machine),
  versionCell(machine, "talos"),
  versionCell(machine, "kubernetes"),
  machine.readiness?.state,
];

const wideHeads = [
  ...["MACHINE", "POOL", "RACK", "ROLE", "NODE", "READY", "BMC", "POWER", "WANT", "IDENTITY"],
  ...["OFF?", "DRILL", "MEASURED", "GPUS", "TRUST", "RUN", "BIOS", "BMC-FIRMWARE", "HEALTH"],
  ...["TALOS", "TALOS-DECLARED", "K8S", "K8S-DECLARED", "RECOVERY"],
];
const wideCells = (machine: MachineRow) => [
  machine.name,
  machine.pool,
  machine.rack,
  machine.role,
  machine.node,
  readiness(machine),
  machine.bmc,
  machine.power,
  machine.asleep ? "asleep" : machine.want,
  identityText(machine),
  machine.canProveOff ? "✔" : "✘",
  drillText(machine.drill),
  measured(machine.drill),
  machine.gpus,
  trustText(machine),
  machine.run?.slice(0, 12),
  machine.hardware?.firmware.bios,
  machine.hardware?.firmware.bmc,
  healthText(machine.hardware),
  machine.versions?.talos.running,
  machine.versions?.talos.declared,
  machine.versions?.kubernetes.running,
  machine.versions?.kubernetes.declared,
  machine.readiness?.state,
];

const nodeWords: Readonly<Record<MachineStatus["node"], string>> = {
  ready: "Ready",
  "not-ready": "NotReady",
  silent: "Unknown",
  unreported: "no status",
  absent: "no Node",
  unknown: "?",
};

function readiness({ ready, status }: MachineRow): string {
  // A server of an earlier release sends no status.
  if (status === undefined) return ready;
  // A cordon is expected while a run works on the machine, or while it is meant to be off.
  const isExpected = status.states.includes("working") || status.states.includes("out-of-service");
  const isCordoned = status.left.includes("cordon") || (status.states.includes("cordoned") && !isExpected);
  return wordFor(status, { asleep: "asleep" }) ?? `${nodeWords[status.node]}${isCordoned ? ", cordoned" : ""}`;
}

const powerText = ({ power, powerState }: MachineRow): string =>
  powerState === "unknown" ? power.replace(/^unknown \(.*/, "unknown") : powerState;

const marks = { agrees: "✔", contradicts: "✘", "cannot-tell": "?" } as const;
const identityText = ({ agree, identity }: MachineRow): string => `${marks[identity]} ${agree.length}/3`;

const drillText = (drill: DrillRow | undefined): string =>
  drill === undefined ? "never" : drill.lapsed === undefined ? dayText(Date.parse(drill.at)) : "lapsed";

const measured = (drill: DrillRow | undefined): string | undefined =>
  drill && `off ${humanDuration(drill.offMs)}, back ${humanDuration(drill.bootMs)}, ${drill.gpus} GPUs`;

const trustText = ({ trust, trustInForce }: MachineRow): string => (trust === trustInForce ? trust : `${trustInForce} (set: ${trust})`);

/** Guards whose verdicts have a column, or a line of their own above the table. */
const shownElsewhere = ["trust", "freeze"];
const maxNames = 6;

function some(names: readonly string[]): string {
  // A single further name is shorter than its count.
  return abridged(names, names.length === maxNames + 1 ? names.length : maxNames);
}

/** The power states in the devices' own words, and why a device gave none. The wide table has them in a column. */
function answerLines(machines: readonly MachineRow[]): string[] {
  const lines = [...Map.groupBy(machines, ({ power }) => power)].map(
    ([answer, alike]) => `  ${some(alike.map(({ name }) => name))}: ${answer}`,
  );
  return ["", "Live power readings:", ...lines];
}

/** Lists each diagnosis once, because a sick machine may be Ready and on. */
function sickLines(machines: readonly MachineRow[]): string[] {
  const all = machines.flatMap(({ name, status }) => (status?.diagnosis ? { name, text: status.diagnosis.summary } : []));
  return groupedLines("Unhealthy machines (lightsout why <machine>):", all);
}

/** One line for each text, with the machines that it applies to. */
function groupedLines(heading: string, all: readonly { readonly name: string; readonly text: string }[]): string[] {
  const lines = [...Map.groupBy(all, ({ text }) => text)].map(([text, alike]) => `  ${some(alike.map(({ name }) => name))}: ${text}`);
  return lines.length === 0 ? [] : ["", paint("bold", heading), ...lines];
}

/** Lists what BMCs and outlets can do and prove, once for all machines that are alike. A full BMC gets a line only in the wide table. */
function wayLines(machines: readonly MachineRow[], wide: boolean): string[] {
  const isShown = ({ key, limits, proves }: Way) => wide || key === "mains" || (limits.length > 0 && proves.length > 0);
  const all = machines.flatMap(({ name, ways }) =>
    ways.filter(isShown).map((way) => ({ name, text: `${way.key === "bmc" ? way.name : "outlets"} ${wayText(way)}` })),
  );
  return groupedLines("Power methods:", all);
}

/** Lists each objection once, with all machines that it applies to. Texts that differ only in the machine's name or its BMC's address count as the same. */
function objectionLines(machines: readonly MachineRow[]): string[] {
  const groups = new Map<string, { readonly first: string; readonly names: string[] }>();
  for (const machine of machines) {
    const placeholders = new Map([
      [machine.bmc.split(" ")[1], "<its BMC>"],
      [machine.name, "<machine>"],
    ]);
    for (const text of remarks(machine)) {
      const pattern = text.replace(/[\w-]+(\.[\w-]+)*/g, (word) => placeholders.get(word) ?? word);
      const same = groups.get(pattern);
      if (same) same.names.push(machine.name);
      else groups.set(pattern, { first: text, names: [machine.name] });
    }
  }
  if (groups.size === 0) return [];
  const lines = [...groups].map(([pattern, { first, names }]) => `  ${some(names)}: ${names.length === 1 ? first : pattern}`);
  return ["", paint("bold", "Current restrictions:"), ...lines];
}

/** Retiring a machine neither drains it nor powers it off, which is easy to overlook. */
const outOfServiceText = ({ offReason, status }: MachineRow): string =>
  `out of service (${offReason}). ${status.node === "ready" && status.power !== "off" ? "Can still run pods; will" : "Will"} not be recovered`;

function remarks(machine: MachineRow): string[] {
  const { asleep, drill, identity, identityDetail, incident, left, objections, offReason, readiness, run } = machine;
  const isOffOnPurpose = ({ code }: Objection) => (asleep && code === "asleep") || (offReason !== undefined && code === "ledger");
  const judged = objections.some(({ guard }) => guard === "identity");
  return [
    ...(offReason === undefined ? [] : [outOfServiceText(machine)]),
    // For a machine without a BMC, no guard reports this.
    ...(identity === "contradicts" && !judged ? [`identity mismatch: ${identityDetail}`] : []),
    ...objections.filter((one) => !shownElsewhere.includes(one.guard) && !isOffOnPurpose(one)).map(objectionText),
    ...(readiness && isOwnReason(readiness, objections) ? [`recovery ${readiness.state} (${readiness.code}): ${readiness.reason}`] : []),
    ...(incident === undefined ? [] : [`down: ${incident}`]),
    ...left.map((mark) => `pending cleanup: ${mark}`),
    ...(run === undefined ? [] : [`run ${run} is in progress`]),
    ...(drill?.lapsed === undefined ? [] : [`needs a new drill: ${drill.lapsed}`]),
  ];
}

/** Codes of readiness that a column shows. */
const inColumns = ["asleep", "off", "no-node", "no-cluster", "unread", "cluster", "unchecked"];

/** Whether neither a column nor a guard's objection gives the reason. */
const isOwnReason = ({ code, reason }: Readiness, objections: readonly Objection[]): boolean =>
  code !== undefined && !inColumns.includes(code) && !objections.some((objection) => objection.reason === reason);

const prospects = { recovery: "recovery", off: "power off", on: "power on" } as const;

function objectionText({ against, guard, reason, says }: Objection): string {
  const acts = against.length === 3 ? "everything" : against.map((one) => prospects[one]).join(" and ");
  const s = against.length === 2 ? "" : "s";
  const verbs: Readonly<Record<string, string>> = { refuse: "refused", wait: `wait${s}`, ask: `need${s} approval` };
  return `${acts} ${verbs[says] ?? says} (${guard}): ${reason}`;
}
