apiVersion: v1
kind: Namespace
metadata: {name: pool-operator}
---
apiVersion: v1
kind: ServiceAccount
metadata: {namespace: pool-operator, name: pool-operator}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: pool-operator}
rules:
  - {apiGroups: [example.com], resources: [pools], verbs: [get, list, watch]}
  # pools/finalizers permits owner references that block the deletion of a Pool.
  - {apiGroups: [example.com], resources: [pools/status, pools/finalizers], verbs: [update]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch, create, delete]}
  - {apiGroups: [""], resources: [secrets], verbs: [get, list, watch]}
  - {apiGroups: [events.k8s.io], resources: [events], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: pool-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: pool-operator}
subjects:
  - {kind: ServiceAccount, namespace: pool-operator, name: pool-operator}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {namespace: pool-operator, name: leader-election}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
  - {apiGroups: [""], resources: [events], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {namespace: pool-operator, name: leader-election}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: leader-election}
subjects:
  - {kind: ServiceAccount, namespace: pool-operator, name: pool-operator}
