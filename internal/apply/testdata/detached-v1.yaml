# Detached children of the ConfigMap default/a, with the first format of their labels. Clusters
# have such objects, so every later release must recognize them. Never change this file.
apiVersion: v1
kind: Secret
metadata:
  namespace: elsewhere
  name: a
  labels:
    hark.gocampus.github.io/owner: ConfigMap-default-a.803efb2e11d9082e5c5577b17aa62b6d
    hark.gocampus.github.io/child: Secret-elsewhere-a.dce34045b80c477611a4dadc056e18a3
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: example.com:readers-of-all-the-sites
  labels:
    hark.gocampus.github.io/owner: ConfigMap-default-a.803efb2e11d9082e5c5577b17aa62b6d
    hark.gocampus.github.io/child: ClusterRole-example-com-reader.b10926687eb799c00c02d0474e86300c
