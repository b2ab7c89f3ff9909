import { copyIdOf, type FollowedSystem, type KubernetesComponent } from "#adapters/machineconfig/port.ts";
import { compareIdentity, LightsoutError, present } from "#events";
import type { Ports } from "../../shared/define/define.ts";

const components: readonly KubernetesComponent[] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet"];

/** Reads a followed machine's configuration, which is a secret, and its versions. Throws unless the right machine has answered. */
export async function readRunning(
  machine: string,
  { configs, inventory, talos }: Pick<Ports, "configs" | "inventory" | "talos">,
  signal: AbortSignal,
): Promise<{ readonly text: string; readonly system: FollowedSystem }> {
  const os = talos.of(machine);
  const facts = inventory.machine(machine);
  const [text, { tag: version }, schematic = null, node, identity] = await Promise.all([
    os.configuration(signal),
    os.version(signal),
    os.schematic(signal),
    os.node(signal),
    os.system(signal),
  ]);
  // All machines of a cluster accept the same talosconfig. Check the identity, or an address that has moved would cause another machine's
  // configuration to be saved for this machine.
  const { differs, matches } = compareIdentity(facts, identity);
  if (differs !== undefined || (node ? node.name !== facts.node : !matches)) {
    const found = differs ?? (node ? `the Node name ${node.name}` : "no Node name");
    throw new LightsoutError("LO_TALOS_IDENTITY", `The machine at the address of ${machine} reports ${found}`, {
      hint: "Check its address and identity in lightsout.yaml",
    });
  }
  const readFrom = copyIdOf(text);
  const before = configs.followed?.of(machine).system;
  // Reuse the saved versions if the configuration is unchanged, because parsing thousands of configurations would take minutes.
  const kubernetes =
    before?.readFrom === readFrom
      ? before.kubernetes
      : present(Object.fromEntries(components.map((component) => [component, configs.kubernetesVersion(text, component)])));
  return { text, system: { version, schematic, kubernetes, readFrom } };
}
