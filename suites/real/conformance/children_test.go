package conformance

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
)

// These tests run ordinary programs with Apply and with CreateOrUpdate, and demand the
// same outcome of both.

// passwordProgram carries the password over, or else generates one. It also sets a note.
func passwordProgram(generated, note string) childProgram {
	return func(read func() *unstructured.Unstructured) string {
		password := base64.StdEncoding.EncodeToString([]byte(generated))
		if old := read(); old != nil {
			stored, _, _ := unstructured.NestedString(old.Object, "data", "password")
			password = cmp.Or(stored, password)
		}
		return fmt.Sprintf("data: {password: %s, note: %s}", password, base64.StdEncoding.EncodeToString([]byte(note)))
	}
}

func (h *household) wantPassword(password string) {
	h.t.Helper()
	h.want("{.data.password}", base64.StdEncoding.EncodeToString([]byte(password)))
}

func wantLostRace(t *testing.T, err error) {
	t.Helper()
	if !apierrors.IsConflict(err) && !apierrors.IsAlreadyExists(err) {
		t.Errorf("the write has returned %v; want a conflict", err)
	}
}

func TestChild_keepsItsPassword(t *testing.T) {
	config := realConfig(t)
	onBoth(t, config, "rotated behind a late watch", "v1 Secret", func(h *household, start func() *childOperator) {
		o := start()
		rig.Must(h.t, o.reconcile(passwordProgram("first", "a")))
		o.freezeWatches()
		h.edit("stringData: {password: rotated}")
		wantLostRace(h.t, o.reconcile(passwordProgram("second", "b")))
		h.wantPassword("rotated")
	})

	onBoth(t, config, "outside of the selector", "v1 Secret", func(h *household, start func() *childOperator) {
		o := start()
		rig.Must(h.t, o.reconcile(passwordProgram("first", "a")))
		h.edit("metadata: {labels: null}")
		o.catchUp()
		wantLostRace(h.t, o.reconcile(passwordProgram("second", "b")))
		h.wantPassword("first")
	})

	onBoth(t, config, "two processes", "v1 Secret", func(h *household, start func() *childOperator) {
		one, other := start(), start()
		other.freezeWatches()
		rig.Must(h.t, one.reconcile(passwordProgram("first", "a")))
		wantLostRace(h.t, other.reconcile(passwordProgram("second", "a")))
		h.wantPassword("first")
	})

	t.Run("after a Get that has failed", func(t *testing.T) {
		h := newHousehold(t, config, "v1 Secret")
		h.onPeer().write("stringData: {password: first}")

		var failsNext atomic.Bool
		h.refine = hark.Watch.OnDemand
		h.intercept = func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if strings.Contains(r.URL.Query().Get("fieldSelector"), "child") && failsNext.Swap(false) {
				return flaky.Refuse(r, http.StatusForbidden, metav1.StatusReasonForbidden), nil
			}
			return next.RoundTrip(r)
		}
		wantLostRace(t, h.onHark().inReconcile(func(ctx context.Context, c *hark.Cache) error {
			failsNext.Store(true)
			if _, err := hark.Get[corev1.Secret](ctx, c, hark.Key{Namespace: h.owner.Namespace, Name: "child"}); err == nil {
				t.Error("Get has not failed")
			}
			return rig.ErrorOf(hark.Apply[corev1.Secret](ctx, c, hark.Fields(h.manifest("stringData: {password: second}").Object)))
		}))
		h.wantPassword("first")
	})
}

// workload returns a Deployment or the like with further lines in the spec, in the pod's
// spec and in its container.
func workload(spec, pod, container string) string {
	indent := func(text string, depth int) string {
		margin := "\n" + strings.Repeat(" ", depth)
		return margin + strings.ReplaceAll(text, "\n", margin)
	}
	return "spec:" + indent(spec, 2) + `
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:` + indent(pod, 6) + `
      containers:
      - name: web
        image: web` + indent(container, 8)
}

