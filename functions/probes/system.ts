import type { Target } from "#adapters/machineconfig/port.ts";
import { readBuild } from "#adapters/os/port.ts";
import type { Ports } from "../define.ts";
import { planSystem } from "../rules/system-target.ts";

/** What to compose the configuration of a running machine with, so that its installer keeps what lightsout.yaml does not declare. */
export async function keptTarget(machine: string, ports: Pick<Ports, "configs" | "talos">, signal?: AbortSignal): Promise<Target> {
  const declared = ports.configs.declared(machine);
  const running = await readBuild(ports.talos.of(machine), signal);
  const { refusal, target } = planSystem(running, declared);
  // An installer that would be refused must not get into a configuration either.
  return { image: (refusal && running.installer) ?? target.image };
}
