apiVersion: v1
kind: Namespace
metadata: {name: backup-operator}
---
apiVersion: v1
kind: ServiceAccount
metadata: {namespace: backup-operator, name: backup-operator}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: backup-operator}
rules:
  - {apiGroups: [example.com], resources: [backups], verbs: [list, watch]}
  # backups/finalizers permits owner references that block the deletion of a Backup.
  - {apiGroups: [example.com], resources: [backups/finalizers], verbs: [update]}
  - {apiGroups: [batch], resources: [cronjobs], verbs: [list, watch, create, patch]}
  - {apiGroups: [events.k8s.io], resources: [events], verbs: [create, patch]}
  # The metrics server asks the API server whose token it has got, and whether they may read.
  - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
  - {apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: backup-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: backup-operator}
subjects:
  - {kind: ServiceAccount, namespace: backup-operator, name: backup-operator}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {namespace: backup-operator, name: leader-election}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {namespace: backup-operator, name: leader-election}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: leader-election}
subjects:
  - {kind: ServiceAccount, namespace: backup-operator, name: backup-operator}
---
# Bind this role to the ServiceAccount of your Prometheus.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: backup-operator-metrics}
rules:
  - {nonResourceURLs: [/metrics], verbs: [get]}
