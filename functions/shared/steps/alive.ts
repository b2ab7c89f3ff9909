import { explain, RefusedError, type Step, TerminalError } from "#events";
import type { Ports } from "../define/define.ts";
import { bootTimeout } from "../probes/lost.ts";

// Without a cluster, no Node shows that a machine has gone down or returned. Its liveness check (`alive`, here `sign`) is probed instead.

/** The result of the liveness check while the machine was off; `null` if the check was not run. */
export type WhileOff = { readonly gone: boolean; readonly seen: string } | null;

/** The liveness check fails only after this many probes without a response, because a single packet may be lost. */
const tries = 3;

const nameOne = "Set a liveness check in lightsout.yaml, such as alive: tcp:22";
const nameAnother =
  "Check that its BMC and its address belong to the same machine, and set alive to a service that only its operating system provides";

const signOf = (machine: string, { cluster, inventory }: Ports) => (cluster.absent ? inventory.machine(machine).alive : undefined);

/** Whether a boot of the machine cannot be verified, because it has neither a Node nor a liveness check. */
export const hasNoProofOfBoot = (machine: string, ports: Ports): boolean =>
  ports.cluster.absent === true && signOf(machine, ports) === undefined;

/** Whether the machine has a liveness check that passes now. False if the check cannot be run. */
export async function givesSign(machine: string, ports: Ports, signal: AbortSignal): Promise<boolean> {
  const sign = signOf(machine, ports);
  return sign !== undefined && (await look(sign, ports, signal).catch(() => signal.throwIfAborted()))?.gone === false;
}

/** Without a cluster, refuses a machine whose liveness check is missing or failing, because its return could not be verified. */
export async function requireSignOfLife(machine: string, step: Step, ports: Ports): Promise<void> {
  if (!ports.cluster.absent) return;
  await step.read("see that it gives its sign of life", async (signal) => {
    const sign = signOf(machine, ports);
    if (sign === undefined)
      throw new RefusedError(`No cluster is configured, so Lightsout could not verify that ${machine} is back`, { hint: nameOne });
    const { gone, seen } = await look(sign, ports, signal);
    if (gone)
      throw new RefusedError(`${machine} is failing its liveness check: ${seen}`, { hint: "Power it on, or correct its alive setting" });
    return seen;
  });
}

/** Records whether the liveness check fails while the machine reads Off. Never fails the run, because that would leave the machine off. */
export async function probeWhileOff(machine: string, step: Step, ports: Ports): Promise<WhileOff> {
  const sign = signOf(machine, ports);
  if (sign === undefined) return null;
  const read = (signal: AbortSignal) =>
    look(sign, ports, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      return { gone: false, seen: explain(error) };
    });
  return await step.read("see whether its sign of life is gone", read, { planned: { gone: true, seen: sign } });
}

/** Fails the run if the machine reads Off but its liveness check is not seen to fail. */
export async function proveGone(machine: string, step: Step, ports: Ports): Promise<void> {
  if (signOf(machine, ports) === undefined) return;
  // Some BMCs report Off seconds before the power is gone.
  await step.sleep("let it be off for a moment", ports.inventory.machine(machine).offFor);
  const found = await probeWhileOff(machine, step, ports);
  if (found?.gone === false) throw new TerminalError(`The BMC of ${machine} reports off, but ${found.seen}`, { hint: nameAnother });
}

/**
 * Waits until a powered-on machine passes its liveness check, and returns a sentence about what was verified. Fails the run if the check
 * does not pass in time, or if it was not seen to fail while the machine was off.
 */
export async function proveAlive(machine: string, whileOff: WhileOff, step: Step, ports: Ports): Promise<string> {
  const sign = signOf(machine, ports);
  if (sign === undefined) return `${machine} is on. No cluster is configured, so its boot cannot be verified. ${nameOne}`;
  if (whileOff?.gone === false) {
    const what = `${machine} is on, but its boot cannot be verified, because its liveness check was never seen to fail: ${whileOff.seen}`;
    throw new TerminalError(what, { hint: nameAnother });
  }
  const answers = async (signal: AbortSignal) => {
    const { answered, seen } = await ports.os.probe(sign, signal);
    return answered && seen;
  };
  if (!(await step.until("its sign of life", answers, { every: "2s", within: bootTimeout(machine, ports), planned: sign }))) {
    step.endsAs("not-booted");
    throw new TerminalError(`${machine} is on, but ${sign} did not respond in time. It will not be power-cycled again`, {
      hint: "Check its console",
    });
  }
  return whileOff
    ? `${sign} did not respond while ${machine} was off, and responds now`
    : `${sign} responds; this run did not start ${machine}`;
}

async function look(sign: string, { os }: Ports, signal: AbortSignal): Promise<NonNullable<WhileOff>> {
  for (let tried = 1; ; tried += 1) {
    const { answered, seen } = await os.probe(sign, signal);
    if (answered || tried === tries) return { gone: !answered, seen: `${sign} ${answered ? "responds" : "is not responding"} (${seen})` };
  }
}
