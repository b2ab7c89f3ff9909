import { type Way, wayText } from "#adapters/operator/machines.ts";
import type { DrillRow, MachineRow, Objection } from "#adapters/operator/port.ts";
import { type MachineStatus, wordFor } from "#adapters/operator/status.ts";
import { humanDuration } from "#events";
import { hardwareLines, healthText } from "./hardware.ts";
import { paint, table, wrapped } from "./text.ts";

/** Display options. */
interface TableOptions {
  /** Shows more columns. */
  readonly wide?: boolean;
  /** The devices were asked just now: shows their answers too. */
  readonly live?: boolean;
  /** The width of the terminal. Default: unlimited. */
  readonly columns?: number;
}

/** The machines as a table, followed by the objections to acting on them. */
export function machineTable(
  machines: readonly MachineRow[],
  { columns = Number.POSITIVE_INFINITY, live = false, wide = false }: TableOptions = {},
): string[] {
  if (machines.length === 0) return ["The inventory is empty; add machines to lightsout.yaml"];
  return [
    ...columnLines(machines, wide),
    ...(live && !wide ? answerLines(machines, columns) : []),
    ...hardwareLines(machines, columns),
    ...wayLines(machines, wide, columns),
    ...objectionLines(machines, columns),
  ];
}

function columnLines(machines: readonly MachineRow[], wide: boolean): string[] {
  const [heads, cells] = wide ? [wideHeads, wideCells] : [narrowHeads, narrowCells];
  return table(heads, machines.map(cells));
}

const narrowHeads = ["MACHINE", "NODE", "BMC", "POWER", "IDENTITY", "OFF?", "DRILL", "TRUST"];
const narrowCells = (machine: MachineRow) => [
  machine.name,
  readiness(machine),
  machine.bmc.split(" ")[0],
  powerText(machine),
  identityText(machine),
  machine.canProveOff ? "✔" : "✘",
  drillText(machine.drill),
  trustText(machine),
];

const wideHeads = [
  ...["MACHINE", "POOL", "RACK", "ROLE", "NODE", "READY", "BMC", "POWER", "WANT", "IDENTITY"],
  ...["OFF?", "DRILL", "MEASURED", "GPUS", "TRUST", "RUN", "BIOS", "BMC-FIRMWARE", "HEALTH"],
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
  return wordFor(status, { asleep: "asleep" }) ?? `${nodeWords[status.node]}${status.left.includes("cordon") ? ", cordoned" : ""}`;
}

const powerText = ({ power, powerState }: MachineRow): string =>
  powerState === "unknown" ? power.replace(/^unknown \(.*/, "unknown") : powerState;

const marks = { agrees: "✔", contradicts: "✘", "cannot-tell": "?" } as const;
const identityText = ({ agree, identity }: MachineRow): string => `${marks[identity]} ${agree.length}/3`;

const drillText = (drill: DrillRow | undefined): string =>
  drill === undefined ? "never" : drill.lapsed === undefined ? drill.at.slice(0, 10) : "lapsed";

const measured = (drill: DrillRow | undefined): string | undefined =>
  drill && `off ${humanDuration(drill.offMs)}, back ${humanDuration(drill.bootMs)}, ${drill.gpus} GPUs`;

const trustText = ({ trust, trustInForce }: MachineRow): string => (trust === trustInForce ? trust : `${trustInForce} (set: ${trust})`);

/** Guards whose verdicts have a column, or a line of their own above the table. */
const shownElsewhere = ["trust", "freeze"];
const maxNames = 6;

function some(names: readonly string[]): string {
  const more = names.length - maxNames;
  return more > 1 ? `${names.slice(0, maxNames).join(", ")} and ${more} more` : names.join(", ");
}

/** The power states in the devices' own words, and why a device gave none. The wide table has them in a column. */
function answerLines(machines: readonly MachineRow[], columns: number): string[] {
  const lines = [...Map.groupBy(machines, ({ power }) => power)].flatMap(([answer, alike]) =>
    wrapped(`  ${some(alike.map(({ name }) => name))}: ${answer}`, { columns, indent: 4 }),
  );
  return ["", "Power, as answered just now:", ...lines];
}

/** Lists what BMCs and outlets can do and prove, once for all machines that are alike. A full BMC gets a line only in the wide table. */
function wayLines(machines: readonly MachineRow[], wide: boolean, columns: number): string[] {
  const isShown = ({ key, limits, proves }: Way) => wide || key === "mains" || (limits.length > 0 && proves.length > 0);
  const all = machines.flatMap(({ name, ways }) =>
    ways.filter(isShown).map((way) => ({ name, text: `${way.key === "bmc" ? way.name : "mains"} ${wayText(way)}` })),
  );
  const lines = [...Map.groupBy(all, ({ text }) => text)].flatMap(([text, alike]) =>
    wrapped(`  ${some(alike.map(({ name }) => name))}: ${text}`, { columns, indent: 4 }),
  );
  return lines.length === 0 ? [] : ["", paint("bold", "How they are switched:"), ...lines];
}

/** Lists each objection once, with all machines that it applies to. Texts that differ only in the machine's name or its BMC's address count as the same. */
function objectionLines(machines: readonly MachineRow[], columns: number): string[] {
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
  const lines = [...groups].flatMap(([pattern, { first, names }]) =>
    wrapped(`  ${some(names)}: ${names.length === 1 ? first : pattern}`, { columns, indent: 4 }),
  );
  return ["", paint("bold", "Reasons not to act on them now:"), ...lines];
}

function remarks({ asleep, drill, identity, identityDetail, incident, left, objections, run }: MachineRow): string[] {
  const isAboutSleep = ({ code }: Objection) => asleep && code === "asleep";
  const judged = objections.some(({ guard }) => guard === "identity");
  return [
    // For a machine without a BMC, no guard reports this.
    ...(identity === "contradicts" && !judged ? [`it is another machine: ${identityDetail}`] : []),
    ...objections.filter((one) => !shownElsewhere.includes(one.guard) && !isAboutSleep(one)).map(objectionText),
    ...(incident === undefined ? [] : [`it is lost: ${incident}`]),
    ...left.map((mark) => `left on it: ${mark}`),
    ...(run === undefined ? [] : [`run ${run} is working on it`]),
    ...(drill?.lapsed === undefined ? [] : [`its drill no longer counts: ${drill.lapsed}`]),
  ];
}

const prospects = { recovery: "recovery", off: "power off", on: "power on" } as const;

function objectionText({ against, guard, reason, says }: Objection): string {
  const acts = against.length === 3 ? "everything" : against.map((one) => prospects[one]).join(" and ");
  const s = against.length === 2 ? "" : "s";
  const verbs: Readonly<Record<string, string>> = { refuse: "refused", wait: `wait${s}`, ask: `ask${s} first` };
  return `${acts} ${verbs[says] ?? says} (${guard}): ${reason}`;
}
