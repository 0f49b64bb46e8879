package conformance

import (
	"bytes"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime/schema"
	validation "k8s.io/apimachinery/pkg/util/validation/field"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/testing/rig"
)

// A guardCase is an edit by an admin, after which the server must refuse a new configuration.
type guardCase struct {
	name                string
	kind                string // or else properties, for a CRD
	properties          string
	before, edit, after string
	install             func(*household) // is called after the edit, unless it is nil
	named               string           // in the error
}

// denying returns a guardCase.install for a webhook that refuses all objects with some texts.
func denying(cause *validation.Path, texts ...string) func(*household) {
	return func(h *household) {
		h.installWebhook(func(request *admissionv1.AdmissionRequest) admissionv1.AdmissionResponse {
			for _, text := range texts {
				if !bytes.Contains(request.Object.Raw, []byte(text)) {
					return admissionv1.AdmissionResponse{Allowed: true}
				}
			}
			refusal := apierrors.NewInvalid(schema.GroupKind{Kind: h.kind.Kind}, "child", validation.ErrorList{validation.Forbidden(cause, "no")})
			return admissionv1.AdmissionResponse{Result: &refusal.ErrStatus}
		})
	}
}

// fillQuotaOfNodePorts does the work of the quota's controller too, which is not running.
func fillQuotaOfNodePorts(h *household) {
	two := corev1.ResourceList{corev1.ResourceServicesNodePorts: apiresource.MustParse("2")}
	quota := &corev1.ResourceQuota{Namespace: h.owner.Namespace, Name: "quota", Spec: corev1.ResourceQuotaSpec{Hard: two}}
	rig.Must(h.t, h.admin.Create(h.t.Context(), quota))
	quota.Status = corev1.ResourceQuotaStatus{Hard: two, Used: two}
	rig.Must(h.t, h.admin.Status().Update(h.t.Context(), quota))

	rig.Must(h.t, eventually(h.t, func() bool {
		probe := h.manifest("spec: {type: NodePort, ports: [{port: 80}]}")
		probe.SetName("probe")
		return apierrors.IsForbidden(h.admin.Create(h.t.Context(), probe, client.DryRunAll))
	}))
}

func database(rule string) string {
	return `spec: {type: object, x-kubernetes-validations: [{rule: "` + rule + `"}], properties: {
		engine: {type: string}, size: {type: integer}, zone: {type: string}, secretName: {type: string},
		deletionProtection: {type: boolean}, volumeID: {type: string}, password: {type: string}}}`
}

