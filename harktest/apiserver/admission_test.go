package apiserver_test

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admission/v1"
	registrationv1 "k8s.io/api/admissionregistration/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/harktest/apiserver"
)

// hooks is a server with one webhook per path.
type hooks struct {
	*httptest.Server
	mu    sync.Mutex
	asked []string
}

func serveHooks(t *testing.T, answers map[string]func(*admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse) *hooks {
	t.Helper()
	h := &hooks{}
	h.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		review := &admissionv1.AdmissionReview{}
		if err := json.NewDecoder(r.Body).Decode(review); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		h.mu.Lock()
		h.asked = append(h.asked, strings.TrimPrefix(r.URL.Path, "/")+" "+string(review.Request.Operation)+" "+review.Request.Name)
		h.mu.Unlock()
		review.Response = answers[r.URL.Path](review.Request)
		review.Response.UID = review.Request.UID
		_ = json.NewEncoder(w).Encode(review)
	}))
	t.Cleanup(h.Close)
	return h
}

// client returns the configuration for the webhook at a path.
func (h *hooks) client(path string) registrationv1.WebhookClientConfig {
	url := h.URL + path
	return registrationv1.WebhookClientConfig{URL: &url, CABundle: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: h.Certificate().Raw})}
}

func (h *hooks) forget() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	asked := h.asked
	h.asked = nil
	return asked
}

func onConfigMaps(operations ...registrationv1.OperationType) []registrationv1.RuleWithOperations {
	return []registrationv1.RuleWithOperations{{Operations: operations, Rule: registrationv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"configmaps"}}}}
}

func allow(*admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse {
	return &admissionv1.AdmissionResponse{Allowed: true}
}

func label(name string) func(*admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse {
	return func(r *admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse {
		m := &corev1.ConfigMap{}
		if err := json.Unmarshal(r.Object.Raw, m); err != nil {
			return &admissionv1.AdmissionResponse{Result: &metav1.Status{Message: err.Error()}}
		}
		if m.Labels[name] != "" {
			return allow(r)
		}
		patch := `[{"op":"add","path":"/metadata/labels/` + name + `","value":"set"}]`
		if m.Labels == nil {
			patch = `[{"op":"add","path":"/metadata/labels","value":{"` + name + `":"set"}}]`
		}
		json := admissionv1.PatchTypeJSONPatch
		return &admissionv1.AdmissionResponse{Allowed: true, Patch: []byte(patch), PatchType: &json}
	}
}

// warnings collects the warnings of the server.
type warnings struct{ texts []string }

func (w *warnings) HandleWarningHeader(_ int, _ string, text string) { w.texts = append(w.texts, text) }

func startTyped(t *testing.T, w rest.WarningHandler) kubernetes.Interface {
	t.Helper()
	s := harktest.StartWith(t, harktest.Options{Extend: apiserver.Extend})
	config := s.Config()
	config.WarningHandler = w
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func configMap(name string, labels map[string]string) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}}
}

// eventually waits until done returns true. A registration takes effect after a while, as on a real
// server.
func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !done(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal(what + ": not after 20 s")
		}
	}
}

