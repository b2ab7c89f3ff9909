import { keepsGpuPodsOff } from "#adapters/cluster/port.ts";
import type { RackMachine } from "#test/lab/rack.ts";
import type { Lab } from "./lab.ts";
import { until } from "./scale.ts";

/** The result of `lightsout demo gpu`. */
export interface GpuResult {
  /** The machine takes GPU pods again, with the GPUs that it had. */
  readonly ok: boolean;
  readonly story: "gpu";
  readonly machine: string;
  /** How the last repair ended. */
  readonly reason: string;
  readonly powerActions: { readonly off: number; readonly on: number };
  readonly proof: {
    /** The job had ended before the machine was drained. */
    readonly waitedForJob: boolean;
    readonly bootIdChanged: boolean;
    /** The uuids of the GPUs that answer. */
    readonly gpus: readonly string[];
    readonly setAside: readonly string[];
  };
  /** The report for the vendor, if one was written. */
  readonly report?: string;
}

const machine = "gpu-01";
const machines: readonly RackMachine[] = [
  { name: "cp-01", bmc: "hpe", model: "ProLiant DL380 Gen10", role: "control-plane" },
  { name: machine, bmc: "supermicro", model: "SYS-741GE-TNRT", gpus: 4, bootMs: 45_000 },
];

/** Options of `startLab`: a control plane, and a machine with four GPUs that may be power-cycled for them. */
export const gpuRack = { machines, more: { pools: { gpu: { gpuFaults: { upTo: "cold-cycle", soak: "30s" } } } } };

/** Lets a GPU fall off the bus while a job runs on another. With `isLemon` the fault returns after the repair. */
export async function playGpu(lab: Lab, { isLemon, say }: { say(line: string): void; isLemon: boolean }): Promise<GpuResult> {
  const { clock, lightsout, rack } = lab;
  const { cluster, gpuRepairs, gpus } = lightsout.ports;
  const host = rack.host(machine);
  const before = await gpus.inspect(machine);
  const repairs = async () => (await lightsout.worker.runs.since(0, machine)).filter((run) => run.function === "gpu-repair");
  const ended = (count: number) =>
    until(lab, "the repair ends", async () => (await repairs()).filter(({ status }) => status === "finished").at(-count), 1000);
  const fail = (when: string) => {
    say(`${when} GPU ${before.gpus[2]?.address} of ${machine} falls off the bus: its kernel logs Xid 79`);
    host.nvidia.fail({ gpu: 2, xid: 79 });
  };

  rack.kube.addPod({ name: "train", node: machine, owner: "Job", requests: { "nvidia.com/gpu": "1" } });
  fail("The job default/train runs on one of four GPUs.");
  await until(lab, "new GPU pods are kept off", async () => keepsGpuPodsOff(await cluster.node(machine)), 1000);
  say(`${machine} takes no new GPU pods. The job gets time to reach a checkpoint`);
  await clock.sleep(30_000);
  const waitedForJob = !rack.kube.node(machine).spec.unschedulable && rack.kube.object("pods", "train", "default") !== undefined;
  rack.kube.remove("pods", "train", "default");
  say("The job has ended. A reboot does not fix Xid 79, so the machine is power-cycled");
  let last = await ended(1);
  if (isLemon) {
    fail("Again, on the same day,");
    last = await ended(2);
  }

  const [now, node, [report]] = await Promise.all([gpus.inspect(machine), cluster.node(machine), gpuRepairs.reports(machine)]);
  for (const line of report?.text.split("\n") ?? []) say(line);
  const uuids = (some: typeof now.gpus) => some.flatMap(({ uuid }) => uuid ?? []);
  const proof = {
    waitedForJob,
    bootIdChanged: now.bootId !== before.bootId,
    gpus: uuids(now.gpus.filter(({ lemon }) => !lemon)),
    setAside: uuids(now.gpus.filter(({ lemon }) => lemon)),
  };
  const serves = node?.gpus.allocatable === host.gpus && !node.unschedulable && !keepsGpuPodsOff(node);
  return {
    ok: serves && waitedForJob && proof.bootIdChanged && proof.gpus.join() === uuids(before.gpus).join(),
    ...{ story: "gpu", machine, reason: last.reason, powerActions: { off: host.count.off, on: host.count.on }, proof },
    ...(report && { report: report.text }),
  };
}

export function gpuLine({ ok, powerActions: { off, on }, proof, reason }: GpuResult): string {
  if (!ok) return `gpu: ${reason}`;
  return `gpu: done. ${machine} is back with the same ${proof.gpus.length} GPUs and a new boot id, after ${off} power-off and ${on} power-on`;
}
