# The minimum permissions that Lightsout needs. `lightsout init --cluster` applies this and writes a kubeconfig for it.
# Also apply rbac-approve.yaml if lightsout.yaml has `serving: approve`, and rbac-scale.yaml if a pool has `scale:`.
# Apply gpu-pods.yaml for `gpuFaults:`, and rbac-remove.yaml for `lightsout remove`.
#
# Lightsout installs a new cluster's CNI with the admin kubeconfig from Talos,
# because these roles do not exist yet at that point.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: lightsout
  namespace: kube-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lightsout
rules:
  # Cordons, taints, and the labels and taints that lightsout.yaml declares.
  - { apiGroups: [""], resources: [nodes], verbs: [get, list, watch, patch] }
  # To find the pods of a machine and their local volumes, and to check that they fit on other machines.
  - { apiGroups: [""], resources: [pods, persistentvolumes], verbs: [list] }
  - { apiGroups: [""], resources: [pods/eviction], verbs: [create] }
  - { apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [list] }
  # To find the pods that may be evicted before their machine is fenced (`evictAfter`), and to notice a missing replacement.
  - { apiGroups: [apps], resources: [replicasets, deployments], verbs: [get] }
  # To tell a missing replacement from a scale-down, and to find the Jobs that need a fence. Optional.
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get] }
  - { apiGroups: [batch], resources: [jobs], verbs: [get] }
  # To check the storage before a machine is taken down. Needed even without Ceph or Longhorn, unless `storage: none` is set.
  - { apiGroups: [ceph.rook.io], resources: [cephclusters], verbs: [list] }
  - { apiGroups: [longhorn.io], resources: [volumes, engines, replicas], verbs: [list] }
  # To detect lost Longhorn disks.
  - { apiGroups: [longhorn.io], resources: [nodes], verbs: [list] }
  # To find the Nodes of erasure-coded Longhorn volumes.
  - { apiGroups: [longhorn.io], resources: [shards], verbs: [list] }
  # To find GPUs that the DRA driver has tainted. Needed only for machines with GPUs.
  - { apiGroups: [resource.k8s.io], resources: [resourceslices], verbs: [list, watch] }
  # To detect that Lightsout depends on a service in this cluster. Optional.
  - { apiGroups: [""], resources: [services], verbs: [list] }
  # To find kubelets that are waiting for a serving certificate.
  - { apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: lightsout
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: lightsout }
subjects:
  - { kind: ServiceAccount, name: lightsout, namespace: kube-system }
---
# Node heartbeats: kubelets renew their leases here. Leases in other namespaces are for leader elections.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: lightsout
  namespace: kube-node-lease
rules:
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: lightsout
  namespace: kube-node-lease
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: lightsout }
subjects:
  - { kind: ServiceAccount, name: lightsout, namespace: kube-system }
---
# Node events, as shown by `kubectl describe node`, are recorded in this namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: lightsout
  namespace: default
rules:
  - { apiGroups: [""], resources: [events], verbs: [create] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: lightsout
  namespace: default
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: lightsout }
subjects:
  - { kind: ServiceAccount, name: lightsout, namespace: kube-system }
