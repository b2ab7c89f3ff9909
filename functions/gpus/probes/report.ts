import type { VendorReport } from "#adapters/operator/port.ts";
import { explain, type Gpu, type GpuFault, type GpuSign, harmless, withTimeout } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { causeOf, judgeFault } from "../../shared/rules/gpus/gpu-verdict.ts";
import { levelNames } from "../../shared/rules/ladder.ts";

export type Reporting = Pick<Ports, "inventory" | "gpus" | "power" | "cluster" | "history" | "gpuRepairs">;

/** A BMC that does not answer must not keep the report from being written. */
const patienceMs = 20_000;
const maxLogLines = 50;
const maxFaults = 20;

const time = (at: number) => new Date(at).toISOString().replace(/\.\d+Z$/, "Z");
const known = (facts: Readonly<Record<string, string | undefined>>) =>
  Object.entries(facts).flatMap(([name, value]) => (value ? `${name}: ${value}` : []));
const section = (title: string, lines: readonly string[]) => [
  "",
  title,
  ...(lines.length > 0 ? lines : ["none"]).map((line) => `  ${harmless(line).slice(0, 400)}`),
];

/** Implements `OperatorApi.vendorReports`. */
export async function readReports(name: string, now: boolean, ports: Reporting, signal: AbortSignal): Promise<readonly VendorReport[]> {
  const machine = ports.inventory.machine(name).name;
  const kept = now ? [] : await ports.gpuRepairs.reports(machine);
  return kept.length > 0 ? kept : [await writeReport(machine, "Generated on request", ports, signal)];
}

/**
 * Writes the report that a vendor asks for: the machine, its GPUs by serial, their faults with times, the repairs that were tried, and the
 * BMC's event log.
 */
export async function writeReport(machine: string, summary: string, ports: Reporting, outer: AbortSignal): Promise<VendorReport> {
  const { serial, uuid } = ports.inventory.machine(machine);
  const signal = withTimeout(outer, patienceMs);
  const orWhyNot = (read: () => Promise<string[]>) => read().catch((error: unknown) => [`not read: ${explain(error)}`]);
  const [{ driver, faults, gpus }, system, log] = await Promise.all([
    ports.gpus.of(machine),
    orWhyNot(async () => known({ System: (await ports.cluster.node(machine, signal))?.osImage })),
    orWhyNot(async () => {
      const entries = await ports.power.of(machine).eventLog({ limit: maxLogLines }, signal);
      return entries.map(({ at = "no time", message, severity }) => `${at} ${severity} ${message}`);
    }),
  ]);
  const at = time(ports.history.now());
  const lines = [
    `GPU report for ${machine}, ${at}`,
    harmless(summary),
    ...section("Machine", [...known({ Serial: serial, UUID: uuid, Driver: driver }), ...system]),
    ...section("GPUs", gpus.map(gpuLine)),
    ...section("Faults, newest first", faults.toReversed().slice(0, maxFaults).flatMap(faultLines)),
    ...section("BMC event log", log),
  ];
  return { at, text: lines.join("\n") };
}

const cardText = ({ serial, uuid }: Pick<Gpu, "serial" | "uuid">) => `serial ${serial ?? "unknown"}, ${uuid ?? "uuid unknown"}`;

const gpuLine = (gpu: Gpu): string =>
  `${gpu.address} ${gpu.model ?? "GPU"}, ${cardText(gpu)}${gpu.missing ? ", MISSING" : ""}${gpu.lemon ? ", OUT OF SERVICE" : ""}`;

const signLine = (sign: GpuSign): string =>
  `  ${time(sign.firstAt)} ${causeOf(sign)}${sign.count > 1 ? `, ${sign.count} times until ${time(sign.lastAt)}` : ""}, ${sign.source}: ${sign.text}`;

function faultLines(fault: GpuFault): string[] {
  const { driver = "unknown", ended, gpu = "unidentified GPU", openedAt, repairs, signs } = fault;
  return [
    `${time(openedAt)} ${judgeFault(fault).cause}: ${gpu}, ${cardText(fault)}, driver ${driver}`,
    ...signs.map(signLine),
    ...repairs.map(({ at, how, run }) => `  ${time(at)} tried: ${levelNames[how]} (run ${run})`),
    ended ? `  ${time(ended.at)} ${ended.how}: ${ended.why}` : "  still open",
  ];
}
