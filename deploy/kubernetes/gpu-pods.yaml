# Lets Lightsout keep GPU pods off a machine with a faulty GPU, while other pods can still be scheduled there. See docs/how-to/gpu-faults.md.
#
# The policy gives each new pod that asks for a GPU a node affinity against the label lightsout.dev/no-gpu-pods. It changes no other pod.
# It needs Kubernetes 1.36. On 1.34 and 1.35, enable the feature gate MutatingAdmissionPolicy and the API
# admissionregistration.k8s.io/v1beta1, and use v1beta1 in the first two objects.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: lightsout-gpu-pods
spec:
  # An error in this policy must not stop pods from being created.
  failurePolicy: Ignore
  # A webhook may add the GPUs later.
  reinvocationPolicy: IfNeeded
  matchConstraints:
    resourceRules:
      - { apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE] }
  matchConditions:
    - name: may-run-elsewhere
      expression: >-
        !has(object.spec.nodeName) && !object.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'DaemonSet')
    # A check must be able to test the faulty GPU.
    - name: is-not-a-check
      expression: >-
        !('lightsout.dev/checked' in object.metadata.?labels.orValue({}))
    # A pod does not say which kind of device it claims, so every claim is treated as a GPU.
    - name: asks-for-a-gpu
      expression: >-
        size(object.spec.?resourceClaims.orValue([])) > 0 ||
        (object.spec.containers + object.spec.?initContainers.orValue([])).exists(container,
          container.?resources.?limits.orValue({}).exists(name,
            name.matches('^(nvidia[.]com/|amd[.]com/gpu|gpu[.]intel[.]com/|deviceclass[.]resource[.]kubernetes[.]io/gpu[.])')))
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (has(object.spec.affinity) ? [] : [JSONPatch{op: 'add', path: '/spec/affinity', value: {}}]) +
          (object.spec.?affinity.?nodeAffinity.hasValue() ? [] : [JSONPatch{op: 'add', path: '/spec/affinity/nodeAffinity', value: {}}]) +
          (object.spec.?affinity.?nodeAffinity.?requiredDuringSchedulingIgnoredDuringExecution.hasValue() ? [] : [JSONPatch{
            op: 'add',
            path: '/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution',
            value: {'nodeSelectorTerms': [{}]}
          }])
    # A Node must meet one of the terms, so each of them gets the expression.
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          object.spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms.transformList(index, term,
            !term.?matchExpressions.orValue([]).exists(one, one.key == 'lightsout.dev/no-gpu-pods'),
            JSONPatch{
              op: 'add',
              path: '/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms/' + string(index) +
                (has(term.matchExpressions) ? '/matchExpressions/-' : '/matchExpressions'),
              value: has(term.matchExpressions)
                ? dyn({'key': 'lightsout.dev/no-gpu-pods', 'operator': 'DoesNotExist'})
                : dyn([{'key': 'lightsout.dev/no-gpu-pods', 'operator': 'DoesNotExist'}])
            })
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: lightsout-gpu-pods
spec:
  policyName: lightsout-gpu-pods
---
# Lightsout checks whether the policy is active. If not, it also taints the Node, which keeps all new pods off.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lightsout-gpu-pods
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingadmissionpolicies, mutatingadmissionpolicybindings]
    resourceNames: [lightsout-gpu-pods]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: lightsout-gpu-pods
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: lightsout-gpu-pods }
subjects:
  - { kind: ServiceAccount, name: lightsout, namespace: kube-system }
