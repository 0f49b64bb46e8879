# In a cluster this needs a Service for the operator's port 9443, and a caBundle. envtest replaces both.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: pool-operator}
webhooks:
  - name: pools.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    rules:
      - {apiGroups: [example.com], apiVersions: [v1], resources: [pools], operations: [CREATE, UPDATE]}
    clientConfig:
      service: {namespace: pool-operator, name: pool-operator, path: /validate-example-com-v1-pool}
