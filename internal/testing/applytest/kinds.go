package applytest

import (
	"reflect"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// A template describes the configurations of a kind. It is YAML, in which each
// <a|b|c> stands for one of its alternatives. A field or an item whose value is OMIT
// is left out.
type template struct {
	gvk    schema.GroupVersionKind
	goType reflect.Type
	text   string
}

const metadata = `
metadata:
  labels: <OMIT|{}|{a: x}|{a: z}|{a: x, b: x}>
  finalizers: <OMIT|[a.io/a]|[a.io/a, a.io/b]|[a.io/b, a.io/a]>
`

var templates = []template{
	{appsv1.SchemeGroupVersion.WithKind("Deployment"), reflect.TypeFor[appsv1.Deployment](), metadata + `
spec:
  replicas: <OMIT|0|1|2>
  paused: <OMIT|false|true>
  strategy: <OMIT|{}|{type: RollingUpdate}|{rollingUpdate: {maxSurge: 1}}|{rollingUpdate: {maxSurge: 25%}}>
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      nodeSelector: <OMIT|{a: x}|{a: x, b: x}>
      securityContext: <OMIT|{}|{runAsNonRoot: false}|{runAsUser: 0}>
      tolerations: <OMIT|[]|[{key: a}]|[{key: a, operator: Exists}]>
      volumes: <OMIT|[{name: v, emptyDir: {}}]|[{name: v, emptyDir: {sizeLimit: 1024Mi}}]|[{name: v, secret: {secretName: s}}]>
      containers:
      - <OMIT|{name: side, image: side}|{name: first, image: first}>
      - name: web
        image: <a|b>
        args: <OMIT|[a]|[a, b]|[b, a]>
        env: <OMIT|[{name: A, value: ""}]|[{name: A, value: a}, {name: B}]|[{name: B}, {name: A, value: a}]|[{name: A, value: a}, {name: A, value: b}]>
        ports: <OMIT|[{containerPort: 53}]|[{containerPort: 53, protocol: TCP}]|[{containerPort: 53, protocol: UDP}]|[{containerPort: 53}, {containerPort: 53, protocol: UDP}]>
        resources: <OMIT|{}|{limits: {cpu: 500m}}|{limits: {cpu: 0.5}}|{limits: {cpu: "1000m", memory: 1Gi}}|{limits: {cpu: 0.0001}}>
      - <OMIT|OMIT|{name: side, image: side}>
`},
	{corev1.SchemeGroupVersion.WithKind("Secret"), reflect.TypeFor[corev1.Secret](), metadata + `
data: <OMIT|{a: YQ==}|{a: Yg==}|{a: "", b: YQ==}>
stringData: <OMIT|{a: a}|{c: a}>
`},
	{schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Gadget"}, reflect.TypeFor[unstructured.Unstructured](), metadata + `
spec:
  size: <OMIT|0|1|9007199254740992|9007199254740993>
  ratio: <OMIT|1|1.0|1.5>
  note: <OMIT|null|""|a>
  tags: <OMIT|[]|[a]|[a, b]|[b, a]>
  order: <OMIT|[]|[a]|[a, b]|[b, a]>
  whole: <OMIT|{}|{a: x}|{a: x, b: x}>
  parts: <OMIT|{}|{a: x}|{a: x, b: x}>
  ports: <OMIT|[]|[{port: 1}]|[{port: 1, protocol: TCP}]|[{port: 1, protocol: UDP}]|[{port: 1, name: a}, {port: 2}]|[{port: 2}, {port: 1, name: a}]>
  free: <OMIT|{}|{a: 1}|{a: {}}|{a: {b: 1}}|{a: [1]}|{a: null}>
status: <OMIT|OMIT|OMIT|{ready: true}>
`},
}

// templatesWithDefaults have atomic values in which a real server sets defaults.
var templatesWithDefaults = []template{
	{rbacv1.SchemeGroupVersion.WithKind("RoleBinding"), reflect.TypeFor[rbacv1.RoleBinding](), metadata + `
roleRef: <{kind: Role, name: a}|{kind: Role, name: a, apiGroup: rbac.authorization.k8s.io}>
subjects:
- <{kind: Group, name: a}|{kind: User, name: a}|{kind: User, name: a, apiGroup: rbac.authorization.k8s.io}>
- <OMIT|{kind: ServiceAccount, name: a}|{kind: ServiceAccount, name: a, namespace: b, apiGroup: ""}|{kind: Group, name: b}>
`},
	{networkingv1.SchemeGroupVersion.WithKind("NetworkPolicy"), reflect.TypeFor[networkingv1.NetworkPolicy](), metadata + `
spec:
  podSelector: <{}|{matchLabels: {a: x}}>
  policyTypes: <OMIT|[Ingress]|[Ingress, Egress]>
  ingress: <[{ports: [{port: 53}]}]|[{}]|[{ports: [{port: 53, protocol: TCP}]}]|[{ports: [{port: 53, protocol: UDP}]}]>
  egress: <OMIT|[{ports: [{port: dns}]}]|[{to: [{podSelector: {}}]}]>
`},
	{appsv1.SchemeGroupVersion.WithKind("StatefulSet"), reflect.TypeFor[appsv1.StatefulSet](), metadata + `
spec:
  selector: {matchLabels: {app: web}}
  volumeClaimTemplates:
  - metadata: {name: data}
    apiVersion: <OMIT|v1>
    kind: <OMIT|PersistentVolumeClaim>
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: 1Gi}}
      volumeMode: <OMIT|Filesystem|Filesystem|Block>
  template:
    metadata: {labels: {app: web}}
    spec:
      volumes:
      - name: v
        projected:
          sources:
          - serviceAccountToken: <{path: a}|{path: a, expirationSeconds: 3600}|{path: a, expirationSeconds: 7200}>
          - <OMIT|{downwardAPI: {items: [{path: b, fieldRef: {fieldPath: metadata.name}}]}}>
      containers:
      - name: web
        image: <a|b>
        env:
        - name: A
          valueFrom: <{fieldRef: {fieldPath: metadata.name}}|{fieldRef: {fieldPath: metadata.name, apiVersion: v1}}|{resourceFieldRef: {resource: limits.cpu}}>
`},
	{corev1.SchemeGroupVersion.WithKind("Service"), reflect.TypeFor[corev1.Service](), metadata + `
spec:
  clusterIP: None
  selector: <OMIT|{a: x}|{a: x, b: x}>
  sessionAffinity: <OMIT|None|ClientIP>
  ports:
  - <{name: a, port: 80}|{name: a, port: 80, targetPort: 80}|{name: a, port: 80, targetPort: web}|{name: a, port: 81}>
  - <OMIT|{name: b, port: 80, protocol: UDP}|{name: b, port: 443, protocol: TCP}>
`},
}

// Definition is the CRD that Compare needs.
const Definition = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.example.com}
spec:
  group: example.com
  names: {kind: Gadget, plural: gadgets}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          status: {type: object, properties: {ready: {type: boolean}}}
          spec:
            type: object
            properties:
              size: {type: integer, default: 1}
              ratio: {type: number}
              note: {type: string, nullable: true}
              tags: {type: array, items: {type: string}, x-kubernetes-list-type: set}
              order: {type: array, items: {type: string}}
              whole: {type: object, additionalProperties: {type: string}, x-kubernetes-map-type: atomic}
              parts: {type: object, additionalProperties: {type: string}}
              free: {type: object, x-kubernetes-preserve-unknown-fields: true}
              ports:
                type: array
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [port, protocol]
                items:
                  type: object
                  required: [port]
                  properties:
                    port: {type: integer}
                    protocol: {type: string, default: TCP}
                    name: {type: string}
`
