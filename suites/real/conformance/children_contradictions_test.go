package conformance

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/rig"
)

// A forbiddenPair is a row of the table in internal/apply/contradictions.go.
type forbiddenPair struct {
	name, kind string

	// child is in YAML, with %s where the other fields go.
	child string

	// ours is what the operator applies, and theirs what an admin puts in its place. pair is
	// what a plain apply makes of both. By default, that is the two side by side.
	ours, theirs, pair string
}

// podPairs returns the rows for a kind with a pod's spec, which goes where child has %s.
func podPairs(kind, child string) (rows []forbiddenPair) {
	const (
		exec, tcp, http = "exec: {command: [a]}", "tcpSocket: {port: 80}", "httpGet: {port: 80}"
		fromSecret      = "secretKeyRef: {name: s, key: k}"
		ofLocalhost     = "localhostProfile: a"
	)
	inPod := func(text string) string { return "containers: [{name: web, image: web}], " + text }
	inContainer := func(text string) string {
		return "volumes: [{name: v, emptyDir: {}}], containers: [{name: web, image: web, " + text + "}]"
	}

	for _, r := range []forbiddenPair{
		{name: "value", child: inContainer("env: [{name: A, %s}]"), ours: "value: a", theirs: "valueFrom: {" + fromSecret + "}"},
		{name: "valueFrom", child: inContainer("env: [{name: A, %s}]"), ours: "valueFrom: {" + fromSecret + "}", theirs: "value: a"},
		{name: "the source of a variable", child: inContainer("env: [{name: A, valueFrom: {%s}}]"),
			ours: fromSecret, theirs: "configMapKeyRef: {name: c, key: k}"},
		{name: "livenessProbe", child: inContainer("livenessProbe: {%s}"), ours: tcp, theirs: exec},
		{name: "readinessProbe", child: inContainer("readinessProbe: {%s}"), ours: exec, theirs: http},
		{name: "startupProbe", child: inContainer("startupProbe: {%s}"), ours: http, theirs: "grpc: {port: 80}"},
		{name: "postStart", child: inContainer("lifecycle: {postStart: {%s}}"), ours: exec, theirs: tcp},
		{name: "preStop", child: inContainer("lifecycle: {preStop: {%s}}"), ours: http, theirs: "sleep: {seconds: 1}"},
		{name: "the source of a volume", child: inPod("volumes: [{name: v, %s}]"), ours: "emptyDir: {}", theirs: "secret: {secretName: s}"},
		{name: "subPath", child: inContainer("volumeMounts: [{name: v, mountPath: /v, %s}]"), ours: "subPath: a", theirs: "subPathExpr: b"},
		{name: "a resource claim", child: inPod("resourceClaims: [{name: c, %s}]"),
			ours: "resourceClaimName: a", theirs: "resourceClaimTemplateName: b"},
		{name: "seccompProfile", child: inPod("securityContext: {seccompProfile: {%s}}"),
			ours: "type: RuntimeDefault", theirs: "type: Localhost, " + ofLocalhost, pair: "type: RuntimeDefault, " + ofLocalhost},
		{name: "appArmorProfile", child: inContainer("securityContext: {appArmorProfile: {%s}}"),
			ours: "type: RuntimeDefault", theirs: "type: Localhost, " + ofLocalhost, pair: "type: RuntimeDefault, " + ofLocalhost},
		{name: "the port of a container", child: inContainer("ports: [%s]"),
			ours: "{name: http, containerPort: 80}", theirs: "{name: http, containerPort: 81}"},
	} {
		r.kind, r.child = kind, fmt.Sprintf(child, r.child)
		rows = append(rows, r)
	}
	return rows
}

const (
	podTemplate = "template: {metadata: {labels: {app: web}}, spec: {%s}}"
	selector    = "selector: {matchLabels: {app: web}}, "
	anyWorkload = "spec: {" + selector + podTemplate + "}"
)

func forbiddenPairs() []forbiddenPair {
	rows := podPairs("apps/v1 Deployment", anyWorkload)

	// The other kinds with a pod have the same rows.
	for kind, child := range map[string]string{
		"apps/v1 StatefulSet":      anyWorkload,
		"apps/v1 DaemonSet":        anyWorkload,
		"apps/v1 ReplicaSet":       anyWorkload,
		"v1 ReplicationController": "spec: {" + podTemplate + "}",
		"v1 PodTemplate":           podTemplate,
		"batch/v1 CronJob":         "spec: {schedule: '@daily', jobTemplate: {spec: {template: {spec: {restartPolicy: Never, %s}}}}}",
	} {
		rows = append(rows, podPairs(kind, child)[0])
	}

	withPod := func(text string) string {
		return "spec: {" + text + ", " + selector + fmt.Sprintf(podTemplate, "containers: [{name: web, image: web}]") + "}"
	}
	const (
		surge, partition = "rollingUpdate: {maxSurge: 2}", "rollingUpdate: {partition: 1}"
		webhook          = "webhooks: [{name: a.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {%s}}]"
		url, service     = "url: 'https://example.com'", "service: {namespace: a, name: a}"
		nodePort         = "spec: {type: NodePort, ports: [%s]}"
	)
	return append(rows,
		forbiddenPair{"Recreate", "apps/v1 Deployment", withPod("strategy: {%s}"), "type: Recreate", surge, ""},
		forbiddenPair{"OnDelete", "apps/v1 StatefulSet", withPod("updateStrategy: {%s}"), "type: OnDelete", partition, ""},
		forbiddenPair{"a named port", "v1 Service", nodePort, "{name: http, port: 80}", "{name: http, port: 81}", ""},
		forbiddenPair{"an unnamed port", "v1 Service", nodePort, "{port: 80}", "{port: 81}", ""},
		forbiddenPair{"a port that has lost its name", "v1 Service", "spec: {ports: [%s]}", "{name: http, port: 80}", "{port: 81}", ""},
		forbiddenPair{"minAvailable", "policy/v1 PodDisruptionBudget", "spec: {%s}", "minAvailable: 0", "maxUnavailable: 1", ""},
		forbiddenPair{"defaultBackend", "networking.k8s.io/v1 Ingress", "spec: {defaultBackend: {%s}}",
			"service: {name: a, port: {number: 80}}", "resource: {kind: Bucket, name: a}", ""},
		forbiddenPair{"the port of a backend", "networking.k8s.io/v1 Ingress", "spec: {defaultBackend: {service: {name: a, port: {%s}}}}",
			"number: 80", "name: http", ""},
		forbiddenPair{"url", "admissionregistration.k8s.io/v1 MutatingWebhookConfiguration", webhook, url, service, ""},
		forbiddenPair{"service", "admissionregistration.k8s.io/v1 ValidatingWebhookConfiguration", webhook, service, url, ""},
	)
}

