package conformance

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// hookLabel is the label that tells the admission webhooks what to do with an object.
const hookLabel = "hook"

// webhooks serves the webhooks of the random sequences. A response depends only on its request,
// because a server may send a request twice.
type webhooks struct{ *httptest.Server }

func startWebhooks(t *testing.T) *webhooks {
	mux := http.NewServeMux()
	mux.Handle("/Conversion", serveReview(convertThings))
	mux.Handle("/Mutating", serveReview(mutate))
	mux.Handle("/Validating", serveReview(validate))
	server := httptest.NewTLSServer(mux)
	t.Cleanup(server.Close)
	return &webhooks{server}
}

// serveReview returns a handler that lets respond complete a review.
func serveReview[Review any](respond func(*Review)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var review Review
		if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		respond(&review)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(review) // the API server reports a broken response
	}
}

func (w *webhooks) clientConfig(kind string) object {
	return object{"url": w.URL + "/" + kind, "caBundle": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: w.Certificate().Raw})}
}

// configuration returns a configuration of the kind "Mutating" or "Validating" for a namespace.
// It asks for things in v2, so the server must convert the others.
func (w *webhooks) configuration(kind, namespace string) object {
	rule := func(version string, resources ...string) object {
		return object{"apiGroups": []string{"*"}, "apiVersions": []string{version}, "operations": []string{"*"}, "resources": resources}
	}
	return object{
		"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind + "WebhookConfiguration", "metadata": object{"name": namespace},
		"webhooks": []object{{
			"name": "hook.x.example", "sideEffects": "None", "admissionReviewVersions": []string{"v1"}, "timeoutSeconds": 30,
			"clientConfig":      w.clientConfig(kind),
			"namespaceSelector": object{"matchLabels": object{"kubernetes.io/metadata.name": namespace}},
			"rules": []object{
				rule("v2", "things", "things/status", "horizontalpodautoscalers"),
				rule("v1", "configmaps", "deployments", "deployments/status"),
			},
		}},
	}
}

func convertThings(review *apiextensionsv1.ConversionReview) {
	request, d := review.Request, thingDefinition{converted: true}
	review.Request, review.Response = nil, &apiextensionsv1.ConversionResponse{UID: request.UID, Result: metav1.Status{Status: metav1.StatusSuccess}}
	for _, raw := range request.Objects {
		thing := decodeRaw(raw)
		if spec, ok := thing.Object["spec"].(object); ok {
			from, to := d.countField(path.Base(thing.GetAPIVersion())), d.countField(path.Base(request.DesiredAPIVersion))
			if count, found := spec[from]; found {
				delete(spec, from)
				spec[to] = count
			}
			delete(spec, "extra")
		}
		if thing.Object["metadata"] == nil { // an apply converts parts of objects
			thing.Object["metadata"] = object{}
		}
		thing.SetAPIVersion(request.DesiredAPIVersion)
		review.Response.ConvertedObjects = append(review.Response.ConvertedObjects, runtime.RawExtension{Object: thing})
	}
}

// mutate changes an object as its label asks, and notes in an annotation what it has seen.
func mutate(review *admissionv1.AdmissionReview) {
	request, obj := review.Request, decodeRaw(review.Request.Object)
	review.Request, review.Response = nil, &admissionv1.AdmissionResponse{UID: request.UID, Allowed: true}
	action := obj.GetLabels()[hookLabel]
	if action == "" || action == "none" {
		return
	}
	annotations := object{"seen": "the mutating webhook saw " + describe(request)}
	for name, value := range obj.GetAnnotations() {
		if name != "seen" {
			annotations[name] = value
		}
	}
	patch := []object{{"op": "add", "path": "/metadata/annotations", "value": annotations}}
	scalable := obj.GetKind() == "Thing" || obj.GetKind() == "Deployment"
	switch {
	case action == "spec" && scalable && obj.Object["spec"] != nil:
		patch = append(patch, object{"op": "add", "path": "/spec/replicas", "value": 4})
	case action == "status" && scalable:
		patch = append(patch, object{"op": "add", "path": "/status", "value": object{"replicas": 4}})
	case action == "owners":
		patch = append(patch, object{"op": "add", "path": "/metadata/ownerReferences", "value": []any{decode(secondOwner)}})
	}
	review.Response.Patch, review.Response.PatchType = []byte(encode(patch)), new(admissionv1.PatchTypeJSONPatch)
}

// validate rejects an object if its label asks for it. The message tells what both webhooks have seen.
func validate(review *admissionv1.AdmissionReview) {
	request, obj := review.Request, decodeRaw(review.Request.Object)
	review.Request, review.Response = nil, &admissionv1.AdmissionResponse{UID: request.UID, Allowed: obj.GetLabels()[hookLabel] != "deny"}
	if !review.Response.Allowed {
		review.Response.Result = &metav1.Status{Message: describe(request) + "; " + obj.GetAnnotations()["seen"]}
	}
}

// describe returns the parts of a request that depend on the order of a server's steps.
func describe(r *admissionv1.AdmissionRequest) string {
	obj := decodeRaw(r.Object)
	return fmt.Sprintf("%s %s/%s in %s: generation %d, uid %t, managed %t, status %s, old object %t",
		r.Operation, r.Kind.Version, r.SubResource, r.RequestKind.Version,
		obj.GetGeneration(), obj.GetUID() != "", len(obj.GetManagedFields()) > 0, encode(obj.Object["status"]), r.OldObject.Raw != nil)
}

// decodeRaw returns the object of a review. It is empty if the review has none.
func decodeRaw(raw runtime.RawExtension) *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	_ = u.UnmarshalJSON(raw.Raw)
	return u
}
