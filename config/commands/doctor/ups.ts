import type { UpsReading } from "#adapters/ups/port.ts";
import { listed, milliseconds } from "#events";
import type { Supply } from "#functions/shared/fleet/supplies.ts";
import { readingText } from "#functions/shared/rules/ups/battery.ts";
import { faultsOf } from "#functions/shared/rules/ups/ups-faults.ts";
import { dischargeRemedy, dischargesOnMains, doubtOf, supplyOf } from "#functions/shared/rules/ups/ups-status.ts";
import type { Config, MachineConfig } from "../../schema/schema.ts";
import { openSupplies } from "../../wire/powers.ts";
import { broken, type DoctorFinding, failure, ok, warning } from "./check.ts";

/** Checks that each UPS can be read, that it reports what its stages need, and that the stages fit the machines. */
export async function checkUps(config: Config, signal?: AbortSignal): Promise<readonly DoctorFinding[]> {
  const check = async (supply: Supply) => [
    ...(await supply.device.read(signal).then(
      (reading) => [...judgeReading(supply, reading)],
      (error: unknown) => [broken(supply.name, error)],
    )),
    ...judgeStages(supply, config.machines),
  ];
  return (await Promise.all((await openSupplies(config)).map(check))).flat();
}

function judgeStatus(name: string, reading: UpsReading): DoctorFinding {
  const text = readingText(reading);
  const doubt = doubtOf(reading);
  if (doubt) return failure(name, `${text}: ${doubt.why}`, doubt.remedy);
  if (supplyOf(reading) !== "mains") return warning(name, text, "The UPS does not report utility power. Check its power supply");
  if (dischargesOnMains(reading))
    return warning(
      name,
      `${text}: the UPS reports utility power while discharging, which is treated as being on utility power`,
      `If utility power has failed, ${dischargeRemedy}`,
    );
  if (!reading.hidesOutages) return ok(name, text);
  const todo = `Briefly unplug the UPS. If it then reports OL DISCHRG, ${dischargeRemedy}`;
  return warning(name, `${text}: models of this series report utility power even during a power failure`, todo);
}

function* judgeReading({ name, off }: Supply, reading: UpsReading): Iterable<DoctorFinding> {
  const { charge, runtimeMs } = reading;
  yield judgeStatus(name, reading);
  for (const { remedy, why } of faultsOf(reading)) yield warning(name, why, remedy);
  if (charge === undefined) {
    yield off.some((stage) => stage.charge !== undefined)
      ? failure(name, "a stage uses charge, but the UPS does not report it", "Use the `after` key in that stage instead")
      : warning(
          name,
          "the UPS does not report its charge, so back.charge has no effect",
          "Make back.after long enough to recharge the battery",
        );
  }
  const needed = off.flatMap(({ runtime }) => (runtime === undefined ? [] : milliseconds(runtime)));
  if (runtimeMs === undefined && needed.length > 0)
    yield failure(name, "a stage uses runtime, but the UPS does not report it", "Use the `after` key in that stage instead");
  if (runtimeMs !== undefined && needed.some((ms) => ms >= runtimeMs))
    yield warning(
      name,
      "the battery runtime is already below a stage's threshold, so that stage starts after 30s on battery",
      "Lower the stage's runtime, or reduce the load",
    );
}

function judgeStages({ feeds, name, off }: Supply, machines: readonly MachineConfig[]): DoctorFinding[] {
  const fed = machines.filter((machine) => feeds.has(machine.name) && !machine.carriesLightsout && !machine.hypervisor);
  const stageOf = ({ pool }: MachineConfig) => off.findIndex(({ pools }) => pools.includes(pool));
  const shed = fed.filter((machine) => stageOf(machine) >= 0);
  const about = (found: readonly MachineConfig[], what: string, todo: string) =>
    found.length === 0 ? [] : [warning(name, `${what}: ${listed(found.map((machine) => machine.name))}`, todo)];
  const left = fed.filter((machine) => stageOf(machine) < 0);
  const early = shed.filter((machine) => machine.role === "control-plane" && stageOf(machine) < off.length - 1);
  const byHand = shed.filter(({ bmc }) => !bmc);
  return [
    ...about(left, "these machines run until the battery is empty", "Add their pools to a stage"),
    ...about(early, "control planes are shut down before the last stage", "Move their pool to the last stage"),
    ...about(byHand, "these machines have no BMC to power them back on", "Set their firmware to power on when AC power returns"),
  ];
}