func TestMutatingWebhooks(t *testing.T) {
	h := serveHooks(t, map[string]func(*admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse{"/first": label("first"), "/second": label("second")})
	client := startTyped(t, nil)
	maps := client.CoreV1().ConfigMaps("default")
	none, again, equivalent := registrationv1.SideEffectClassNone, registrationv1.IfNeededReinvocationPolicy, registrationv1.Equivalent
	hook := func(path string) registrationv1.MutatingWebhook {
		return registrationv1.MutatingWebhook{
			Name: path + ".example.com", ClientConfig: h.client("/" + path), Rules: onConfigMaps(registrationv1.Create), SideEffects: &none,
			AdmissionReviewVersions: []string{"v1"}, ReinvocationPolicy: &again, MatchPolicy: &equivalent,
			ObjectSelector:  &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "skip", Operator: metav1.LabelSelectorOpDoesNotExist}}},
			MatchConditions: []registrationv1.MatchCondition{{Name: "not-odd", Expression: "object.metadata.name != 'odd'"}},
		}
	}
	_, err := client.AdmissionregistrationV1().MutatingWebhookConfigurations().Create(ctx, &registrationv1.MutatingWebhookConfiguration{
		ObjectMeta: metav1.ObjectMeta{Name: "labels"}, Webhooks: []registrationv1.MutatingWebhook{hook("first"), hook("second")},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "a webhook sets a label", func() bool {
		made, err := maps.Create(ctx, configMap("probe", nil), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return err == nil && made.Labels["first"] == "set"
	})
	h.forget()
	made, err := maps.Create(ctx, configMap("a", nil), metav1.CreateOptions{})
	if err != nil || made.Labels["first"] != "set" || made.Labels["second"] != "set" {
		t.Errorf("Create = %v, %v; want the labels of both webhooks", made.Labels, err)
	}
	if asked := h.forget(); !slices.Equal(asked, []string{"first CREATE a", "second CREATE a", "first CREATE a"}) {
		t.Errorf("asked %v; want the first one again after the second has changed the object", asked)
	}
	for _, m := range []*corev1.ConfigMap{configMap("b", map[string]string{"skip": "yes"}), configMap("odd", nil)} {
		if _, err := maps.Create(ctx, m, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if asked := h.forget(); len(asked) != 0 {
		t.Errorf("asked %v; want none: by selector and by condition", asked)
	}
}

func TestMutatingWebhooks_seeOtherVersionsOfAKindInTheirs(t *testing.T) {
	h := serveHooks(t, map[string]func(*admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse{"/max": func(r *admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse {
		patch := admissionv1.PatchTypeJSONPatch
		return &admissionv1.AdmissionResponse{Allowed: r.Kind.Version == "v2", PatchType: &patch, Patch: []byte(`[{"op": "replace", "path": "/spec/maxReplicas", "value": 7}]`)}
	}})
	client := startTyped(t, nil)
	none := registrationv1.SideEffectClassNone
	_, err := client.AdmissionregistrationV1().MutatingWebhookConfigurations().Create(ctx, &registrationv1.MutatingWebhookConfiguration{
		ObjectMeta: metav1.ObjectMeta{Name: "max"}, Webhooks: []registrationv1.MutatingWebhook{{
			Name: "max.example.com", ClientConfig: h.client("/max"), SideEffects: &none, AdmissionReviewVersions: []string{"v1"},
			Rules: []registrationv1.RuleWithOperations{{Operations: []registrationv1.OperationType{registrationv1.Create}, Rule: registrationv1.Rule{
				APIGroups: []string{"autoscaling"}, APIVersions: []string{"v2"}, Resources: []string{"horizontalpodautoscalers"},
			}}},
		}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	scaler := &autoscalingv1.HorizontalPodAutoscaler{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Spec: autoscalingv1.HorizontalPodAutoscalerSpec{
		MaxReplicas: 3, ScaleTargetRef: autoscalingv1.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "Deployment", Name: "a"},
	}}
	eventually(t, "the webhook for version 2 changes an object of version 1", func() bool {
		made, err := client.AutoscalingV1().HorizontalPodAutoscalers("default").Create(ctx, scaler, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return err == nil && made.Spec.MaxReplicas == 7 && made.Spec.ScaleTargetRef.Name == "a"
	})
}

func TestValidatingWebhooks(t *testing.T) {
	h := serveHooks(t, map[string]func(*admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse{
		"/no": func(r *admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse {
			return &admissionv1.AdmissionResponse{
				Allowed: !strings.HasPrefix(r.Name, "bad"), Warnings: []string{"seen " + r.Name},
				Result: &metav1.Status{Code: http.StatusTeapot, Message: "bad names are refused"},
			}
		},
		"/gone": allow,
	})
	seen := &warnings{}
	client := startTyped(t, seen)
	maps := client.CoreV1().ConfigMaps("default")
	none, ignore := registrationv1.SideEffectClassNone, registrationv1.Ignore
	gone := h.client("/gone")
	unreachable := "https://127.0.0.1:1/gone"
	gone.URL = &unreachable
	_, err := client.AdmissionregistrationV1().ValidatingWebhookConfigurations().Create(ctx, &registrationv1.ValidatingWebhookConfiguration{
		ObjectMeta: metav1.ObjectMeta{Name: "names"}, Webhooks: []registrationv1.ValidatingWebhook{
			{Name: "no.example.com", ClientConfig: h.client("/no"), Rules: onConfigMaps(registrationv1.Create, registrationv1.Delete), SideEffects: &none, AdmissionReviewVersions: []string{"v1"}},
			{Name: "gone.example.com", ClientConfig: gone, Rules: onConfigMaps(registrationv1.OperationAll), SideEffects: &none, AdmissionReviewVersions: []string{"v1"}, FailurePolicy: &ignore},
		},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "a webhook refuses", func() bool {
		_, err = maps.Create(ctx, configMap("bad", nil), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return err != nil
	})
	if want := `admission webhook "no.example.com" denied the request: bad names are refused`; err.Error() != want || err.(*apierrors.StatusError).ErrStatus.Code != http.StatusTeapot {
		t.Errorf("Create = %v; want %s", err, want)
	}
	seen.texts = nil
	if _, err := maps.Create(ctx, configMap("good", nil), metav1.CreateOptions{}); err != nil {
		t.Errorf("Create = %v; want no error: the other webhook may fail", err)
	}
	if !slices.Contains(seen.texts, "seen good") {
		t.Errorf("warnings %v; want that of the webhook", seen.texts)
	}
	if err := maps.Delete(ctx, "good", metav1.DeleteOptions{}); err != nil {
		t.Error(err)
	}
	if asked := h.forget(); !slices.Contains(asked, "no DELETE good") {
		t.Errorf("asked %v; want the deletion too", asked)
	}
}

func TestValidatingAdmissionPolicies(t *testing.T) {
	client := startTyped(t, nil)
	maps := client.CoreV1().ConfigMaps("default")
	api := client.AdmissionregistrationV1()
	_, err := api.ValidatingAdmissionPolicies().Create(ctx, &registrationv1.ValidatingAdmissionPolicy{
		ObjectMeta: metav1.ObjectMeta{Name: "names"}, Spec: registrationv1.ValidatingAdmissionPolicySpec{
			MatchConstraints: &registrationv1.MatchResources{ResourceRules: []registrationv1.NamedRuleWithOperations{{RuleWithOperations: onConfigMaps(registrationv1.Create)[0]}}},
			Validations:      []registrationv1.Validation{{Expression: "object.metadata.name != 'bad'", Message: "bad is no name"}},
		},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	_, err = api.ValidatingAdmissionPolicyBindings().Create(ctx, &registrationv1.ValidatingAdmissionPolicyBinding{
		ObjectMeta: metav1.ObjectMeta{Name: "names"},
		Spec:       registrationv1.ValidatingAdmissionPolicyBindingSpec{PolicyName: "names", ValidationActions: []registrationv1.ValidationAction{registrationv1.Deny}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the policy refuses", func() bool {
		_, err = maps.Create(ctx, configMap("bad", nil), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return err != nil
	})
	if !strings.Contains(err.Error(), "bad is no name") {
		t.Errorf("Create = %v; want the policy's message", err)
	}
	if _, err := maps.Create(ctx, configMap("good", nil), metav1.CreateOptions{}); err != nil {
		t.Error(err)
	}
}

func TestWebhooks_needWhatTheAPIRequires(t *testing.T) {
	c := startTyped(t, nil)
	configuration := &registrationv1.ValidatingWebhookConfiguration{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Webhooks: []registrationv1.ValidatingWebhook{{Name: "short"}}}
	_, err := c.AdmissionregistrationV1().ValidatingWebhookConfigurations().Create(t.Context(), configuration, metav1.CreateOptions{})
	for _, field := range []string{"name", "sideEffects", "clientConfig", "admissionReviewVersions"} {
		if !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), "webhooks[0]."+field) {
			t.Errorf("Create = %v; want an error for %s", err, field)
		}
	}
}