var guardCases = []guardCase{{
	name:       "deletionProtection by a rule",
	properties: database("!has(self.deletionProtection) || self.engine == oldSelf.engine"),
	before:     "spec: {engine: a}", edit: "spec: {deletionProtection: true}", after: "spec: {engine: b}",
	named: `spec.deletionProtection by "admin"`,
}, {
	name: "deletionProtection by a webhook", properties: database("true"),
	before: "spec: {size: 2}", edit: "spec: {deletionProtection: true}", after: "spec: {size: 1}",
	install: denying(validation.NewPath("spec", "size"), `"deletionProtection":true`, `"size":1`),
	named:   `spec.deletionProtection by "admin"`,
}, {
	name: "volumeID", properties: database("!has(self.volumeID) || self.zone == oldSelf.zone"),
	before: "spec: {zone: a}", edit: "spec: {volumeID: v}", after: "spec: {zone: b}",
	named: `spec.volumeID by "admin"`,
}, {
	name: "the union of a custom kind", properties: database("!has(self.password) || !has(self.secretName)"),
	before: "spec: {secretName: s}", edit: "spec: {secretName: null, password: p}", after: "spec: {secretName: s}",
	named: `spec.password by "admin"`,
}, {
	name: "a full quota", kind: "v1 Service",
	before:  "spec: {type: NodePort, ports: [{name: a, port: 80}]}",
	edit:    "[{op: add, path: /spec/ports/-, value: {name: debug, port: 90}}]",
	after:   "spec: {type: NodePort, ports: [{name: a, port: 80}, {name: b, port: 81}]}",
	install: fillQuotaOfNodePorts, named: "exceeded quota",
}, {
	// The first refusal is a 422 here, so a repair is tried.
	name: "a full quota beside a contradiction", kind: "v1 Service",
	before:  "spec: {type: NodePort, ports: [{name: a, port: 80}]}",
	edit:    "[{op: add, path: /spec/ports/0/port, value: 82}, {op: add, path: /spec/ports/-, value: {name: debug, port: 90}}]",
	after:   "spec: {type: NodePort, ports: [{name: a, port: 80}, {name: b, port: 81}]}",
	install: fillQuotaOfNodePorts, named: "exceeded quota",
}, {
	name: "a sidecar that a new webhook dislikes", kind: "apps/v1 Deployment",
	before: workload("", "", ""), edit: "[" + addSidecar + "]", after: workload("minReadySeconds: 1", "", ""),
	install: denying(validation.NewPath("spec", "template", "spec", "containers").Index(1), `"image":"side"`),
	named:   `containers[name="side"] by "admin"`,
}, {
	name: "source ranges", kind: "v1 Service", before: "spec: {type: LoadBalancer, ports: [{port: 80}]}",
	edit: "spec: {loadBalancerSourceRanges: [10.0.0.0/8]}", after: "spec: {type: NodePort, ports: [{port: 80}]}",
	named: `spec.loadBalancerSourceRanges by "admin"`,
}, {
	name: "a limit", kind: "apps/v1 Deployment", before: workload("", "", "resources: {requests: {cpu: 1}}"),
	edit:  "[{op: add, path: " + inContainer + "/resources/limits, value: {cpu: 2}}]",
	after: workload("", "", "resources: {requests: {cpu: 3}}"),
	named: `resources.limits.cpu by "admin"`,
}, {
	name: "a limit below our first request", kind: "apps/v1 Deployment", before: workload("", "", ""),
	edit:  "[{op: add, path: " + inContainer + "/resources/limits, value: {cpu: 2}}]",
	after: workload("", "", "resources: {requests: {cpu: 3}}"),
	named: `resources.limits.cpu by "admin"`,
}, {
	name: "a limit beside a contradiction", kind: "apps/v1 Deployment", before: workload("", "", "resources: {requests: {cpu: 1}}"),
	edit:  "[{op: add, path: " + inContainer + "/resources/limits, value: {cpu: 2}}]",
	after: workload("strategy: {type: Recreate}", "", "resources: {requests: {cpu: 3}}"),
	named: `resources.limits.cpu by "admin"`,
}, {
	name: "a sidecar's mount", kind: "apps/v1 Deployment", before: workload("", "volumes: [{name: a, emptyDir: {}}]", ""),
	edit:  "[" + addSidecar + ", {op: add, path: " + inPod + "/containers/1/volumeMounts, value: [{name: a, mountPath: /a}]}]",
	after: workload("", "", ""),
	named: `containers[name="side"].volumeMounts[mountPath="/a"] by "admin"`,
}, {
	name: "Recreate", kind: "apps/v1 Deployment", before: workload("", "", ""),
	edit:  "spec: {strategy: {type: Recreate, rollingUpdate: null}}",
	after: workload("strategy: {rollingUpdate: {maxSurge: 2}}", "", "args: [new]"),
	named: `spec.strategy.type by "admin"`,
}, {
	name: "OnDelete", kind: "apps/v1 StatefulSet", before: workload("", "", ""),
	edit:  "spec: {updateStrategy: {type: OnDelete, rollingUpdate: null}}",
	after: workload("updateStrategy: {rollingUpdate: {partition: 1}}", "", "args: [new]"),
	named: `spec.updateStrategy.type by "admin"`,
}, {
	// Without its nulls the configuration would pass, but the allowed one would be lost.
	name: "a protected value in place of a forbidden null",
	properties: `spec: {type: object, x-kubernetes-validations: [{rule: "self.protect || !oldSelf.protect", message: protected}],
		properties: {ttl: {type: integer, nullable: true, default: 60}, protect: {type: boolean, default: false}}}`,
	before: "spec: {ttl: 1}", edit: "spec: {protect: true}", after: "spec: {ttl: null, protect: null}",
	named: `spec.protect by "admin"`,
}, {
	name: "hostPID", kind: "apps/v1 Deployment", before: workload("", "", ""),
	edit: "[{op: add, path: " + inPod + "/hostPID, value: true}]", after: workload("", "shareProcessNamespace: true", ""),
	named: "HostPID",
}}

func TestApply_removesNothingToOvercomeARefusal(t *testing.T) {
	config := realConfig(t)
	for _, c := range guardCases {
		t.Run(c.name, func(t *testing.T) {
			var h *household
			if c.kind == "" {
				h = newCustomHousehold(t, config, c.properties)
			} else {
				h = newHousehold(t, config, c.kind)
			}
			o := h.onHark()
			o.write(c.before)
			h.edit(c.edit)
			if c.install != nil {
				c.install(h)
			}

			version := h.child().GetResourceVersion()
			rig.WantError(t, o.try(c.after), c.named)
			rig.WantEqual(t, h.child().GetResourceVersion(), version)
		})
	}
}

func TestApply_blamesNobodyElseForAnInvalidConfiguration(t *testing.T) {
	h := newHousehold(t, realConfig(t), "apps/v1 Deployment")
	o := h.onHark()
	o.write(workload("", "", ""))
	h.edit("[" + addSidecar + ", {op: add, path: /spec/paused, value: true}]")

	err := o.try(workload("minReadySeconds: -1", "", ""))
	if !apierrors.IsInvalid(err) || strings.Contains(err.Error(), "admin") {
		t.Errorf("Apply has returned %v; want only the server's error", err)
	}
}
