apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: pools.example.com
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Pool, plural: pools}
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Pods, type: integer, jsonPath: .status.replicas}
        - {name: Revision, type: string, jsonPath: .status.revision}
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [replicas, image, secretName]
              properties:
                replicas: {type: integer, format: int32, minimum: 0, maximum: 100}
                image: {type: string, minLength: 1}
                secretName: {type: string, minLength: 1}
            status:
              type: object
              properties:
                replicas: {type: integer, format: int32}
                revision: {type: string}