func TestChild_keepsTheReplicasThatAreLeftToAnAutoscaler(t *testing.T) {
	config := realConfig(t)
	for _, kind := range []string{"Deployment", "StatefulSet", "ReplicaSet"} {
		onBoth(t, config, kind, "apps/v1 "+kind, func(h *household, start func() *childOperator) {
			o := start()
			o.write(workload("replicas: 10", "", ""))
			o.write(workload("", "", ""))
			h.want("{.spec.replicas}", "10")
		})
	}

	t.Run("without managedFields in the cache", func(t *testing.T) {
		h := newHousehold(t, config, "apps/v1 Deployment")
		h.cache.DropManagedFields = true
		o := h.onHark()
		o.write(workload("replicas: 10", "", ""))
		o.write(workload("", "", ""))
		h.want("{.spec.replicas}", "10")
		o.wantSettled(workload("", "", ""))
	})

	t.Run("except for 0", func(t *testing.T) {
		h := newHousehold(t, config, "apps/v1 Deployment")
		o := h.onHark()
		o.write(workload("replicas: 0", "", ""))
		o.write(workload("", "", ""))
		h.want("{.spec.replicas}", "1")
	})
}

func TestChild_losesADroppedFieldThatAnEarlierVersionHasCreated(t *testing.T) {
	config := realConfig(t)
	const role = "roleRef: {kind: Role, name: a}\n"
	for _, c := range []struct{ name, kind, before, after, field string }{
		{"a subject", "rbac.authorization.k8s.io/v1 RoleBinding",
			role + "subjects: [{kind: ServiceAccount, name: eve}]", role + "subjects: null", "{.subjects}"},
		{"an allow-all rule", "networking.k8s.io/v1 NetworkPolicy",
			"spec: {podSelector: {}, ingress: [{}]}", "spec: {podSelector: {}, ingress: null}", "{.spec.ingress}"},
		{"a key", "v1 ConfigMap", "data: {a: x, b: x}", "data: {a: x}", "{.data.b}"},
		{"a probe with its defaults", "apps/v1 Deployment",
			workload("", "", "livenessProbe: {httpGet: {port: 80}}"), workload("", "", ""), "{..livenessProbe}"},
		{"a service account", "apps/v1 Deployment", workload("", "serviceAccountName: admin", ""), workload("", "", ""),
			"{.spec.template.spec.serviceAccountName}{.spec.template.spec.serviceAccount}"},
	} {
		onBoth(t, config, c.name, c.kind, func(h *household, start func() *childOperator) {
			h.onPeer().write(c.before)
			generation := h.child().GetGeneration()

			o := start()
			o.write(c.before)
			rig.WantEqual(h.t, h.child().GetGeneration(), generation)
			o.write(c.after)
			h.want(c.field, "")
		})
	}

	t.Run("but no field of somebody else", func(t *testing.T) {
		h := newHousehold(t, config, "v1 ConfigMap")
		h.onPeer().write("data: {generated: x, shared: x, own: x}")
		h.edit("data: {edited: x}")
		h.applyAsOther("data: {shared: x}")

		o := h.onHark()
		o.write("data: {shared: x, own: x}")
		rig.WantEqual(t, o.writes.Load(), 2)
		o.write("")
		h.want("{.data}", `{"edited":"x","generated":"x","shared":"x"}`)
	})
}

const (
	inPod       = "/spec/template/spec"
	inContainer = inPod + "/containers/0"
	addSidecar  = "{op: add, path: " + inPod + "/containers/-, value: {name: side, image: side}}"
)

// A contradiction is an edit, or a change of the configuration, after which the server
// refuses a plain apply.
type contradiction struct {
	name, kind          string
	before, edit, after string // after is empty if the configuration stays
	template, want      string
	removed             string // as in the log

	// foreign shows fields that contradict nothing. CreateOrUpdate would overwrite them.
	foreign, wantForeign string
}

