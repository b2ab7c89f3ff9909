import { type Step, TerminalError } from "#events";
import type { Ports } from "../define.ts";
import { runningFingerprint } from "./config-change.ts";
import { actWhenDrained } from "./drained.ts";
import { forfeitLeadership } from "./etcd.ts";
import { cycledInVain, untilRebooted } from "./hung-reboot.ts";
import { orBackInService, untaint } from "./service.ts";
import { reboot, runningNow } from "./talos.ts";
import { requireServing } from "./upgrade.ts";
import type { changingPorts } from "./wake-first.ts";

/** Reboots a drained machine, and waits until it is Ready with the configuration `to`. Returns whether that took a power cycle. */
export async function restartInto(
  machine: string,
  { isAgreed, to }: { readonly to: string; readonly isAgreed: boolean },
  step: Step,
  ports: Pick<Ports, (typeof changingPorts)[number] | "storage">,
): Promise<boolean> {
  await forfeitLeadership(machine, step, ports);
  const note = async (signal: AbortSignal) => ({
    bootId: await ports.talos.of(machine).bootId(signal),
    cold: ports.inventory.machine(machine).coldUpgrade === true,
  });
  const { bootId, cold } = await step.read("note its boot", note, { attempts: 60 });
  const restart = reboot(machine, bootId, cold ? "power-cycle" : "default", ports);
  await orBackInService(machine, step, ports, () => actWhenDrained("restart", restart, step, ports));
  const look = async (signal: AbortSignal) => {
    const now = await runningNow(machine, ports, signal);
    return now.bootId !== bootId && now.stage === "running" && now.ready ? await runningFingerprint(machine, ports, signal) : undefined;
  };
  const { cycle, found: runs } = await untilRebooted({ machine, bootId, cold, isAgreed }, { look, planned: to }, step, ports);
  if (runs === undefined) {
    step.endsAs("not-booted");
    throw new TerminalError(`${machine} has not come up with the new configuration in time. It stays cordoned`, {
      hint: cycle ? cycledInVain : `lightsout why ${machine}`,
    });
  }
  if (runs !== to) {
    throw new TerminalError(`${machine} has come up with the configuration ${runs} instead of ${to}. It stays cordoned`, {
      hint: `lightsout config diff ${machine}`,
    });
  }
  await requireServing(machine, step, ports);
  await untaint(machine, step, ports);
  return cycle !== undefined;
}
