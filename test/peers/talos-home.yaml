# What people commonly patch in a cluster at home.
machine:
  certSANs: &names [127.0.0.1, 10.0.10.10]
  install:
    disk: {$patch: delete}
    diskSelector: {serial: "0012"}
    image: factory.talos.dev/installer/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa:v1.12.6
  files:
    - op: overwrite
      path: /etc/nfsmount.conf
      permissions: 0o644
      content: |
        [ NFSMount_Global_Options ]
        nfsvers=4.2
    - {op: create, path: /etc/cri/conf.d/20-customization.part, content: "[plugins]"}
  kubelet:
    extraArgs: {rotate-server-certificates: true}
    extraConfig: {serializeImagePulls: false, maxPods: 150, featureGates: {ImageVolume: true}}
    extraMounts: [{destination: /var/lib/longhorn, type: bind, source: /var/lib/longhorn, options: [bind, rshared, rw]}]
    nodeIP: {validSubnets: [10.0.10.0/24]}
  network:
    disableSearchDomain: true
    nameservers: [1.1.1.1]
    interfaces:
      - interface: bond0
        bond: {mode: 802.3ad, lacpRate: fast, miimon: 100, xmitHashPolicy: layer3+4, deviceSelectors: [{hardwareAddr: "3c:ec:*"}]}
        dhcp: false
        addresses: [10.0.10.11/24]
        routes: [{network: 0.0.0.0/0, gateway: 10.0.10.1}]
        vlans: [{vlanId: 20, dhcp: false, mtu: 1500}]
        vip: {ip: 10.0.10.10}
  nodeLabels:
    node.kubernetes.io/exclude-from-external-load-balancers: {$patch: delete}
    intel.feature.node.kubernetes.io/gpu: true
  sysctls: {fs.inotify.max_user_watches: 1048576, net.ipv4.tcp_rmem: 4096 87380 33554432, net.ipv4.tcp_slow_start_after_idle: 0}
  time: {disabled: false, servers: [162.159.200.1]}
  features:
    hostDNS: {enabled: true, resolveMemberNames: true, forwardKubeDNSToHost: false}
    kubernetesTalosAPIAccess: {enabled: true, allowedRoles: ["os:admin"], allowedKubernetesNamespaces: [system-upgrade]}
  systemDiskEncryption:
    state: {provider: luks2, keys: [{slot: 0, tpm: {}}]}
cluster:
  allowSchedulingOnControlPlanes: true
  apiServer: {admissionControl: {$patch: delete}, certSANs: *names}
  controllerManager: {extraArgs: {bind-address: 0.0.0.0}}
  coreDNS: {disabled: true}
  proxy: {disabled: true}
  etcd: {advertisedSubnets: [10.0.10.0/24], extraArgs: {listen-metrics-urls: "http://0.0.0.0:2381"}}
  network: {cni: {name: none}, podSubnets: [10.42.0.0/16]}
---
{apiVersion: v1alpha1, kind: HostnameConfig, hostname: k8s-0, auto: off}
---
{apiVersion: v1alpha1, kind: LinkAliasConfig, name: ethSel0, selector: {match: 'glob("3c:ed:*", mac(link.hardware_addr))'}}
---
{apiVersion: v1alpha1, kind: WatchdogTimerConfig, device: /dev/watchdog0, timeout: 5m}
---
apiVersion: v1alpha1
kind: UserVolumeConfig
name: local
provisioning: {diskSelector: {match: "disk.size > 500u * GB && !system_disk"}, minSize: 500GB}
