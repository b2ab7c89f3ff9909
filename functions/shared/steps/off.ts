import { noMains } from "#adapters/power/port.ts";
import { answerOrReason, RefusedError, type Step } from "#events";
import type { Ports, PublicPorts } from "../define/define.ts";
import { nobodyToAsk } from "../probes/lost.ts";

/**
 * This type makes every built-in runbook pass `restrictions`. The port can be missing only if a site's function calls the public `fence`.
 */
type Proving = Pick<PublicPorts, "power" | "os" | "restrictions">;

/**
 * Throws unless the machine reads Off and no service on it responds. Only then may its storage be released or its etcd member removed. Call
 * this immediately before either change, in the same step.
 */
export async function mustBeOff(machine: string, ports: Proving, signal?: AbortSignal): Promise<void> {
  const doubt = await offUnlessUnproven(machine, ports, signal);
  if (doubt === undefined) return;
  throw new RefusedError(`${machine} ${doubt}`, {
    hint: `Its storage and its etcd member were not touched. If you can confirm that it is off: lightsout attest ${machine} off --reason "I saw it off"`,
  });
}

/** Like `mustBeOff`, but also throws if its kubelet renews the lease meanwhile, which does not change the Node's resourceVersion. */
export async function mustBeOffAndUnreported(
  machine: string,
  ports: Proving & Pick<PublicPorts, "cluster">,
  signal: AbortSignal,
): Promise<void> {
  const lease = async (): Promise<string | undefined> => (await ports.cluster.node(machine, signal))?.leaseRenewed;
  const before = await lease();
  await mustBeOff(machine, ports, signal);
  if (((await lease()) ?? before) === before) return;
  throw new RefusedError(`The BMC of ${machine} reports off, but its kubelet has just renewed its lease`, {
    hint: "Its storage was not touched. Check that the BMC belongs to this machine",
  });
}

/**
 * Like `mustBeOff`, but does not throw if the machine only seems off, or if its BMC has wrongly reported Off before. In those cases it
 * returns the reason why the power state is not confirmed.
 *
 * @param wasFoundOff true if the run has not seen the BMC go from On to Off
 */
export async function offUnlessUnproven(
  machine: string,
  ports: Proving,
  signal?: AbortSignal,
  wasFoundOff = false,
): Promise<string | undefined> {
  const { fences, removals } = ports.restrictions ?? {};
  const isDistrusted = (await fences?.distrusts?.(machine, wasFoundOff)) && !(await removals?.isAttested(machine));
  // Probing an unresponsive machine takes seconds, in which somebody may power it on. So the power state is read last.
  const signs = await ports.os.signsOfLife(machine, signal);
  const { state, seems = state, raw } = await ports.power.of(machine).state(signal);
  if (seems !== "off")
    throw new RefusedError(`The BMC of ${machine} reports ${raw}, not off`, {
      hint: "Its storage and its etcd member were not touched. Check the machine",
    });
  if (signs.length === 0) throw nobodyToAsk(machine);
  const answering = signs.find((sign) => sign.answered);
  if (answering) {
    throw new RefusedError(
      `The BMC of ${machine} reports off, but its ${answering.service} answers (${answering.seen}): the BMC is wrong or belongs to another machine`,
      {
        hint: "Its storage and its etcd member were not touched. Check that the BMC belongs to this machine",
      },
    );
  }
  if (isDistrusted && raw !== noMains) return "reads Off, but its BMC has reported Off before while the machine ran";
  return state === "off" ? undefined : `seems off, but this is not confirmed: its power is ${raw}`;
}

/**
 * Returns a warning for the operator if the machine only seems off. Call it at the end of a run that has forced the machine off, or has
 * sent nothing because it looked off. A hung machine can also have a dark power LED and not respond, and a BMC that has wrongly reported
 * Off before may do so again.
 */
export async function doubtThatOff(machine: string, wasSent: boolean, step: Step, ports: Ports): Promise<string | undefined> {
  const unproven = await step.read("see whether it only seems off", async (signal) => {
    const status = await answerOrReason(() => ports.power.of(machine).state(signal));
    if (typeof status === "string") return null;
    if (status.seems) return status.raw;
    const isDoubted = status.state === "off" && status.raw !== noMains && !status.attested;
    const isDistrusted = isDoubted && (await ports.restrictions.fences.distrusts(machine, !wasSent));
    return isDistrusted ? `${status.raw} according to a BMC that has reported Off before while the machine ran` : null;
  });
  if (unproven === null) return undefined;
  const did = wasSent ? "The force-off command was sent" : "Lightsout did not see it power off, so it may still be running or hung";
  return `${machine} seems off, but this is not confirmed: its power is ${unproven}. ${did}. Check the machine before you rely on it being off`;
}
