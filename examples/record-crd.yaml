# The type that record.sh works on.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: records.example.com
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Record, plural: records}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        required: [spec]
        properties:
          spec:
            type: object
            required: [value]
            properties:
              value: {type: string}
