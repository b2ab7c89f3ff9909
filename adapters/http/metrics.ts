import { Counter, Gauge, Registry } from "prom-client";
import { createPause, isBroken, kindOfEntry, type PartHealth } from "#events";
import { type Figures, type FleetFigures, type MachineFigures, machineStates } from "../operator/figures.ts";
import { gpuStates } from "../operator/gpus.ts";
import type { HardwareRow, OperatorApi, UpsRow } from "../operator/port.ts";
import { encodeOutageHistograms } from "./outage-metrics.ts";

type Value = number | boolean | undefined;
type Labels = Readonly<Record<string, string>>;
type Sample = readonly [value: Value, labels?: Labels];
/** A name that ends in `_total` is a counter. */
type Metric = readonly [name: string, help: string, samples: readonly Sample[]];

const seconds = (ms: number | undefined) => ms && ms / 1000;
const joulesPerKWh = 3_600_000;

function* ofWorker({ clusterUp, counts, fleet, upToDate }: Figures, about: Labels): Generator<Metric> {
  const { system, user } = process.cpuUsage();
  const counted = (rows: readonly { count: number }[] = []) => rows.map(({ count, ...labels }): Sample => [count, labels]);
  yield ["lightsout_build_info", "Version and site of this instance.", [[1, about]]];
  yield ["lightsout_store_up", "Whether this instance can use the store.", [[fleet !== undefined]]];
  yield ["lightsout_cluster_up", "Whether this instance can reach the Kubernetes API.", [[clusterUp]]];
  yield ["lightsout_config_up_to_date", "Whether this instance uses the latest lightsout.yaml.", [[upToDate]]];
  yield ["lightsout_runs_finished_total", "Runs finished by this instance.", counted(counts?.runs)];
  yield ["lightsout_acts_total", "Actions started by this instance.", counted(counts?.acts)];
  yield ["process_cpu_seconds_total", "CPU time used by this process.", [[(user + system) / 1e6]]];
  yield ["process_resident_memory_bytes", "Memory used by this process.", [[process.memoryUsage.rss()]]];
  yield ["process_start_time_seconds", "When this process started.", [[seconds(performance.timeOrigin)]]];
}

function* ofControllers({ controllers = [] }: Figures): Generator<Metric> {
  const active = controllers.filter(({ state }) => state !== "standby");
  yield [
    "lightsout_controller_up",
    "0 while a controller keeps failing, or hangs.",
    active.map((one) => [!isBroken(one), { controller: one.name }]),
  ];
  yield [
    "lightsout_controller_last_success_timestamp_seconds",
    "When a controller last completed a pass without errors.",
    active.map(({ lastSuccessAt, name }) => [seconds(lastSuccessAt), { controller: name }]),
  ];
}

/** One sample for each value of a label, also where the count is 0. */
function countBy<Label extends string>(
  items: readonly Record<Label, string>[],
  label: Label,
  values: readonly string[],
  more: Labels = {},
) {
  const groups = Map.groupBy(items, (item): string => item[label]);
  return values.map((value): Sample => [groups.get(value)?.length ?? 0, { ...more, [label]: value }]);
}

function* ofSite({ attention, frozen, holds, machines, readAt, runs }: FleetFigures): Generator<Metric> {
  const isBlind = machines.some(({ state }) => state === "unknown");
  const states = machineStates.filter((state) => !isBlind || (state !== "ready" && state !== "not-ready"));
  const pools = [...Map.groupBy(machines, ({ pool }) => pool)].flatMap(([pool, all]) => countBy(all, "state", states, { pool }));
  // Up to 0.6.0, a blackout had the causes `off` and `cluster`, and alerts on those must still fire.
  const kinds = attention.map(kindOfEntry).flatMap((kind) => (kind === "blackout" ? [kind, "off", "cluster"] : [kind]));
  const causes = kinds.map((cause) => ({ cause }));
  yield ["lightsout_machines", "Machines in each state.", pools];
  yield ["lightsout_runs", "Runs that have not finished.", countBy(runs, "status", ["queued", "running", "waiting", "asking", "parked"])];
  yield ["lightsout_attention", "Problems that need attention, by severity.", countBy(attention, "severity", ["urgent", "normal", "news"])];
  const present = [...new Set(causes.map(({ cause }) => cause))];
  yield [
    "lightsout_attention_causes",
    "Problems that need attention, by cause. A blackout also counts as off and cluster.",
    countBy(causes, "cause", present),
  ];
  const diagnoses = machines.flatMap(({ diagnosis }) => diagnosis ?? []);
  const codes = [...new Set(diagnoses.map(({ code }) => code))];
  yield ["lightsout_diagnoses", "Machines that should be in service but are not, by cause.", countBy(diagnoses, "code", codes)];
  yield ["lightsout_frozen", "Whether a freeze or a STOP file blocks all actions.", [[frozen]]];
  yield ["lightsout_holds", "Active holds.", [[holds]]];
  yield [
    "lightsout_power_read_timestamp_seconds",
    "Time since which the power of every machine has been checked, by its BMC or its lease.",
    readAt ? [[seconds(Date.parse(readAt))]] : [],
  ];
}

