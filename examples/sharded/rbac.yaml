apiVersion: v1
kind: Namespace
metadata: {name: pod-labeler}
---
apiVersion: v1
kind: ServiceAccount
metadata: {namespace: pod-labeler, name: pod-labeler}
---
# Any replica may get any shard, so all of them need access to all pods.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: pod-labeler}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [list, watch, patch]}
  - {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: pod-labeler}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: pod-labeler}
subjects: [{kind: ServiceAccount, namespace: pod-labeler, name: pod-labeler}]
---
# Each shard has a Lease.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {namespace: pod-labeler, name: pod-labeler}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {namespace: pod-labeler, name: pod-labeler}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: pod-labeler}
subjects: [{kind: ServiceAccount, namespace: pod-labeler, name: pod-labeler}]
