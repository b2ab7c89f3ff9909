// The readings of a recovery that cannot cut the power. None of them waits for the timeout of a dead BMC.
import { mainsOn, type PowerStatus, type Powers } from "#adapters/power/port.ts";
import { ifAnswered, type ManualFence, minuteMs, raceAbort, withTimeout } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { whatAnswersOn } from "../../shared/probes/mains.ts";
import { findStuckPods } from "../rules/stuck-pods.ts";

const briefMs = 5000;

/** The result of `work`, or `undefined` if it takes more than a few seconds. The work is not cancelled. */
export async function ifQuick<Result>(work: Promise<Result>, signal: AbortSignal): Promise<Result | undefined> {
  const soon = withTimeout(signal, briefMs);
  try {
    return await raceAbort(work, soon);
  } catch (error) {
    if (signal.aborted || error !== soon.reason) throw error;
    return undefined;
  }
}

/** The pods that only a fence can free. If their pods were deleted by force, the volumes that are still attached are named instead. */
export async function readStuckPods(machine: string, { cluster }: Ports, signal: AbortSignal): Promise<string[]> {
  const pods = findStuckPods(await cluster.podsWithOwners(machine, signal)).filter(({ needsFence }) => needsFence);
  if (pods.length > 0) return pods.map(({ name }) => name);
  return (await cluster.attachments(machine, signal, { exceptTolerating: true })).map((name) => `volume ${name}`).toSorted();
}

/** Reads what an operator is asked to free, at most once a minute. A pod that was replaced too early needs the fence too. */
export function createStuckPodsReader(machine: string, ports: Ports): (signal: AbortSignal) => Promise<readonly string[]> {
  const { history, manualFences } = ports;
  let last: { readonly pods: readonly string[]; readonly readAt: number } | undefined;
  return async (signal) => {
    if (!last || history.mono() - last.readAt >= minuteMs)
      last = { pods: await readStuckPods(machine, ports, signal), readAt: history.mono() };
    return last.pods.length > 0 ? last.pods : (await manualFences.secondWriters(machine)).map((name) => `the old copy of ${name}`);
  };
}

/** What shows that the machine is running; `undefined` if nothing does. */
export async function signOfLife(machine: string, ports: Ports, signal: AbortSignal | undefined): Promise<string | undefined> {
  const service = await whatAnswersOn(machine, ports, signal);
  if (service !== undefined) return `${service} responds`;
  const node = await ports.cluster.node(machine, signal);
  return node?.ready === "true" || node?.ready === "false" ? "its Node reports" : undefined;
}

/** Why the operator's confirmation allows no fence now; `null` if it does. Ends a confirmation that a reading contradicts. */
export async function whyUnconfirmed(
  machine: string,
  cause: ManualFence["cause"],
  ports: Ports,
  signal: AbortSignal,
): Promise<string | null> {
  const { manualFences, power } = ports;
  // This reading has no signal, so that the late On of a slow BMC still ends the attestation.
  const reading = ifAnswered(() => power.of(machine).state());
  const [life, status] = await Promise.all([signOfLife(machine, ports, signal), ifQuick(reading, signal)]);
  if ((await manualFences.attestation(machine)) !== "confirms") return "the confirmation that it is off is no longer valid";
  // A device that has responded all along may agree with the operator. An outlet with a load has already ended the attestation.
  const agrees = status?.attested || (cause === "no-proof" && (status?.state === "off" || status?.raw === mainsOn));
  const contradiction = life ?? (status && !agrees ? `its power can be read again (${status.raw})` : null);
  if (contradiction !== null) await manualFences.endAttestation(machine, contradiction);
  return contradiction;
}

/** Power readings in which the operator's confirmation replaces the BMC. */
export function confirmedPowers(ports: Ports): Powers {
  const stateOf = async (machine: string, signal: AbortSignal | undefined): Promise<PowerStatus> => {
    if ((await ports.manualFences.attestation(machine)) === "confirms")
      return { state: "off", attested: true, raw: "off, confirmed by an operator" };
    const life = await signOfLife(machine, ports, signal);
    if (life !== undefined) return { state: "on", raw: `on: ${life}` };
    const status = await ifAnswered(() => ports.power.of(machine).state(signal));
    // Only the confirmation proves Off here, because the device may be one whose Off is not trusted.
    return status?.state === "on" && status.raw !== mainsOn
      ? status
      : { state: "unknown", raw: "unknown: the confirmation is no longer valid" };
  };
  return { of: (machine, why) => ({ ...ports.power.of(machine, why), state: (signal) => stateOf(machine, signal) }) };
}
