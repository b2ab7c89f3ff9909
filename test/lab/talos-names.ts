// The flags, sysctls and modules that exist in the lab. They are the common ones; add a real name when a test needs it.

const words = (text: string): readonly string[] => text.split(/\s+/);

/** The flags that each program accepts. */
export const knownFlags = {
  kubelet: words(`allowed-unsafe-sysctls cloud-provider cluster-dns container-log-max-files container-log-max-size cpu-manager-policy
    event-qps eviction-hard eviction-soft fail-swap-on feature-gates hostname-override image-gc-high-threshold image-gc-low-threshold
    kube-api-burst kube-api-qps kube-reserved max-pods node-ip node-labels node-status-update-frequency pod-max-pids provider-id
    register-with-taints reserved-cpus rotate-certificates rotate-server-certificates serialize-image-pulls system-reserved
    topology-manager-policy v`),
  etcd: words(`advertise-client-urls auto-compaction-mode auto-compaction-retention cipher-suites election-timeout heartbeat-interval
    initial-cluster initial-cluster-token listen-metrics-urls log-level max-request-bytes metrics quota-backend-bytes snapshot-count`),
};

/** The ids of the kernel parameters that can be written. */
export const knownParameters: readonly string[] = [
  ...words(`fs.aio-max-nr fs.file-max fs.inotify.max_queued_events fs.inotify.max_user_instances fs.inotify.max_user_watches
    kernel.kexec_load_disabled kernel.panic kernel.pid_max net.core.bpf_jit_harden net.core.default_qdisc net.core.netdev_max_backlog
    net.core.rmem_max net.core.somaxconn net.core.wmem_max net.ipv4.ip_forward net.ipv4.ip_local_port_range
    net.ipv4.tcp_congestion_control net.ipv4.tcp_keepalive_time net.ipv4.tcp_rmem net.ipv4.tcp_wmem net.ipv6.conf.all.disable_ipv6
    net.netfilter.nf_conntrack_max user.max_user_namespaces vm.dirty_ratio vm.max_map_count vm.nr_hugepages vm.overcommit_memory
    vm.swappiness`).map((name) => `proc.sys.${name}`),
  "sys.kernel.mm.transparent_hugepage.enabled",
  "sys.devices.system.cpu.cpu0.cpufreq.scaling_governor",
];

/** Modules that are part of the kernel. */
export const builtInModules = words("br_netfilter dm_crypt ip_vs iscsi_tcp overlay rbd wireguard");
/** Modules that every image can load. */
export const loadableModules = words("dm_multipath dm_thin_pool ipmi_watchdog nbd nvme_tcp uio_pci_generic vfio_pci xfs");
/** Modules that NVIDIA's extensions add. */
export const driverModules = words("nvidia nvidia_drm nvidia_modeset nvidia_uvm");

/** Extensions whose service waits for an ExtensionServiceConfig. */
export const extensionsWithConfig = words("cloudflared nut-client tailscale");
