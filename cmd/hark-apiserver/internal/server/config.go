package server

import (
	"context"
	"crypto/rand"
	"time"

	extensionsserver "k8s.io/apiextensions-apiserver/pkg/apiserver"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/endpoints/discovery/aggregated"
	openapinamer "k8s.io/apiserver/pkg/endpoints/openapi"
	genericapiserver "k8s.io/apiserver/pkg/server"
	"k8s.io/apiserver/pkg/server/dynamiccertificates"
	"k8s.io/apiserver/pkg/server/filters"
	serverstorage "k8s.io/apiserver/pkg/server/storage"
	openapiutil "k8s.io/apiserver/pkg/util/openapi"
	"k8s.io/apiserver/pkg/util/webhook"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/component-base/compatibility"
	aggregatorscheme "k8s.io/kube-aggregator/pkg/apiserver/scheme"
	"k8s.io/kubernetes/cmd/kube-apiserver/app"
	"k8s.io/kubernetes/cmd/kube-apiserver/app/options"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	"k8s.io/kubernetes/pkg/controlplane"
	controlplaneserver "k8s.io/kubernetes/pkg/controlplane/apiserver"
	generatedopenapi "k8s.io/kubernetes/pkg/generated/openapi"
	"k8s.io/kubernetes/pkg/kubeapiserver"
	flowcontrolrest "k8s.io/kubernetes/pkg/registry/flowcontrol/rest"
	rbacrest "k8s.io/kubernetes/pkg/registry/rbac/rest"
	schedulingrest "k8s.io/kubernetes/pkg/registry/scheduling/rest"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/binaries"
)

// newConfig returns the configuration of the three servers of the chain. It replaces app.NewConfig,
// which spends up to half a second on RSA keys for the server's own client.
func newConfig(ctx context.Context, o options.CompletedOptions, memory *storage) (*app.Config, error) {
	generic, shared, factory, err := newGenericConfig(ctx, o)
	if err != nil {
		return nil, err
	}
	c := &app.Config{Options: o}
	kube, resolver, initializers, err := app.CreateKubeAPIServerConfig(o, generic, shared, factory)
	if err != nil {
		return nil, err
	}
	c.KubeAPIs = kube
	proxy := kube.ControlPlane.ProxyTransport
	credentials := webhook.NewDefaultAuthenticationInfoResolverWrapper(proxy, nil, generic.LoopbackClientConfig, generic.TracerProvider)
	c.ApiExtensions, err = controlplaneserver.CreateAPIExtensionsConfig(*generic, shared, initializers, o.CompletedOptions, 1, resolver, credentials)
	if err != nil {
		return nil, err
	}
	c.Aggregator, err = controlplaneserver.CreateAggregatorConfig(*generic, o.CompletedOptions, shared, resolver, proxy, nil, initializers)
	if err != nil {
		return nil, err
	}
	extensions := c.ApiExtensions.GenericConfig
	extensions.AdmissionControl = admission.NewChainHandler(extensions.AdmissionControl, establishEarlier{admission.NewHandler(admission.Update)})
	c.Aggregator.GenericConfig.AdmissionControl = skipOwnWrites{generic.AdmissionControl}
	memory.redirect(&generic.RESTOptionsGetter, &extensions.RESTOptionsGetter, &c.ApiExtensions.ExtraConfig.CRDRESTOptionsGetter, &c.Aggregator.GenericConfig.RESTOptionsGetter)
	return c, nil
}

