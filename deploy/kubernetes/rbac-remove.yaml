# For `lightsout remove`, in addition to rbac.yaml. rbac-scale.yaml includes this permission. You can delete this role after a removal.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lightsout-remove
rules:
  - { apiGroups: [""], resources: [nodes], verbs: [delete] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: lightsout-remove
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: lightsout-remove }
subjects:
  - { kind: ServiceAccount, name: lightsout, namespace: kube-system }
