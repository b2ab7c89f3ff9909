import { expect } from "vitest";
import { stringify } from "yaml";
import { createLabEtcd } from "#test/lab/talos-etcd.ts";
import { createRig, type Rig, type RigOptions, until } from "./rig.ts";

export const workerWith = (machine = {}) => stringify({ machine: { type: "worker", ...machine } });

/** The configurations of the recordings sick and config-effects. */
export const mistakes = {
  kubelet: workerWith({ kubelet: { extraArgs: { "max-pod": "200" } } }),
  kernel: workerWith({ sysctls: { "vm.max_map_count": "262144", "vm.nr_hugepage": "8" }, kernel: { modules: [{ name: "nvidia" }] } }),
  file: workerWith({ files: [{ op: "create", path: "/etc/multipath.conf" }] }),
  volume: `${workerWith()}---\nkind: VolumeConfig\nname: EPHEMERAL\nencryption: {provider: luks2}\n`,
  etcd: "machine: {type: controlplane}\ncluster: {etcd: {extraArgs: {listen-metric-urls: 'http://0.0.0.0:2381'}}}\n",
};

/** A running machine that has just stored this configuration. */
export async function rigWith(config: string, options: RigOptions = {}): Promise<Rig> {
  const role = config.includes("controlplane") ? "control-plane" : "worker";
  const rig = await createRig({ role, etcd: createLabEtcd(), readyMs: 0, ...options });
  rig.os.config = config;
  return rig;
}

/** Restarts the machine, and waits until its boot has ended or is blocked. */
export async function reboot({ host, os }: Rig): Promise<void> {
  const boots = os.boots.length;
  host.press("reset", "test");
  await until(() => expect(os.boots).toHaveLength(boots + 1));
  await until(() => expect(os.unmet()).not.toContainEqual({ name: "services", reason: "kubelet not healthy" }));
}
