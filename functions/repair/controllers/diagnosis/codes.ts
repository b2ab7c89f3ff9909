import type { DiagnosisCode } from "#adapters/operator/port.ts";

/** What each diagnosis means, in order of precedence. The table in docs/troubleshooting/problems.md is generated from this. */
export const diagnosisMeanings: Readonly<Record<DiagnosisCode, string>> = {
  "node-renamed": "A Ready Node with another name has the machine's uuid",
  "address-changed": "The Node reports another address, and Talos is not at the configured one",
  "drive-failed": "The BMC reports a failed drive, and the Node is not Ready or its file system is read-only",
  "part-failed": "The BMC reports a failed power supply, fan or memory, and the machine is down or keeps restarting",
  off: "The machine is off, and nobody requested that",
  "maintenance-mode": "Talos has no configuration",
  "clock-wrong": "The kubelet is not reporting, and Talos has a certificate of the cluster's CA that has expired or is not valid yet",
  "configuration-failed": "The machine configuration stops a boot task, a volume, the kubelet, etcd or an extension",
  restarting: "Three restarts in 6 hours that no run caused",
  "shutdown-stuck": "Talos or the kubelet is still shutting down. This is normal for the first 5 minutes",
  "disk-pressure": "DiskPressure, or the kubelet is out of disk space",
  "talos-waits": "Talos is waiting for time, the network or a service, even if the Node is Ready",
  flapping: "Four outages in 6 hours that no run caused. No repair starts if most were disconnects without a reboot",
  "runtime-down": "The kubelet reports a runtime or PLEG error, or cri or containerd has failed",
  "talosconfig-expired": "The kubelet is not reporting, and an expired talosconfig hides the cause",
  "not-reporting": "The kubelet responds, but cannot reach the cluster",
  "kubelet-down": "The machine responds, but its kubelet is not running",
  "etcd-unhealthy":
    "The Node is Ready, but its etcd member is unreachable, has no leader, reports an error or is a learner. Or etcd has stopped trying to join, which a reboot fixes",
  "no-node": "The cluster has no Node for the machine",
  silent: "Nothing on the machine responds",
  "network-not-ready": "NetworkUnavailable, or the kubelet reports a network plugin error",
  "memory-pressure": "The Node reports MemoryPressure",
  "pid-pressure": "The Node reports PIDPressure",
  "node-problem": "Another condition, from node-problem-detector or NVSentinel. Disk, hardware and deadlock errors precede runtime-down",
  "service-failed": "A Talos or extension service has failed",
  "not-ready": "The kubelet gives another reason",
  "startup-taint": "The Node is Ready, but keeps a taint such as node.cilium.io/agent-not-ready",
  "gpus-missing":
    "Fewer GPUs than the gpus setting or the baseline. A change of time-slicing, or of NVIDIA's MIG, plugin or workload labels, resets the baseline",
};
