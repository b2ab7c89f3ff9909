import { onTestFinished } from "vitest";
import { rememberCluster } from "#adapters/cluster/cluster-seen.ts";
import type { Alert, Labels } from "#adapters/triggers/port.ts";
import { parseConfig } from "#config/load.ts";
import type { Rig } from "#test/functions/rig.ts";

export const env = {
  CI: "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw",
  OTHER: "another secret that is long enough",
  PASSWORD: "s3cret",
};

export const configOf = (text: string) => parseConfig(text, { file: "lightsout.yaml", folder: import.meta.dirname, env });

export const firing = (labels: Labels, startsAt = "2026-01-01T00:01:00Z"): Alert => ({ status: "firing", labels, startsAt });

/** What triggers and silences need of a rig, as the composition root makes it. */
export async function siteOf({ ports, worker }: Rig) {
  const { cluster, readinessOf } = rememberCluster(ports.cluster);
  onTestFinished(await cluster.watch(() => undefined));
  return { worker, inventory: ports.inventory, readinessOf };
}

/** A site in which names mislead. */
export const confusing = `machines:
  gpu-1: { address: 10.0.0.1, node: talos-a.lan }
  gpu-10: { address: 10.0.0.10 }
  six: { address: "fd00::6" }
  left: { node: right }
  right: { node: other }
`;

/** Labels, and the machine of `confusing` that they name. */
export const labelled: readonly (readonly [Labels, string | undefined])[] = [
  [{ node: "talos-a.lan" }, "gpu-1"],
  [{ Hostname: "GPU-1", instance: "10.244.1.7:9400" }, "gpu-1"],
  [{ instance: "10.0.0.1:9100" }, "gpu-1"],
  [{ instance: "10.0.0.10:9100" }, "gpu-10"],
  [{ instance: "[fd00::6]:9100" }, "six"],
  [{ instance: "fd00::6" }, "six"],
  [{ node: "gpu-10", instance: "10.0.0.1:8080", job: "kube-state-metrics" }, "gpu-10"],
  [{ exported_node: "gpu-10", node: "gpu-1" }, "gpu-10"],
  [{ instance: "10.0.0.1:8080", job: "kube-state-metrics" }, undefined],
  [{ node: "stranger", instance: "10.0.0.1:9100" }, undefined],
  [{ instance: "gpu-1.other.example:9100" }, undefined],
  [{ node: "talos-axlan" }, undefined],
  [{ node: "right" }, undefined],
  [{ job: "etcd" }, undefined],
];
