apiVersion: example.com/v1
kind: Site
metadata: {name: web}
spec: {image: nginx, secret: web}
---
apiVersion: v1
kind: Secret
metadata: {name: web}
stringData: {GREETING: hello}