// content returns the top-level fields of the child, except for its metadata and its status.
func (h *household) content() map[string]any {
	fields := h.child().Object
	delete(fields, "metadata")
	delete(fields, "status")
	return fields
}

// replaceAsAdmin replaces the content of the child, as kubectl edit would.
func (h *household) replaceAsAdmin(text string) {
	h.t.Helper()
	child := h.manifest(text)
	child.Object["metadata"] = h.child().Object["metadata"]
	rig.Must(h.t, h.admin.Update(h.t.Context(), child))
}

func (h *household) wantRefusedByTheAPI(text string) {
	h.t.Helper()
	if err := h.admin.Create(h.t.Context(), h.manifest(text), client.DryRunAll); !apierrors.IsInvalid(err) {
		h.t.Fatalf("the server has answered %v for %s; want a 422", err, text)
	}
}

func TestContradictions_areRefusedByTheAPIAndRemovedByApply(t *testing.T) {
	config := realConfig(t)
	for _, r := range forbiddenPairs() {
		_, kind, _ := strings.Cut(r.kind, " ")
		t.Run(kind+"/"+r.name, func(t *testing.T) {
			h := newHousehold(t, config, r.kind)
			h.wantRefusedByTheAPI(fmt.Sprintf(r.child, cmp.Or(r.pair, r.ours+", "+r.theirs)))

			if strings.HasSuffix(kind, "WebhookConfiguration") {
				h.refine = hark.Watch.Detached
			}
			o, ours := h.onHark(), fmt.Sprintf(r.child, r.ours)
			o.write(ours)
			t.Cleanup(func() { rig.Must(t, h.admin.Delete(context.Background(), h.manifest(""))) })

			// For a Service, this includes its nodePort.
			want := h.content()
			h.replaceAsAdmin(fmt.Sprintf(r.child, r.theirs))
			o.write(ours)
			rig.WantEqual(t, h.content(), want)
			o.wantSettled(ours)
		})
	}
}

func TestContradictions_includeTheRestOfADroppedHandler(t *testing.T) {
	config := realConfig(t)
	const (
		inSidecar = "containers: [{name: web, image: web}], initContainers: [{name: side, image: side, restartPolicy: Always, %s}]"
		inWeb     = "containers: [{name: web, image: web, %s}]"
	)
	for _, c := range []struct{ name, pod, part, handler, edit string }{
		{"a probe", inWeb, "readinessProbe: {%s}", "tcpSocket: {port: 80}", "timeoutSeconds: 7"},
		{"the probe of a sidecar", inSidecar, "startupProbe: {%s}", "exec: {command: [a]}", "timeoutSeconds: 7"},
		{"a hook", inWeb, "lifecycle: {preStop: {httpGet: {%s}}}", "port: 80", "path: /stop"},
	} {
		t.Run(c.name, func(t *testing.T) {
			with := func(fields string) string {
				return fmt.Sprintf(anyWorkload, fmt.Sprintf(c.pod, fmt.Sprintf(c.part, fields)))
			}
			h := newHousehold(t, config, "apps/v1 Deployment")
			h.wantRefusedByTheAPI(with(c.edit))

			o, without := h.onHark(), fmt.Sprintf(anyWorkload, fmt.Sprintf(c.pod, ""))
			o.write(without)
			want := h.content()
			o.write(with(c.handler))
			h.replaceAsAdmin(with(c.handler + ", " + c.edit))
			o.write(without)
			rig.WantEqual(t, h.content(), want)
		})
	}
}

func TestContradictions_leaveTheNodePortToAPortThatHasLostItsName(t *testing.T) {
	h := newHousehold(t, realConfig(t), "v1 Service")
	const text = "spec: {type: NodePort, ports: [{name: http, port: 80}]}"
	o := h.onHark()
	o.write(text)
	want := h.content()

	h.edit("[{op: remove, path: /spec/ports/0/name}, {op: add, path: /spec/ports/0/port, value: 81}]")
	o.write(text)
	rig.WantEqual(t, h.content(), want)
}

func TestContradictions_leaveTheOtherFieldsOfAnEditedPort(t *testing.T) {
	h := newHousehold(t, realConfig(t), "v1 Service")
	const text = "spec: {ports: [{name: http, port: 80}]}"
	o := h.onHark()
	o.write(text)
	h.edit("spec: {ports: [{name: http, port: 81, targetPort: 15001, appProtocol: h2c}]}")
	o.write(text)
	h.want("{.spec.ports[*]}", `{"appProtocol":"h2c","name":"http","port":80,"protocol":"TCP","targetPort":15001}`)
	o.wantSettled(text)
}
