# What Lightsout may do in the cluster, and nothing more. `lightsout init --cluster` applies this and writes a kubeconfig for it.
# With `serving: approve` in lightsout.yaml it needs rbac-approve.yaml too, and with `scale:` in a pool rbac-scale.yaml.
# With `gpuFaults:`, apply gpu-pods.yaml too, and for `lightsout remove` rbac-remove.yaml.
#
# The manifests of a new cluster's network are applied as its administrator, with the kubeconfig that Talos hands out: no role of this cluster can
# be there before.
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
  # To check the storage before a machine is taken down. Needed even without Ceph or Longhorn, unless `storage: none` is set.
  - { apiGroups: [ceph.rook.io], resources: [cephclusters], verbs: [list] }
  - { apiGroups: [longhorn.io], resources: [volumes, engines, replicas], verbs: [list] }
  # Whether a machine has lost a Longhorn disk.
  - { apiGroups: [longhorn.io], resources: [nodes], verbs: [list] }
  # Which GPUs the DRA driver has tainted. Needed only for machines with GPUs.
  - { apiGroups: [resource.k8s.io], resources: [resourceslices], verbs: [list, watch] }
  # Which kubelets wait for a serving certificate.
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
# Signs of life: kubelets renew their leases here. Leases in other namespaces are for leader elections.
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
# What `kubectl describe node` shows: events about Nodes are in this namespace.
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