var contradictions = []contradiction{{
	name: "a port", kind: "v1 Service", before: "spec: {ports: [{name: http, port: 80}]}",
	edit:     "spec: {ports: [{name: http, port: 81}, {name: debug, port: 90}]}",
	template: `{.spec.ports[?(@.name=="http")].port}`, want: "80",
	removed: `spec.ports[port=81,protocol=\"TCP\"]`,
	foreign: `{.spec.ports[?(@.name=="debug")].port}`, wantForeign: "90",
}, {
	name: "a protocol", kind: "v1 Service", before: "spec: {ports: [{port: 53}]}",
	edit:     "spec: {ports: [{port: 53, protocol: UDP}]}",
	template: "{.spec.ports[*].protocol}", want: "TCP",
	removed: `spec.ports[port=53,protocol=\"UDP\"]`,
}, {
	name: "a budget", kind: "policy/v1 PodDisruptionBudget", before: "spec: {minAvailable: 1, maxUnavailable: null}",
	edit:     "spec: {minAvailable: null, maxUnavailable: 1, unhealthyPodEvictionPolicy: AlwaysAllow}",
	template: "{.spec.minAvailable}{.spec.maxUnavailable}", want: "1",
	removed: "spec.maxUnavailable",
	foreign: "{.spec.unhealthyPodEvictionPolicy}", wantForeign: "AlwaysAllow",
}, {
	name: "valueFrom", kind: "apps/v1 Deployment", before: workload("", "", "env: [{name: A, value: a}]"),
	edit: "[" + addSidecar + ", {op: add, path: " + inContainer + "/env, value: [" +
		"{name: A, valueFrom: {secretKeyRef: {name: s, key: k}}}, {name: B, valueFrom: {secretKeyRef: {name: s, key: k}}}]}]",
	template: "{.spec.template.spec.containers[0].env[0]}", want: `{"name":"A","value":"a"}`,
	removed: `spec.template.spec.containers[name=\"web\"].env[name=\"A\"].valueFrom`,
	foreign: "{..env[1].valueFrom.secretKeyRef.name} {..containers[1].name}", wantForeign: "s side",
}, {
	name: "a spec with another name", kind: "v1 PodTemplate",
	before: "template: {spec: {containers: [{name: web, image: web, livenessProbe: {tcpSocket: {port: 80}}}]}}",
	edit: "[{op: add, path: /template/spec/containers/0/livenessProbe, " +
		"value: {exec: {command: [a]}, timeoutSeconds: 7}}]",
	template: "{..livenessProbe.tcpSocket.port}{..livenessProbe.exec}", want: "80",
	removed: `template.spec.containers[name=\"web\"].livenessProbe.exec`,
	foreign: "{..livenessProbe.timeoutSeconds}", wantForeign: "7",
}, {
	name: "a handler", kind: "apps/v1 StatefulSet", before: workload("", "", "livenessProbe: {tcpSocket: {port: 80}}"),
	edit:     "[{op: add, path: " + inContainer + "/livenessProbe, value: {exec: {command: [a]}, timeoutSeconds: 7}}]",
	template: "{..livenessProbe.tcpSocket.port}{..livenessProbe.exec}", want: "80",
	removed: `spec.template.spec.containers[name=\"web\"].livenessProbe.exec`,
	foreign: "{..livenessProbe.timeoutSeconds}", wantForeign: "7",
}, {
	name: "Recreate", kind: "apps/v1 Deployment", before: workload("", "", ""),
	edit: "spec: {replicas: 5}", after: workload("strategy: {type: Recreate}", "", ""),
	template: "{.spec.replicas} {.spec.strategy}", want: `5 {"type":"Recreate"}`,
	removed: "spec.strategy.rollingUpdate",
}, {
	name: "a dropped probe", kind: "apps/v1 Deployment", before: workload("", "", "livenessProbe: {tcpSocket: {port: 80}}"),
	edit: "[{op: add, path: " + inContainer + "/livenessProbe/timeoutSeconds, value: 7}]", after: workload("", "", ""),
	template: "{..livenessProbe}", want: "",
	removed: `spec.template.spec.containers[name=\"web\"].livenessProbe`,
}, {
	name: "two at once", kind: "apps/v1 Deployment",
	before: workload("", "volumes: [{name: a, emptyDir: {}}]", "env: [{name: A, value: a}]"),
	edit: "[{op: add, path: " + inPod + "/volumes, value: [{name: a, secret: {secretName: s}}]}, " +
		"{op: add, path: " + inContainer + "/env, value: [{name: A, valueFrom: {secretKeyRef: {name: s, key: k}}}]}]",
	template: "{.spec.template.spec.volumes} {..env[0].value}", want: `[{"emptyDir":{},"name":"a"}] a`,
	removed: `spec.template.spec.containers[name=\"web\"].env[name=\"A\"].valueFrom spec.template.spec.volumes[name=\"a\"].secret`,
}, {
	name: "beside a repeated variable", kind: "apps/v1 Deployment", before: workload("", "", ""),
	edit:     "[{op: add, path: " + inContainer + "/env, value: [{name: A, value: a}, {name: A, value: b}]}]",
	after:    workload("strategy: {type: Recreate}", "", ""),
	template: "{.spec.strategy}", want: `{"type":"Recreate"}`,
	removed: "spec.strategy.rollingUpdate",
	foreign: "{..env[*].value}", wantForeign: "a b",
}, {
	name: "without managedFields", kind: "apps/v1 Deployment", before: workload("", "", ""),
	edit:     "[" + addSidecar + ", {op: add, path: /metadata/managedFields, value: [{}]}]",
	after:    workload("strategy: {type: Recreate}", "", ""),
	template: "{.spec.strategy}", want: `{"type":"Recreate"}`,
	removed: "spec.strategy.rollingUpdate",
	foreign: "{..containers[1].name}", wantForeign: "side",
}, {
	name: "in a list without managedFields", kind: "apps/v1 Deployment", before: workload("", "", "env: [{name: A, value: a}]"),
	edit: "[" + addSidecar + ", {op: add, path: /metadata/managedFields, value: [{}]}, " +
		"{op: add, path: " + inContainer + "/env, value: [{name: A, valueFrom: {secretKeyRef: {name: s, key: k}}}]}]",
	template: "{..env}", want: `[{"name":"A","value":"a"}]`,
	removed: `spec.template.spec.containers[name=\"web\"].env[name=\"A\"].valueFrom`,
	foreign: "{..containers[1].name}", wantForeign: "side",
}}

