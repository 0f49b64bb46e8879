# The operator has permissions only in the namespaces of these RoleBindings.
apiVersion: v1
kind: Namespace
metadata: {name: site-operator}
---
apiVersion: v1
kind: ServiceAccount
metadata: {namespace: site-operator, name: site-operator}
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
kind: RoleBinding
metadata: {namespace: shop, name: site-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: site-operator}
subjects: [{kind: ServiceAccount, namespace: site-operator, name: site-operator}]
---
apiVersion: v1
kind: Namespace
metadata: {name: blog}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {namespace: blog, name: site-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: site-operator}
subjects: [{kind: ServiceAccount, namespace: site-operator, name: site-operator}]
