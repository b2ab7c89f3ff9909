# Lets Lightsout read the clusters of CloudNativePG, for this check in lightsout.yaml:
#
#   defaults:
#     checks:
#       postgres:
#         objects: { apiVersion: postgresql.cnpg.io/v1, kind: Cluster }
#         condition: >-
#           object.metadata.?annotations[?"cnpg.io/hibernation"].orValue("") == "on" ||
#           status.phase == "Cluster in healthy state" && status.readyInstances == object.spec.instances
#
# A rollout then takes no machine down until every database that is not hibernated has all its instances again.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lightsout-check-postgres
rules:
  - { apiGroups: [postgresql.cnpg.io], resources: [clusters], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: lightsout-check-postgres
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: lightsout-check-postgres }
subjects:
  - { kind: ServiceAccount, name: lightsout, namespace: kube-system }