func TestChild_isRepairedIfItContradictsItsConfiguration(t *testing.T) {
	config := realConfig(t)
	for _, c := range contradictions {
		if c.after == "" {
			c.after = c.before
		}
		onBoth(t, config, c.name, c.kind, func(h *household, start func() *childOperator) {
			o := start()
			o.write(c.before)
			h.edit(c.edit)
			o.write(c.after)
			h.want(c.template, c.want)
			if o.inReconcile == nil {
				return
			}

			// The first write, the refused apply, the patch, the apply and the takeover.
			if writes := o.writes.Load(); writes > 5 {
				h.t.Errorf("the operator has sent %d writes", writes)
			}
			h.want(c.foreign, c.wantForeign)
			o.wantSettled(c.after)
			if log := o.log.String(); !strings.Contains(log, "["+c.removed+"]") {
				h.t.Errorf("the log does not name just %s:\n%s", c.removed, log)
			}
		})
	}
}

func TestApply_repairsAnInheritedChildInItsFirstWrite(t *testing.T) {
	h := newHousehold(t, realConfig(t), "apps/v1 Deployment")
	h.onPeer().write(workload("replicas: 4", "", "livenessProbe: {tcpSocket: {port: 80}}\nenv: [{name: OLD}]"))

	h.cache.DropManagedFields = true
	text := workload("strategy: {type: Recreate}", "", "livenessProbe: {httpGet: {port: 80}}")
	o := h.onHark()
	o.write(text)
	h.want("{.spec.replicas} {.spec.strategy} {..env}{..tcpSocket}", `4 {"type":"Recreate"} [{"name":"OLD"}]`)
	o.wantSettled(text)
}

func TestApply_writesNothingIfNoRepairIsAllowed(t *testing.T) {
	config := realConfig(t)
	const port = "spec: {ports: [{name: http, port: 80}]}"
	editPort := func(h *household) { h.edit("spec: {ports: [{name: http, port: 81}]}") }
	for _, c := range []struct {
		name   string
		change func(*household)
		after  string
	}{
		{"an invalid port", editPort, "spec: {ports: [{name: http, port: 80000}]}"},
		{"an invalid label", editPort, port + "\nmetadata: {labels: {a: '-'}}"},
		{"an immutable field", editPort, "spec: {clusterIP: None, ports: [{name: http, port: 80}]}"},
		{"another applier's port", func(h *household) { h.applyAsOther("spec: {ports: [{name: a, port: 81}]}") },
			"spec: {ports: [{name: a, port: 80}]}"},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHousehold(t, config, "v1 Service")
			o := h.onHark()
			o.write(port)
			c.change(h)

			version := h.child().GetResourceVersion()
			if err := o.try(c.after); !apierrors.IsInvalid(err) {
				t.Errorf("Apply has returned %v; want the server's 422", err)
			}
			rig.WantEqual(t, h.child().GetResourceVersion(), version)
		})
	}
}

func TestChild_settles(t *testing.T) {
	config := realConfig(t)
	for _, c := range []struct{ name, kind, text string }{
		{"nil bytes", "v1 Secret", "data: {a: null}"},
		{"an empty list", "networking.k8s.io/v1 NetworkPolicy", "spec: {podSelector: {}, policyTypes: [Ingress], ingress: []}"},
	} {
		onBoth(t, config, c.name, c.kind, func(h *household, start func() *childOperator) {
			o := start()
			o.write(c.text)
			o.wantSettled(c.text)
		})

		t.Run(c.name+"/Apply as Unstructured", func(t *testing.T) {
			o := onHarkAs[unstructured.Unstructured](newHousehold(t, config, c.kind))
			o.write(c.text)
			o.wantSettled(c.text)
		})
	}
}

