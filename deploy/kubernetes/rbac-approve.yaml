# For `serving: approve` in lightsout.yaml, in addition to rbac.yaml. Lets Lightsout approve kubelet serving certificates only.
# Not needed with the default, `serving: report`.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lightsout-approve
rules:
  - { apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests], verbs: [get] }
  - { apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests/approval], verbs: [update] }
  - { apiGroups: [certificates.k8s.io], resources: [signers], resourceNames: [kubernetes.io/kubelet-serving], verbs: [approve] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: lightsout-approve
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: lightsout-approve }
subjects:
  - { kind: ServiceAccount, name: lightsout, namespace: kube-system }