function* ofEnergy({ machines, saved, ups, watts }: FleetFigures): Generator<Metric> {
  const each = (read: (one: UpsRow) => Value) =>
    ups.flatMap((one): Sample[] => (one.on === "unknown" ? [] : [[read(one), { ups: one.name }]]));
  const unmeasured = machines.filter((one) => one.watts === undefined && one.isOn !== false).length;
  yield ["lightsout_power_watts", "Total power draw of the measured machines.", [[watts.now]]];
  yield ["lightsout_power_unmeasured_machines", "Machines that may be on and whose power draw is unknown.", [[unmeasured]]];
  yield ["lightsout_power_limit_watts", "The configured watts.limit.", [[watts.limit]]];
  yield ["lightsout_energy_price", "The configured watts.price, for one kWh.", [[watts.price]]];
  yield [
    "lightsout_sleep_saved_joules",
    "Energy that the currently configured machines have saved by sleeping.",
    [[saved && saved.kWh * joulesPerKWh]],
  ];
  yield ["lightsout_ups_on_battery", "Whether the UPS is on battery.", each(({ on }) => on === "battery")];
  yield ["lightsout_ups_charge_ratio", "Battery charge of the UPS.", each(({ charge }) => charge && charge / 100)];
  yield ["lightsout_ups_runtime_seconds", "Remaining battery runtime of the UPS.", each(({ runtimeMs }) => seconds(runtimeMs))];
  yield ["lightsout_ups_watts", "Output power of the UPS.", each((one) => one.watts)];
}

function* ofMachines(machines: readonly MachineFigures[]): Generator<Metric> {
  const each = (read: (one: MachineFigures) => Value) =>
    machines.map((one): Sample => [read(one), { machine: one.machine, pool: one.pool }]);
  const states = machines.map(({ machine, pool, state }): Sample => [1, { machine, pool, state }]);
  yield ["lightsout_machine_state", "1 for the machine's current state.", states];
  yield [
    "lightsout_machine_recovery_readiness",
    "1 for the machine's recovery readiness (what Lightsout would do if it hung now), with the cause code.",
    machines.flatMap(({ machine, pool, readiness }): Sample[] =>
      readiness ? [[1, { machine, pool, state: readiness.state, code: readiness.code ?? "" }]] : [],
    ),
  ];
  yield [
    "lightsout_machine_unprotected",
    "1 for a machine that would not be recovered automatically, with the class of the cause: chosen, limit, wait or fault.",
    machines.flatMap(({ machine, pool, readiness }): Sample[] =>
      readiness?.class ? [[1, { machine, pool, class: readiness.class }]] : [],
    ),
  ];
  yield ["lightsout_machine_power_on", "Whether the BMC reports the machine as powered on.", each(({ isOn }) => isOn)];
  yield ["lightsout_machine_bmc_up", "Whether the machine's BMC responds.", each(({ bmcUp }) => bmcUp)];
  yield ["lightsout_machine_watts", "Power draw of the machine.", each(({ watts }) => watts)];
  yield ["lightsout_machine_quarantined", "1 while the machine is quarantined.", each(({ quarantined }) => quarantined || undefined)];
  yield [
    "lightsout_machine_diagnosis_since_timestamp_seconds",
    "When the machine went out of service, with the diagnosis code.",
    machines.flatMap(({ diagnosis, machine, pool }): Sample[] =>
      diagnosis ? [[seconds(Date.parse(diagnosis.since)), { machine, pool, code: diagnosis.code }]] : [],
    ),
  ];
  yield [
    "lightsout_machine_wake_due_timestamp_seconds",
    "When the machine's wake becomes overdue (after twice its boot time).",
    each(({ wakeDue }) => seconds(wakeDue)),
  ];
}