func TestChild_isTakenBackAfterARestore(t *testing.T) {
	config := realConfig(t)
	onBoth(t, config, "with Adopt", "v1 Secret", func(h *household, start func() *childOperator) {
		h.adopts = true
		rig.Must(h.t, h.admin.Create(h.t.Context(), h.manifest("stringData: {password: restored}")))

		o := start()
		o.catchUp()
		rig.Must(h.t, o.reconcile(passwordProgram("new", "a")))
		h.want("{.metadata.ownerReferences[*].uid}", string(h.owner.UID))
		h.wantPassword("restored")
	})

	t.Run("with a new version label", func(t *testing.T) {
		h := newHousehold(t, config, "v1 Secret")
		rig.Must(t, h.admin.Create(t.Context(), h.manifest("metadata: {labels: {version: a}}")))
		const text = "metadata: {labels: {version: b}}"

		h.adopts = true
		rig.WantError(t, h.onHark().try(text), "differ from the configuration: version")
		h.refine = func(w hark.Watch) hark.Watch { return w.Adopt(childLabel) }
		h.onHark().write(text)
		h.want("{.metadata.labels.version} {.metadata.ownerReferences[*].uid}", "b "+string(h.owner.UID))
	})

	t.Run("and loses a dropped probe with its defaults", func(t *testing.T) {
		h := newHousehold(t, config, "apps/v1 Deployment")
		h.adopts = true
		text := workload("", "", "livenessProbe: {httpGet: {port: 80}}")
		rig.Must(t, h.admin.Create(t.Context(), h.manifest(text)))

		o := h.onHark()
		o.write(text)
		o.write(workload("", "", ""))
		h.want("{..livenessProbe}", "")
	})

	t.Run("without Adopt", func(t *testing.T) {
		h := newHousehold(t, config, "v1 Secret")
		rig.Must(t, h.admin.Create(t.Context(), h.manifest("")))

		err := h.onHark().try("")
		advice, _, _ := strings.Cut(fmt.Sprint(err), "delete")
		if !errors.Is(err, hark.ErrNotOwned) || !strings.Contains(advice, "Adopt") {
			t.Errorf("Apply has returned %v; want ErrNotOwned, which names Adopt first", err)
		}
	})
}

func TestApply_takesNoAdminForTheCreator(t *testing.T) {
	config := realConfig(t)
	for name, prepare := range map[string]func(*childOperator){
		"who has set a label": func(o *childOperator) {
			o.write(workload("", "", ""))
			o.edit("metadata: {labels: {tier: a}}")
		},
		"who has handed the child over": func(o *childOperator) {
			rig.Must(o.t, o.admin.Create(o.t.Context(), o.manifest(workload("", "", "")), client.FieldOwner("helm")))
			o.edit(fmt.Sprintf("metadata: {ownerReferences: [{apiVersion: v1, kind: ServiceAccount, name: owner, "+
				"uid: %s, controller: true, blockOwnerDeletion: true}]}", o.owner.UID))
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHousehold(t, config, "apps/v1 Deployment")
			h.adopts = true
			o := h.onHark()
			prepare(o)
			h.edit("spec: {template: {metadata: {annotations: {ticket: a}}}}")

			text := "metadata: {labels: {tier: a}}\n" + workload("", "", "")
			o.write(strings.Replace(text, "metadata: {labels: {app: web}", "metadata: {annotations: {note: a}, labels: {app: web}", 1))
			o.write(text)
			h.want("{.spec.template.metadata.annotations}", `{"ticket":"a"}`)
		})
	}
}

func TestChild_storesEveryCharacter(t *testing.T) {
	onBoth(t, realConfig(t), "ConfigMap", "v1 ConfigMap", func(h *household, start func() *childOperator) {
		const value = "a\u0085b\u007f\u009f\u2028\ufeff\ufffe\uffff\U0001F600"
		text := fmt.Sprintf("data: {a: %+q}", value)
		o := start()
		o.write(text)
		h.want("{.data.a}", value)
		o.wantSettled(text)
	})
}
