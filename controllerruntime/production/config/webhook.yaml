# In a cluster this needs a Service for the operator's port 9443, and a caBundle, for example from cert-manager.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: backup-operator}
webhooks:
  - name: backups.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    rules:
      - {apiGroups: [example.com], apiVersions: [v1], resources: [backups], operations: [CREATE, UPDATE]}
    clientConfig:
      service: {namespace: backup-operator, name: backup-operator, path: /validate-example-com-v1-backup}
