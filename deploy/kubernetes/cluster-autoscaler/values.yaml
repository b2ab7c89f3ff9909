# Values for the Helm chart of cluster-autoscaler, with Lightsout as its provider. docs/how-to/scaling.md#cluster-autoscaler has the steps.
cloudProvider: externalgrpc
# The chart installs nothing without a name here. The groups come from Lightsout.
autoDiscovery: { clusterName: lightsout }
extraArgs:
  cloud-config: /etc/lightsout/cloud.yaml
  # Wakes machines for scale.min and scale.schedule.
  enforce-node-group-min-size: true
  # A machine sleeps only while it offers all its GPUs, so the device plugin must stay.
  daemonset-eviction-for-occupied-nodes: false
  # Lightsout recovers a machine that is not Ready, and never puts it to sleep.
  scale-down-unready-enabled: false
  # With true, a refused deletion also removes a cordon that an operator or a run has set.
  cordon-node-before-terminating: false
  # Fetches a sleeping pool's Node template from Lightsout, instead of caching its last Node for ten years.
  node-info-cache-expire-time: 1m
extraVolumeSecrets:
  lightsout: { name: lightsout-provider, mountPath: /etc/lightsout }
# Control planes never sleep.
nodeSelector: { node-role.kubernetes.io/control-plane: "" }
tolerations:
  - { key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule }
