import type { Declared, InstallFact, Target } from "#adapters/machineconfig/port.ts";
import { readBuild, type Talos } from "#adapters/os/port.ts";
import type { Ports } from "../../shared/define/define.ts";
import { isDisk } from "../../shared/rules/disks.ts";
import { planSystem } from "../../shared/rules/system-target.ts";

/**
 * The target for rendering the configuration of a running machine, chosen so that its installer image keeps the settings that
 * lightsout.yaml does not declare.
 */
export async function keptTarget(
  machine: string,
  ports: Pick<Ports, "configs" | "inventory" | "talos">,
  signal?: AbortSignal,
): Promise<Target> {
  const declared = ports.configs.declared(machine);
  const running = await readBuild(ports.talos.of(machine), signal);
  const { changes, isOtherPlatform, refusal, target } = planSystem(running, declared);
  // If an upgrade to the target image would be refused, that image must not get into the configuration either.
  const image = (refusal && running.installer) ?? target.image;
  if (!declared.hasOwnBase) return { image };
  const isSameImage = running.schematic === target.schematic && changes.length === 0 && !isOtherPlatform;
  const met = await metFacts(ports.talos.of(machine), declared, ports.inventory.machine(machine).node, signal);
  return { image, met: met.filter((fact) => fact !== "installer" || isSameImage) };
}

/** Which of the declared name, version and system disk a machine has. */
async function metFacts(talos: Talos, { disk, version }: Declared, name: string, signal?: AbortSignal): Promise<InstallFact[]> {
  const [node, { tag }, disks] = await Promise.all([talos.node(signal), talos.version(signal), disk ? talos.disks(signal) : []]);
  const facts = [
    node?.name === name && "hostname",
    tag === version && "installer",
    disks.some((one) => one.system && disk && isDisk(one, disk)) && "disk",
  ] as const;
  return facts.filter((fact) => fact !== false);
}
