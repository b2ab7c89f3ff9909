import { RefusedError } from "#events";
import type { Ports } from "../define.ts";
import { nobodyToAsk } from "../lost.ts";

/**
 * Throws unless the machine reads Off and nothing on it answers. Only then may its storage or its etcd membership be taken from it. Call
 * this immediately before that, in the same step.
 */
export async function mustBeOff(machine: string, ports: Pick<Ports, "power" | "os">, signal?: AbortSignal): Promise<void> {
  const doubt = await offUnlessUnproven(machine, ports, signal);
  if (doubt === undefined) return;
  throw new RefusedError(`${machine} ${doubt}`, {
    hint: `Its storage and its etcd member were left alone. If you see that it is off: lightsout attest ${machine} off --reason "I saw it off"`,
  });
}

/** Like `mustBeOff`, but a machine that only seems off is no error. For such a machine it returns the doubt. */
export async function offUnlessUnproven(
  machine: string,
  ports: Pick<Ports, "power" | "os">,
  signal?: AbortSignal,
): Promise<string | undefined> {
  // Both at the same time: the next write must be made within the gate's five seconds, and for a machine that is off the probe takes three
  // of them.
  const [{ state, seems = state, raw }, signs] = await Promise.all([
    ports.power.of(machine).state(signal),
    ports.os.signsOfLife(machine, signal),
  ]);
  if (seems !== "off")
    throw new RefusedError(`The BMC of ${machine} reports ${raw}, not off`, {
      hint: "Its storage and its etcd member were left alone. Check the machine",
    });
  if (signs.length === 0) throw nobodyToAsk(machine);
  const answering = signs.find((sign) => sign.answered);
  if (answering) {
    throw new RefusedError(
      `The BMC of ${machine} reports off, but its ${answering.service} answers (${answering.seen}): the BMC is wrong or belongs to another machine`,
      {
        hint: "Its storage and its etcd member were left alone. Check that the BMC belongs to this machine",
      },
    );
  }
  return state === "off" ? undefined : `seems off, but nothing proves it: its power is ${raw}`;
}
