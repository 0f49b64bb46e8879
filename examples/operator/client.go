package main

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/gentype"
	builtin "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
)

// Hark reads Sites from its cache, but leaves writing to client-go, which has no
// client for a custom resource. This file builds one without generated code.

// scheme contains the built-in kinds and Site. It is shared by Hark, the client
// for Sites and the event recorder.
var scheme = runtime.NewScheme()

func init() {
	utilruntime.Must(builtin.AddToScheme(scheme))
	scheme.AddKnownTypes(groupVersion, &Site{})
	metav1.AddToGroupVersion(scheme, groupVersion) // for options such as UpdateOptions
}

// siteClient is a typed client for Sites, like one from client-gen.
type siteClient struct{ rest rest.Interface }

// newSiteClient returns a client for the API group of Sites. It does not modify
// config.
func newSiteClient(config *rest.Config) (siteClient, error) {
	config = rest.CopyConfig(config)
	config.APIPath = "/apis"
	config.GroupVersion = &groupVersion
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()

	client, err := rest.RESTClientFor(config)
	return siteClient{rest: client}, err
}

// in returns the client for one namespace.
func (c siteClient) in(namespace string) *gentype.Client[*Site] {
	newSite := func() *Site { return &Site{} }
	return gentype.NewClient("sites", c.rest, runtime.NewParameterCodec(scheme), namespace, newSite)
}
