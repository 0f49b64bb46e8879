package apiserver

import (
	"context"
	"strings"
	"sync"
	"time"

	admissionv1 "k8s.io/api/admission/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/initializer"
	mutatingpolicy "k8s.io/apiserver/pkg/admission/plugin/policy/mutating"
	validatingpolicy "k8s.io/apiserver/pkg/admission/plugin/policy/validating"
	mutatingwebhook "k8s.io/apiserver/pkg/admission/plugin/webhook/mutating"
	validatingwebhook "k8s.io/apiserver/pkg/admission/plugin/webhook/validating"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizerfactory"
	"k8s.io/apiserver/pkg/util/compatibility"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/apiserver/pkg/warning"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/tools/cache"
)

// admissionPlugins are two admission plugins of kube-apiserver, one that changes objects
// and one that validates them. Both apply webhooks, or both apply policies.
type admissionPlugins struct {
	mutating   admission.MutationInterface
	validating admission.ValidationInterface
	objects    admission.ObjectInterfaces

	informers informers.SharedInformerFactory
	synced    []cache.InformerSynced
	ready     sync.Once
	ended     chan struct{}
}

func newWebhooks(e *extension) (*admissionPlugins, error) {
	mutating, err := mutatingwebhook.NewMutatingWebhook(nil)
	if err != nil {
		return nil, err
	}
	validating, err := validatingwebhook.NewValidatingAdmissionWebhook(nil)
	if err != nil {
		return nil, err
	}
	p := &admissionPlugins{mutating: mutating, validating: validating}
	return p, p.start(e, func(f informers.SharedInformerFactory) []cache.SharedIndexInformer {
		api := f.Admissionregistration().V1()
		return []cache.SharedIndexInformer{api.MutatingWebhookConfigurations().Informer(), api.ValidatingWebhookConfigurations().Informer()}
	})
}

func newPolicies(e *extension) (*admissionPlugins, error) {
	mutating, err := mutatingpolicy.NewPlugin(nil)
	if err != nil {
		return nil, err
	}
	validating, err := validatingpolicy.NewPlugin(nil)
	if err != nil {
		return nil, err
	}
	p := &admissionPlugins{mutating: mutating, validating: validating}
	return p, p.start(e, func(f informers.SharedInformerFactory) []cache.SharedIndexInformer {
		api := f.Admissionregistration().V1()
		return []cache.SharedIndexInformer{api.MutatingAdmissionPolicies().Informer(), api.ValidatingAdmissionPolicies().Informer()}
	})
}

// start initializes the plugins and starts their informers. registrations returns
// the informers of the registered webhooks or policies.
func (p *admissionPlugins) start(e *extension, registrations func(informers.SharedInformerFactory) []cache.SharedIndexInformer) error {
	config := e.server.Loopback()
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	dynamicClient, err := dynamic.NewForConfig(config)
	if err != nil {
		return err
	}
	cached := memory.NewMemCacheClient(client.Discovery())
	e.builtin.Do(func() { err = e.registerBuiltinVersions(cached) })
	if err != nil {
		return err
	}
	p.objects, p.ended = newObjectScheme(e), make(chan struct{})
	p.informers = informers.NewSharedInformerFactory(client, 0)
	tools := initializer.New(client, dynamicClient, p.informers, authorizerfactory.NewAlwaysAllowAuthorizer(),
		utilfeature.DefaultFeatureGate, compatibility.DefaultBuildEffectiveVersion(), p.ended,
		restmapper.NewDeferredDiscoveryRESTMapper(cached))
	for _, plugin := range []admission.Interface{p.mutating, p.validating} {
		tools.Initialize(plugin)
		if err := plugin.(admission.InitializationValidator).ValidateInitialization(); err != nil {
			close(p.ended)
			return err
		}
	}
	for _, informer := range append(registrations(p.informers), p.informers.Core().V1().Namespaces().Informer()) {
		p.synced = append(p.synced, informer.HasSynced)
	}
	p.informers.Start(p.ended)
	return nil
}