// newGenericConfig returns what the three servers share.
func newGenericConfig(ctx context.Context, o options.CompletedOptions) (*genericapiserver.Config, informers.SharedInformerFactory, *serverstorage.DefaultStorageFactory, error) {
	c := genericapiserver.NewConfig(legacyscheme.Codecs)
	c.LongRunningFunc = filters.BasicLongRunningRequestCheck(sets.NewString("watch", "proxy"), sets.NewString("attach", "exec", "log", "portforward", "proxy"))
	c.AggregatedDiscoveryGroupManager = aggregated.NewResourceManager("apis")
	c.DisabledPostStartHooks.Insert(rbacrest.PostStartHookName, schedulingrest.PostStartHookName) // see putSystemObjects
	c.SkipOpenAPIInstallation = true                                                              // see installOpenAPI
	definitions := openapiutil.GetOpenAPIDefinitionsWithoutDisabledFeatures(generatedopenapi.GetOpenAPIDefinitions)
	namer := openapinamer.NewDefinitionNamer(legacyscheme.Scheme, extensionsserver.Scheme, aggregatorscheme.Scheme)
	c.OpenAPIConfig = genericapiserver.DefaultOpenAPIConfig(definitions, namer)
	c.OpenAPIV3Config = genericapiserver.DefaultOpenAPIV3Config(definitions, namer)
	c.OpenAPIConfig.Info.Title = "Kubernetes"
	c.OpenAPIV3Config.Info.Title = "Kubernetes"

	var client kubernetes.Interface
	var shared informers.SharedInformerFactory
	var factory *serverstorage.DefaultStorageFactory
	for _, step := range []func() error{
		func() error { return o.GenericServerRunOptions.ApplyTo(c) },
		func() error { return o.SecureServing.SecureServingOptions.ApplyTo(&c.SecureServing) },
		func() error { return configureLoopback(c) },
		func() (err error) {
			client, err = kubernetes.NewForConfig(c.LoopbackClientConfig)
			shared = informers.NewSharedInformerFactory(client, 10*time.Minute)
			return err
		},
		func() error { return o.Features.ApplyTo(c, client, shared) },
		func() error {
			return o.APIEnablement.ApplyTo(c, controlplane.DefaultAPIResourceConfigSource(), legacyscheme.Scheme)
		},
		func() (err error) {
			config := kubeapiserver.NewStorageFactoryConfigEffectiveVersion(c.EffectiveVersion)
			config.APIResourceConfig = c.MergedResourceConfig
			factory, err = config.Complete(o.Etcd).New()
			return err
		},
		func() error { return o.Etcd.ApplyWithStorageFactoryTo(factory, c) },
		func() error {
			return o.Authentication.ApplyTo(ctx, &c.Authentication, c.SecureServing, nil, c.OpenAPIConfig, c.OpenAPIV3Config, client, shared, c.APIServerID)
		},
		func() (err error) {
			c.Authorization.Authorizer, c.RuleResolver, _, err = controlplaneserver.BuildAuthorizer(ctx, o.CompletedOptions, nil, c.APIServerID, shared)
			return err
		},
		func() error { return o.Audit.ApplyTo(c) },
	} {
		if err := step(); err != nil {
			return nil, nil, nil, err
		}
	}
	if c.FlowControl == nil {
		c.DisabledPostStartHooks.Insert(flowcontrolrest.PostStartHookName)
	}
	c.EffectiveVersion = releasedVersion{c.EffectiveVersion}
	return c, shared, factory, nil
}

// configureLoopback gives the server a client for itself.
func configureLoopback(c *genericapiserver.Config) error {
	cert, key, err := NewCertificate(genericapiserver.LoopbackClientServerNameOverride)
	if err != nil {
		return err
	}
	provider, err := dynamiccertificates.NewStaticSNICertKeyContent("loopback", cert, key, genericapiserver.LoopbackClientServerNameOverride)
	if err != nil {
		return err
	}
	c.SecureServing.SNICerts = append(c.SecureServing.SNICerts, provider)
	c.LoopbackClientConfig, err = c.SecureServing.NewLoopbackClientConfig(rand.Text(), cert)
	if err != nil {
		return err
	}
	c.LoopbackClientConfig.ContentType = "application/vnd.kubernetes.protobuf"
	c.LoopbackClientConfig.DisableCompression = true
	return nil
}

// releasedVersion reports the release. Kubernetes sets it by a flag of the linker, which go install lacks.
type releasedVersion struct{ compatibility.EffectiveVersion }

// Info implements compatibility.EffectiveVersion.
func (v releasedVersion) Info() *version.Info {
	info := v.EffectiveVersion.Info()
	info.GitVersion = binaries.KubernetesVersion + "+hark"
	info.GitCommit = ""
	info.GitTreeState = "clean"
	return info
}
