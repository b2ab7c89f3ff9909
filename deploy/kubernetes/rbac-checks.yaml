# For `checks:` with a `job`: lets the account of rbac.yaml run Jobs in one namespace of their own. See docs/checks.md.
# Whoever may create a Job may use the Secrets and service accounts of its namespace, so keep nothing else in it.
apiVersion: v1
kind: Namespace
metadata:
  name: lightsout-checks
  labels:
    # No Job gets access to its host. A check that needs it needs `privileged` here.
    pod-security.kubernetes.io/enforce: baseline
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: lightsout
  namespace: lightsout-checks
rules:
  - { apiGroups: [batch], resources: [jobs], verbs: [create, get, list, delete] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: lightsout
  namespace: lightsout-checks
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: lightsout }
subjects:
  - { kind: ServiceAccount, name: lightsout, namespace: kube-system }