// registerBuiltinVersions registers the versions of the built-in resources.
func (e *extension) registerBuiltinVersions(client discovery.DiscoveryInterface) error {
	_, lists, err := client.ServerGroupsAndResources()
	if err != nil {
		return err
	}
	for _, list := range lists {
		version, err := schema.ParseGroupVersion(list.GroupVersion)
		if err != nil {
			return err
		}
		if !scheme.Scheme.IsVersionRegistered(version) {
			continue // custom resources
		}
		for _, r := range list.APIResources {
			kind := version.WithKind(r.Kind)
			if r.Version != "" { // a subresource such as scale
				kind = schema.GroupVersionKind{Group: r.Group, Version: r.Version, Kind: r.Kind}
			}
			name, subresource, _ := strings.Cut(r.Name, "/")
			e.equivalents.RegisterKindFor(version.WithResource(name), subresource, kind)
		}
	}
	return nil
}

// close ends the informers.
func (p *admissionPlugins) close() {
	close(p.ended)
	p.informers.Shutdown()
}

// syncTimeout is how long requests wait for the informers of the plugins.
const syncTimeout = 10 * time.Second

// waitSync waits until the informers are synced. It checks every millisecond, because
// the plugins themselves check only every 100 ms.
func (p *admissionPlugins) waitSync() {
	p.ready.Do(func() {
		deadline := time.Now().Add(syncTimeout)
		for _, synced := range p.synced {
			for !synced() && time.Now().Before(deadline) {
				time.Sleep(time.Millisecond)
			}
		}
	})
}

// runMutatingPlugins lets plugins change the object of a request.
func runMutatingPlugins(r *admissionv1.AdmissionRequest, all []*admissionPlugins) ([]string, error) {
	attributes, warnings := attributesOf(r), &warningRecorder{}
	ctx := warning.WithWarningRecorder(context.Background(), warnings)
	admit := func() error {
		for _, p := range all {
			if !p.mutating.Handles(attributes.GetOperation()) {
				continue
			}
			if err := p.mutating.Admit(ctx, attributes, p.objects); err != nil {
				return err
			}
		}
		return nil
	}
	err := admit()
	// Webhooks can ask to be called again, to see the changes of later ones.
	if again := attributes.GetReinvocationContext(); err == nil && again.ShouldReinvoke() {
		again.SetIsReinvoke()
		err = admit()
	}
	return warnings.texts, err
}

// runValidatingPlugins lets plugins refuse a request.
func runValidatingPlugins(r *admissionv1.AdmissionRequest, all []*admissionPlugins) ([]string, error) {
	attributes, warnings := attributesOf(r), &warningRecorder{}
	ctx := warning.WithWarningRecorder(context.Background(), warnings)
	for _, p := range all {
		if !p.validating.Handles(attributes.GetOperation()) {
			continue
		}
		if err := p.validating.Validate(ctx, attributes, p.objects); err != nil {
			return warnings.texts, err
		}
	}
	return warnings.texts, nil
}

// attributesOf converts a request for the plugins.
func attributesOf(r *admissionv1.AdmissionRequest) admission.Attributes {
	who := &user.DefaultInfo{Name: r.UserInfo.Username, UID: r.UserInfo.UID, Groups: r.UserInfo.Groups, Extra: map[string][]string{}}
	for name, values := range r.UserInfo.Extra {
		who.Extra[name] = values
	}
	return admission.NewAttributesRecord(r.Object.Object, r.OldObject.Object, schema.GroupVersionKind(r.Kind), r.Namespace, r.Name,
		schema.GroupVersionResource(r.Resource), r.SubResource, admission.Operation(r.Operation), r.Options.Object, r.DryRun != nil && *r.DryRun, who)
}

// warningRecorder keeps the warnings of one request.
type warningRecorder struct {
	mu    sync.Mutex // validating webhooks are called concurrently
	texts []string
}

// AddWarning implements warning.Recorder.
func (w *warningRecorder) AddWarning(_, text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.texts = append(w.texts, text)
}
