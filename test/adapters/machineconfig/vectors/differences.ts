/** A reason, the cases that differ for it, and the releases in which they do; by default all that have the case. */
export interface Difference {
  readonly because: string;
  readonly cases: readonly string[];
  readonly only?: readonly string[];
}

export const merges: readonly Difference[] = [
  {
    because: "only the spelling: Talos prints an empty argument as null, and reads both alike",
    cases: ["kubelet extraArgs, an empty text"],
    only: ["1.13", "1.14-rc"],
  },
  { because: "Talos's patcher fails on a second size; Lightsout takes the patch's", cases: ["install, diskSelector merges"] },
  { because: "Talos joins the parts of two URLs; Lightsout takes the patch's, and the check refuses it", cases: ["endpoint that is none"] },
  {
    because: "a patch that says nothing changes nothing; Talos refuses it",
    cases: [
      "empty patch, an empty map",
      "empty patch on several documents, only a comment",
      "empty patch on several documents, an empty map",
    ],
  },
];

export const validations: readonly Difference[] = [
  { because: "only the machine knows its disks", cases: ["diskSelector that fits no disk", "diskSelector, serial as a number"] },
  {
    because: "stricter: without this secret the machine cannot join, or cannot serve as a control plane",
    cases: [
      ...["without machine token", "without cluster token", "without cluster ca", "without cluster ca of a control plane"],
      ...["without cluster ca key", "without etcd", "without service account", "without aggregator ca"],
      "1.14 style: worker without KubeAPIServerCAConfig",
      "1.14 style: control plane without KubeServiceAccountConfig",
      "1.14 style: control plane without KubeAggregatorCAConfig",
      "1.14 style: control plane without KubeAPIServerCAConfig",
    ],
  },
  { because: "stricter, as 1.14 is: it could not read the cluster's Secrets", cases: ["without secretbox secret"], only: ["1.12", "1.13"] },
  {
    because: "stricter: there is no eth0 without net.ifnames=0, so the virtual address would never come up",
    cases: [
      ...["VIP on eth0 of a control plane", "VIP without dhcp and addresses", "VIP on a VLAN", "VIP equal to the endpoint", "VIP twice"],
      ...[
        "Layer2VIPConfig on a control plane",
        "Layer2VIPConfig and interfaces of v1alpha1",
        "1.14 style: old interfaces with a VIP on eth0",
      ],
    ],
  },
  { because: "stricter: etcd elects the holder of a virtual address, and a worker has none", cases: ["Layer2VIPConfig on a worker"] },
  {
    because: "stricter: the host name must be the name of the Node",
    cases: ["hostname with upper case and underscore", "hostname of 64 in v1alpha1", "hostname beginning with a dash"],
  },
  { because: "stricter: the role must be written, to compare it with the inventory", cases: ["without type", "type join, an old name"] },
  { because: "stricter: the machine would stay in maintenance", cases: ["documents without v1alpha1"] },
  { because: "stricter: any disk could be overwritten", cases: ["diskSelector empty"] },
  { because: "stricter: it shows that a patch was applied twice", cases: ["interface twice"] },
  { because: "stricter: the API server speaks only TLS", cases: ["endpoint without https"] },
  { because: "stricter: Talos accepts it, and stops its next boot", cases: ["file outside of /var", "file with an unknown operation"] },
  { because: "stricter: Kubernetes refuses this label from a worker", cases: ["label, protected, on a worker"] },
  {
    because: "stricter: the machine would not install itself, or not find its cluster",
    cases: [
      "without install",
      "without endpoint",
      "1.14 style: worker without UnattendedInstallConfig",
      "1.14 style: worker without KubeClusterConfig",
    ],
    only: ["1.14-rc"],
  },
];

export const scalars: readonly Difference[] = [
  {
    because: "Lightsout sends a date in quotes, which 1.14 takes",
    cases: ["2026-01-01", "2026-01-01T10:00:00Z", "2026-1-1"].flatMap((date) => [`text: ${date}`, `kubeletArg: ${date}`]),
    only: ["1.14-rc"],
  },
  { because: "Lightsout sends it in quotes, so that 1.14 does not lose it", cases: ["kubeletConfig: <<"], only: ["1.14-rc"] },
];

export const schematics: readonly Difference[] = [
  { because: "the Factory's Enterprise edition takes an owner", cases: ["owner"] },
  { because: "stricter: the Factory passes over the second document", cases: ["two documents"] },
];