function* ofHardware(machines: readonly MachineFigures[]): Generator<Metric> {
  const each = (read: (hardware: HardwareRow, about: Labels) => readonly Sample[]) =>
    machines.flatMap(({ hardware, machine, pool }) => (hardware ? read(hardware, { machine, pool }) : []));
  const isOk = (health: PartHealth) => (health === "unknown" ? undefined : health === "ok");
  yield [
    "lightsout_machine_hardware_ok",
    "Whether the BMC reports all parts of this kind as healthy.",
    each(({ parts, system }, about) => Object.entries({ ...parts, system }).map(([kind, health]) => [isOk(health), { ...about, kind }])),
  ];
  yield [
    "lightsout_hardware_faults",
    "Parts that are degraded or have failed.",
    each(({ faults }, about) =>
      // Samples with the same labels must be one, also where the text is cut into parts.
      [...Map.groupBy(faults, ({ health, kind, name }) => `${health} ${kind} ${name}`).values()].flatMap((alike) =>
        alike.slice(0, 1).map(({ health, kind, name = "" }): Sample => [alike.length, { ...about, kind, part: name, health }]),
      ),
    ),
  ];
  yield [
    "lightsout_machine_firmware_info",
    "BIOS and BMC versions of the machine.",
    each(({ firmware: { bios = "", bmc = "" } }, about) => (bios || bmc ? [[1, { ...about, bios, bmc }]] : [])),
  ];
  yield [
    "lightsout_machine_hardware_read_timestamp_seconds",
    "When the machine's hardware health and firmware were last read.",
    each(({ readAt }, about) => [[seconds(Date.parse(readAt)), about]]),
  ];
}

function* ofGpus({ gpus }: FleetFigures): Generator<Metric> {
  const pools = [...Map.groupBy(gpus, ({ pool }) => pool)].flatMap(([pool, all]) => countBy(all, "state", gpuStates, { pool }));
  const open = gpus.flatMap(({ address = "", faults, machine, pool }) =>
    faults.flatMap(({ code, ended, remedy }) => (ended ? [] : { machine, pool, gpu: address, cause: code, remedy })),
  );
  yield ["lightsout_gpus", "GPUs in each state.", pools];
  yield ["lightsout_gpu_faults", "Open GPU faults, by cause and remedy.", open.map((labels) => [1, labels])];
}

function* metricsOf(figures: Figures, about: Labels): Generator<Metric> {
  yield* ofWorker(figures, about);
  yield* ofControllers(figures);
  if (!figures.fleet) return;
  yield* ofSite(figures.fleet);
  yield* ofEnergy(figures.fleet);
  yield* ofGpus(figures.fleet);
  yield* ofMachines(figures.fleet.machines);
  yield* ofHardware(figures.fleet.machines);
}

function encode([name, help, samples]: Metric): Promise<string> {
  const registry = new Registry();
  const options = { name, help, labelNames: Object.keys(samples[0]?.[1] ?? {}), registers: [registry] };
  const metric = name.endsWith("_total") ? new Counter(options) : new Gauge(options);
  for (const [value, labels = {}] of samples) metric.inc(labels, Number(value));
  return registry.metrics();
}

/** How many samples are encoded at a time. Thousands at once would delay acts. */
const perPart = 500;

/** The figures in Prometheus's text format, in parts. What is unknown is left out. */
export async function* exposition(figures: Figures, { site, version }: Pick<OperatorApi, "site" | "version">): AsyncGenerator<Buffer> {
  const pause = createPause();
  for (const [name, help, samples] of metricsOf(figures, { site, version })) {
    const known = samples.filter(([value]) => value !== undefined);
    for (let at = 0; at < known.length; at += perPart) {
      const text = await encode([name, help, known.slice(at, at + perPart)]);
      // HELP and TYPE may appear only once.
      yield Buffer.from(at === 0 ? text : text.replace(/^(#.*\n)+/, ""));
      await pause();
    }
  }
  yield* encodeOutageHistograms(figures.outages ?? []);
}
