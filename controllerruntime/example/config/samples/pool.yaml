apiVersion: v1
kind: Secret
metadata: {namespace: default, name: mail-account}
stringData: {token: example}
---
apiVersion: example.com/v1
kind: Pool
metadata: {namespace: default, name: mail}
spec:
  replicas: 3
  image: registry.k8s.io/pause:3.10
  secretName: mail-account
