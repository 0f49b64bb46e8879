package apiserver

import (
	"sync"

	admissionv1 "k8s.io/api/admission/v1"
	registrationv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest"
)

// Extend returns the extension of a server, for harktest.Options.
func Extend(s *harktest.Server) harktest.Extension {
	return &extension{server: s, equivalents: runtime.NewEquivalentResourceRegistryWithIdentity(sharedStorageName), definitions: map[schema.GroupKind]*crdHandler{}}
}

// sharedStorageName returns the name that resources with the same stored objects share, or "" for
// their own name.
func sharedStorageName(r schema.GroupResource) string {
	if r.Group == "events.k8s.io" {
		return r.Resource // of the core group
	}
	return ""
}

// extension implements harktest.Extension.
type extension struct {
	server      *harktest.Server
	equivalents runtime.EquivalentResourceRegistry // the versions of each resource
	builtin     sync.Once                          // adds those of the built-in ones

	mu          sync.Mutex // guards the fields below
	definitions map[schema.GroupKind]*crdHandler
	policies    *admissionPlugins // nil until the server has a policy
	webhooks    *admissionPlugins // nil until the server has a webhook
	closed      bool
}

// Mutate implements harktest.Extension.
func (e *extension) Mutate(r *admissionv1.AdmissionRequest) ([]string, error) {
	if r.Resource.Group == registrationGroup {
		return nil, nil
	}
	active, err := e.ensurePluginsStarted()
	if err != nil || len(active) == 0 {
		return nil, err
	}
	return runMutatingPlugins(r, active)
}

// Validate implements harktest.Extension.
func (e *extension) Validate(r *admissionv1.AdmissionRequest) ([]string, error) {
	if r.Resource.Resource == "customresourcedefinitions" && r.SubResource == "" {
		if err := validateDefinition(r); err != nil {
			return nil, err
		}
	}
	if r.Resource.Group == registrationGroup {
		return nil, validateWebhookConfiguration(r.Object.Object)
	}
	active, err := e.ensurePluginsStarted()
	if err != nil || len(active) == 0 {
		return nil, err
	}
	return runValidatingPlugins(r, active)
}

// ensurePluginsStarted returns the plugins that are needed. It starts them when the server has the first
// webhook or policy, and waits until they are ready.
func (e *extension) ensurePluginsStarted() (active []*admissionPlugins, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return nil, nil
	}
	if e.policies == nil && (hasObjects[*registrationv1.MutatingAdmissionPolicy](e.server) || hasObjects[*registrationv1.ValidatingAdmissionPolicy](e.server)) {
		if e.policies, err = newPolicies(e); err != nil {
			return nil, err
		}
	}
	if e.webhooks == nil && (hasObjects[*registrationv1.MutatingWebhookConfiguration](e.server) || hasObjects[*registrationv1.ValidatingWebhookConfiguration](e.server)) {
		if e.webhooks, err = newWebhooks(e); err != nil {
			return nil, err
		}
	}
	for _, p := range []*admissionPlugins{e.policies, e.webhooks} {
		if p != nil {
			p.waitSync()
			active = append(active, p)
		}
	}
	return active, nil
}

// hasObjects reports whether the server has objects of a type.
func hasObjects[T harktest.Object](s *harktest.Server) bool {
	list, err := harktest.List[T](s, "")
	return err == nil && len(list) > 0
}

// Close is called by the server when it closes.
func (e *extension) Close() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return
	}
	e.closed = true
	for _, p := range []*admissionPlugins{e.policies, e.webhooks} {
		if p != nil {
			p.close()
		}
	}
}

// Define implements harktest.Extension.
func (e *extension) Define(u *unstructured.Unstructured) harktest.CustomResources {
	d := newCRDHandler(u)
	for _, v := range d.served {
		for _, subresource := range []string{"", "status", "scale"} {
			e.equivalents.RegisterKindFor(v, subresource, d.kind.WithVersion(v.Version))
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.definitions[d.kind] = d
	return d
}

// crdHandlerFor returns the handler of a kind's custom resources, or nil.
func (e *extension) crdHandlerFor(kind schema.GroupKind) *crdHandler {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.definitions[kind]
}
