# Apply in addition to rbac.yaml if a pool in lightsout.yaml has `scale:`.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lightsout-scale
rules:
  # The Node of a sleeping machine is deleted, and created again before the machine wakes.
  - { apiGroups: [""], resources: [nodes], verbs: [create, delete] }
  # To record an Event on a pending pod that says which machine is waking for it. Optional.
  - { apiGroups: [""], resources: [events], verbs: [create] }
  # To find pending pods and empty Nodes, and to check where volumes can be mounted.
  - { apiGroups: [""], resources: [pods], verbs: [get, watch] }
  - { apiGroups: [""], resources: [persistentvolumes], verbs: [watch] }
  # To check where an unbound volume can be provisioned. Without these, the wrong machine may wake first.
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list, watch] }
  - { apiGroups: [storage.k8s.io], resources: [storageclasses, csidrivers, csistoragecapacities], verbs: [list, watch] }
  # GPUs and other devices. Needed even in a cluster without dynamic resource allocation.
  - { apiGroups: [resource.k8s.io], resources: [deviceclasses, resourceclaims, resourceslices], verbs: [list, watch] }
  # To check whether deleting a sleeping machine's Node would lose a Longhorn setting.
  - { apiGroups: [longhorn.io], resources: [nodes], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: lightsout-scale
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: lightsout-scale }
subjects:
  - { kind: ServiceAccount, name: lightsout, namespace: kube-system }
