import type { Failover } from "#adapters/operator/port.ts";
import { humanDuration, milliseconds } from "#events";
import { cutAfterMs } from "../recovery/controllers/suspicion.ts";
import { predictHang } from "../recovery/rules/prediction.ts";
import { readFirmware } from "../shared/fleet/boots.ts";
import type { MachineFacts } from "../shared/fleet/status.ts";
import { hungAfterMs, lateMs, maxGapMs, type SignalRecord, validCalibration } from "../shared/rules/recovery/evidence.ts";
import { canProveOff } from "../shared/rules/ways.ts";
import type { FleetSources } from "./fleet-view.ts";

/** Kubernetes's default time until a Node is Unknown. */
const unknownMs = 50_000;
/** The time that fencing takes in addition to `offFor`: the probes before each action, the BMC's latency, and the removal of the pods. */
const fenceMs = 15_000;
/** How many requests the BMC gets between the verdict and the removal of the pods. Measured with the requests of Redfish. */
const fenceRequests = { hung: 38, off: 30 };
const shorterPatience = "set a shorter grace period (patience), at the risk of forcing the machine off during a restart";

/** How soon a machine's pods are expected to be freed after a failure; `undefined` if nothing can prove that it is off. */
export async function failoverOf({ machine, node, power }: MachineFacts, { ports, runtime }: FleetSources): Promise<Failover | undefined> {
  const { bmc, cutRestarting, name, offFor } = machine;
  const bmcProves = bmc !== undefined && bmc.can?.includes("prove-off") !== false;
  if (ports.cluster.absent || machine.hypervisor || !canProveOff(machine)) return undefined;
  const record = (await ports.history.evidence.of(name)) ?? {};
  const valid = validCalibration(record, { ...(await readFirmware(runtime.store, name)), memory: node?.memory });
  const isUnreadable = valid && record.baseline && record.baseline.values[valid.signal] === undefined;
  // Probing of the BMC begins only when the Node's lease is late. If that takes longer than `maxGapMs`, a restart could go unnoticed.
  const hasSlowLease = lateMs(node) > maxGapMs;
  const usable = isUnreadable || hasSlowLease || power?.disproved ? undefined : valid;
  const isLearned = await ports.inventory.learnPatience?.(name);
  const patienceMs = milliseconds(ports.inventory.patience(name));
  const { requestMs = 0 } = (await runtime.settings.drill(name)) ?? {};
  const early = usable && { kind: usable.signal, cutAfterMs: await cutAfterMs(name, usable, ports) };
  const { waitMs, losesSignal } = predictHang({ early, graceMs: patienceMs, lateMs: lateMs(node), requestMs });
  const calibration = losesSignal ? undefined : usable;
  const after = (ms: number, requests: number): number =>
    Math.ceil((ms + milliseconds(offFor) + fenceMs + requests * requestMs) / 1000) * 1000;
  const hungMs = after(Math.max(unknownMs, waitMs), fenceRequests.hung);
  const isOffTrusted = bmcProves && !record.isDisproved && !power?.disproved;
  const offMs = isOffTrusted ? after(Math.min(unknownMs, lateMs(node)), fenceRequests.off) : undefined;
  const times = [
    `about ${humanDuration(hungMs)} after a hang${calibration && cutRestarting ? " or a crash with a restart" : ""}`,
    ...(offMs === undefined ? [] : [`${humanDuration(offMs)} after its BMC reads Off`]),
  ];
  const shorten = [
    !bmcProves && shorterPatience,
    bmcProves && !valid && calibrationAdvice(name, record),
    valid && power?.disproved && `its BMC has reported Off while it ran: lightsout drill ${name}`,
    hasSlowLease && "its kubelet renews its lease too rarely for an early cut: set nodeLeaseDurationSeconds to the default of 40",
    losesSignal && `its BMC was too slow in the drill to watch the boot signal. If it is faster now: lightsout drill ${name}`,
    isUnreadable && `its BMC no longer reports the boot signal (${valid.signal}): clear the BMC's log if it is full`,
    bmcProves &&
      !isLearned &&
      patienceMs > hungAfterMs(valid ?? { delayMs: 0, kexecMs: 0 }) &&
      "remove its patience setting, which is the minimum wait before a forced power-off",
    calibration && !cutRestarting && "set cutRestarting: true for its pool, so that pods do not wait for a restart after a crash",
  ].filter((advice) => typeof advice === "string");
  return { hungMs, ...(offMs && { offMs }), ...(calibration && { signal: calibration.signal }), text: times.join(", "), shorten };
}

function calibrationAdvice(machine: string, { calibration, isDisproved, whyNot }: SignalRecord): string {
  // Repeating the same drill would only cost two more restarts.
  if (whyNot !== undefined) return `in the last drill, ${whyNot}. Fix that and drill again, or ${shorterPatience}`;
  const why = isDisproved ? " (its BMC has reported Off while it ran)" : calibration ? " (its firmware or memory has changed)" : "";
  return `calibrate its boot signal${why}: lightsout drill ${machine}`;
}
