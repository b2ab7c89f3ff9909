# Only if a pool in lightsout.yaml has `scale:`, beside rbac.yaml.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lightsout-scale
rules:
  # The Node of a sleeping machine is deleted, and created again before the machine wakes.
  - { apiGroups: [""], resources: [nodes], verbs: [create, delete] }
  # An Event tells a pending pod which machine wakes for it. Scaling works without this.
  - { apiGroups: [""], resources: [events], verbs: [create] }
  # Which pods wait for a Node, which Nodes are empty, and where volumes can be mounted.
  - { apiGroups: [""], resources: [pods], verbs: [get, watch] }
  - { apiGroups: [""], resources: [persistentvolumes], verbs: [watch] }
  # Where a volume that is not bound yet can be made. Without these, a wrong machine may wake first.
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list, watch] }
  - { apiGroups: [storage.k8s.io], resources: [storageclasses, csidrivers, csistoragecapacities], verbs: [list, watch] }
  # GPUs and other devices. Needed even in a cluster without dynamic resource allocation.
  - { apiGroups: [resource.k8s.io], resources: [deviceclasses, resourceclaims, resourceslices], verbs: [list, watch] }
  # Whether Longhorn would forget a setting with the Node of a sleeping machine.
  - { apiGroups: [longhorn.io], resources: [nodes], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: lightsout-scale
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: lightsout-scale }
subjects:
  - { kind: ServiceAccount, name: lightsout, namespace: kube-system }
