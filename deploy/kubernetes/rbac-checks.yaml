# For `checks:` with a `job`: lets the account of rbac.yaml run Jobs in a dedicated namespace. See docs/how-to/repairs.md#health-checks.
# Anyone who can create a Job can use the Secrets and service accounts of its namespace, so keep nothing else in it.
apiVersion: v1
kind: Namespace
metadata:
  name: lightsout-checks
  labels:
    # Jobs get no host access. If a check needs it, set `privileged` here.
    pod-security.kubernetes.io/enforce: baseline
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: lightsout
  namespace: lightsout-checks
rules:
  - { apiGroups: [batch], resources: [jobs], verbs: [create, get, list, delete] }
  # Only for dry runs, which show before a drain whether the pod of a Job would be admitted.
  - { apiGroups: [""], resources: [pods], verbs: [create] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: lightsout
  namespace: lightsout-checks
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: lightsout }
subjects:
  - { kind: ServiceAccount, name: lightsout, namespace: kube-system }
---
# For `when: [idle]`: workloads preempt the check, and it keeps no machine awake.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: lightsout-idle-check
value: -1000000
preemptionPolicy: Never
