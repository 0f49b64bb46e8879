package conformance

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	registrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/rig"
)

// These tests need a CRD, a webhook, or details of a real server's deletion.

// newCustomHousehold returns a household whose child has a CRD of its own.
func newCustomHousehold(t *testing.T, config *rest.Config, properties string) *household {
	h := newHousehold(t, config, strings.ToLower(rand.Text())+".example.com/v1 Thing")
	h.define(properties)
	return h
}

// A crdVersion is a version of a CRD beside v1, with the same schema.
type crdVersion struct {
	name     string
	isServed bool
}

// define creates or changes the CRD, and waits until the server uses its new schema.
func (h *household) define(properties string, others ...crdVersion) {
	marker := "m" + strings.ToLower(rand.Text())
	var versions []string
	for _, v := range append([]crdVersion{{name: "v1", isServed: true}}, others...) {
		versions = append(versions, fmt.Sprintf("{name: %s, served: %t, storage: %t, subresources: {status: {}}, "+
			"schema: {openAPIV3Schema: {type: object, properties: {%s: {type: string}, %s}}}}",
			v.name, v.isServed, v.name == "v1", marker, strings.Join(strings.Fields(properties), " ")))
	}

	var definition unstructured.Unstructured
	rig.Must(h.t, yaml.Unmarshal(fmt.Appendf(nil, `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: things.%[1]s}
spec:
  group: %[1]s
  names: {kind: Thing, plural: things}
  scope: Namespaced
  versions: [%s]
`, h.kind.GroupVersionKind().Group, strings.Join(versions, ", ")), &definition))
	rig.Must(h.t, h.admin.Apply(h.t.Context(), client.ApplyConfigurationFromUnstructured(&definition)))

	rig.Must(h.t, eventually(h.t, func() bool {
		probe := h.manifest(marker + ": a")
		probe.SetName("probe")
		return h.admin.Create(h.t.Context(), probe, client.DryRunAll) == nil && probe.Object[marker] != nil
	}))
}

// onBothCustom is like onBoth, for a kind with a CRD.
func onBothCustom(t *testing.T, config *rest.Config, name, properties string, test func(*childOperator)) {
	t.Run(name+"/CreateOrUpdate", func(t *testing.T) { test(newCustomHousehold(t, config, properties).onPeer()) })
	t.Run(name+"/Apply", func(t *testing.T) { test(newCustomHousehold(t, config, properties).onHark()) })
}

func TestChild_losesAnItemOfAListThatHasCeasedToBeAtomic(t *testing.T) {
	config := realConfig(t)
	const (
		items = `type: array, items: {type: object, required: [name],
			properties: {name: {type: string}, role: {type: string}}}`
		texts = "type: array, items: {type: string}"
		asMap = ", x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [name]"
		asSet = ", x-kubernetes-list-type: set"
	)
	specWith := func(list string) string { return "spec: {type: object, properties: {users: {" + list + "}}}" }

	for _, c := range []struct{ name, atomic, granular, before, after string }{
		{"a map", items, items + asMap, `[{"name":"a","role":"admin"},{"name":"b"}]`, `[{"name":"a"},{"name":"c"}]`},
		{"a set", texts, texts + asSet, `["a","b"]`, `["a"]`},
		{"the last item", texts, texts + asSet, `["a"]`, `[]`},
	} {
		onBothCustom(t, config, c.name, specWith(c.atomic), func(o *childOperator) {
			o.write("spec: {users: " + c.before + "}")
			o.define(specWith(c.granular))
			o.write("spec: {users: " + c.after + "}")
			o.want("{.spec.users[*]}", itemsOf(o.t, c.after))
			o.wantSettled("spec: {users: " + c.after + "}")
		})
	}
}

// itemsOf returns the items of a list in JSON, as a JSONPath template prints them.
func itemsOf(t *testing.T, list string) string {
	var items []json.RawMessage
	rig.Must(t, json.Unmarshal([]byte(list), &items))
	var texts []string
	for _, item := range items {
		texts = append(texts, strings.Trim(string(item), `"`))
	}
	return strings.Join(texts, " ")
}

func TestApply_removesTheOtherItemsOfAListThatHasBecomeAtomic(t *testing.T) {
	const spec = "spec: {type: object, properties: {users: {type: array, items: {type: string}, x-kubernetes-list-type: %s}}}"
	h := newCustomHousehold(t, realConfig(t), fmt.Sprintf(spec, "set"))
	o := h.onHark()
	o.write("spec: {users: [a]}")
	h.edit("spec: {users: [a, b]}")

	h.define(fmt.Sprintf(spec, "atomic"))
	o.write("spec: {users: [a]}")
	h.want("{.spec.users[*]}", "a")
	o.wantSettled("spec: {users: [a]}")
}

