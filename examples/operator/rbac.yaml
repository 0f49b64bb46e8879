# The operator needs no rights outside of these namespaces.
apiVersion: v1
kind: Namespace
metadata: {name: site-operator}
---
apiVersion: v1
kind: ServiceAccount
metadata: {namespace: site-operator, name: site-operator}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {namespace: site-operator, name: site-operator}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {namespace: site-operator, name: site-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: site-operator}
subjects: [{kind: ServiceAccount, namespace: site-operator, name: site-operator}]
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {namespace: shop, name: site-operator}
rules:
  - {apiGroups: [example.com], resources: [sites], verbs: [list, watch, patch]} # patch: the finalizer
  - {apiGroups: [example.com], resources: [sites/status], verbs: [update]}
  - {apiGroups: [apps], resources: [deployments], verbs: [list, watch, create, patch]}
  - {apiGroups: [""], resources: [services], verbs: [list, watch, create, patch]}
  - {apiGroups: [""], resources: [secrets], verbs: [list, watch]}
  - {apiGroups: [""], resources: [events], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {namespace: shop, name: site-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: site-operator}
subjects: [{kind: ServiceAccount, namespace: site-operator, name: site-operator}]
---
apiVersion: v1
kind: Namespace
metadata: {name: blog}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {namespace: blog, name: site-operator}
rules:
  - {apiGroups: [example.com], resources: [sites], verbs: [list, watch, patch]} # patch: the finalizer
  - {apiGroups: [example.com], resources: [sites/status], verbs: [update]}
  - {apiGroups: [apps], resources: [deployments], verbs: [list, watch, create, patch]}
  - {apiGroups: [""], resources: [services], verbs: [list, watch, create, patch]}
  - {apiGroups: [""], resources: [secrets], verbs: [list, watch]}
  - {apiGroups: [""], resources: [events], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {namespace: blog, name: site-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: site-operator}
subjects: [{kind: ServiceAccount, namespace: site-operator, name: site-operator}]