func TestChild_hasTheNullsThatItsCRDAllows(t *testing.T) {
	config := realConfig(t)
	const properties = `spec: {type: object, properties: {
		values: {type: object, x-kubernetes-preserve-unknown-fields: true},
		ttl: {type: integer, nullable: true, default: 60},
		note: {type: string},
		items: {type: array, items: {type: object, properties: {note: {type: string}}}}}}`

	for _, c := range []struct{ name, text, want string }{
		{"Helm values", "spec: {ttl: 1, values: {limits: null}}", `{"ttl":1,"values":{"limits":null}}`},
		{"in place of a default", "spec: {ttl: null}", `{"ttl":null}`},
		{"beside forbidden ones", "spec: {ttl: null, note: null, undeclared: null, items: [{note: null}]}\nstatus: null", `{"items":[{}],"ttl":null}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := newCustomHousehold(t, config, properties).onHark()
			o.write(c.text)
			o.want("{.spec}", c.want)
			o.wantSettled(c.text)

			o.write("spec: {ttl: 2, note: a}")
			o.want("{.spec}", `{"note":"a","ttl":2}`)
			o.write(c.text)
			o.want("{.spec}", c.want)
		})
	}
}

func TestApply_leavesAnotherWritersValueWhereTheCRDForbidsItsNull(t *testing.T) {
	h := newCustomHousehold(t, realConfig(t), `spec: {type: object, properties: {
		size: {type: integer}, protect: {type: boolean, default: false}}}`)
	o := h.onHark()
	o.write("spec: {size: 1, protect: null}")
	h.edit("spec: {protect: true}")
	o.write("spec: {size: 2, protect: null}")
	h.want("{.spec}", `{"protect":true,"size":2}`)
	o.wantSettled("spec: {size: 2, protect: null}")
}

func TestApply_emptiesOneTopLevelMapAndDropsAnother(t *testing.T) {
	const texts = "{type: object, additionalProperties: {type: string}}"
	h := newCustomHousehold(t, realConfig(t), "data: "+texts+", options: "+texts)
	o := h.onHark()
	o.write("data: {a: x}\noptions: {a: x}")
	o.write("data: {}")
	h.want("{.data}{.options}", "{}")
	o.wantSettled("data: {}")
}

// thingWithoutData lacks a top-level field of its kind.
type thingWithoutData struct {
	metav1.ObjectMeta `json:"metadata"`
	Status            struct {
		Ready bool `json:"ready"`
	} `json:"status"`
}

func TestUpdateStatus_leavesTheOwnersOfAFieldThatTheGoTypeLacks(t *testing.T) {
	h := newCustomHousehold(t, realConfig(t), `data: {type: object, additionalProperties: {type: string}},
		status: {type: object, properties: {ready: {type: boolean}}}`)
	o := h.onHark()
	o.write("data: {a: x, b: x}")

	rig.Must(t, onHarkAs[thingWithoutData](h).inReconcile(func(ctx context.Context, c *hark.Cache) error {
		thing, err := hark.Get[thingWithoutData](ctx, c, hark.Key{Namespace: h.owner.Namespace, Name: "child"})
		if err != nil {
			return err
		}
		thing.Status.Ready = true
		return hark.UpdateStatus(ctx, c, thing)
	}))

	o.write("data: {a: x}")
	h.want("{.data} {.status}", `{"a":"x"} {"ready":true}`)
}

// installWebhook lets a function review all writes in the namespace, and waits until the
// server uses it.
func (h *household) installWebhook(review func(*admissionv1.AdmissionRequest) admissionv1.AdmissionResponse) {
	var isUsed atomic.Bool
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body admissionv1.AdmissionReview
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		isUsed.Store(true)
		body.Response = &admissionv1.AdmissionResponse{Allowed: true}
		if body.Request.Kind.Kind == h.kind.Kind {
			*body.Response = review(body.Request)
		}
		body.Response.UID = body.Request.UID
		_ = json.NewEncoder(w).Encode(body) // the server reports a broken response
	}))
	h.t.Cleanup(server.Close)

	webhook := &registrationv1.MutatingWebhookConfiguration{Name: h.owner.Namespace}
	webhook.Webhooks = []registrationv1.MutatingWebhook{{
		Name: "review.example.com", AdmissionReviewVersions: []string{"v1"},
		SideEffects: new(registrationv1.SideEffectClassNone),
		ClientConfig: registrationv1.WebhookClientConfig{
			URL:      &server.URL,
			CABundle: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		},
		NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: h.owner.Namespace}},
		Rules: []registrationv1.RuleWithOperations{{
			Operations: []registrationv1.OperationType{registrationv1.Create, registrationv1.Update},
			APIGroups:  []string{"*"}, APIVersions: []string{"*"}, Resources: []string{"*"},
			Scope: new(registrationv1.NamespacedScope),
		}},
	}}
	rig.Must(h.t, h.admin.Create(h.t.Context(), webhook))
	h.t.Cleanup(func() { rig.Must(h.t, h.admin.Delete(context.Background(), webhook)) })

	rig.Must(h.t, eventually(h.t, func() bool {
		probe := &corev1.ConfigMap{Namespace: h.owner.Namespace, Name: "probe"}
		return h.admin.Create(h.t.Context(), probe, client.DryRunAll) == nil && isUsed.Load()
	}))
}

// stamp writes a new annotation into the pod template of a Deployment, and changes its image.
func stamp(*admissionv1.AdmissionRequest) admissionv1.AdmissionResponse {
	return admissionv1.AdmissionResponse{
		Allowed: true, PatchType: new(admissionv1.PatchTypeJSONPatch),
		Patch: fmt.Appendf(nil, `[{"op":"add","path":"/spec/template/metadata/annotations","value":{"stamp":%q}},
			{"op":"add","path":"%s/image","value":"mirror/web"}]`, rand.Text(), inContainer),
	}
}

func TestApply_settlesBehindAWebhookThatStampsTheChild(t *testing.T) {
	config := realConfig(t)
	for _, dropsManagedFields := range []bool{false, true} {
		h := newHousehold(t, config, "apps/v1 Deployment")
		h.installWebhook(stamp)
		h.cache.DropManagedFields = dropsManagedFields
		text := workload("replicas: 2", "", "")
		o := h.onHark()
		o.write(text)

		// This is how the controller of Deployments answers.
		child := h.child()
		child.SetAnnotations(map[string]string{"deployment.kubernetes.io/revision": "1"})
		child.Object["status"] = map[string]any{"observedGeneration": child.GetGeneration()}
		rig.Must(t, h.admin.Status().Update(t.Context(), child))
		o.wantSettled(text)

		h.edit("spec: {replicas: 3}")
		o.write(text)
		h.want("{.spec.replicas}", "2")
	}
}
