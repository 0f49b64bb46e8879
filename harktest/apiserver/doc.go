// Package apiserver lets a harktest server handle custom resources and admission
// as kube-apiserver does. It uses the libraries of kube-apiserver:
//
//	server, err := harktest.New(harktest.Options{Extend: apiserver.Extend})
//
// Custom resources are pruned, defaulted and validated by the schema of their
// definition, including CEL rules and list types. The definition's webhook
// converts them between versions. Webhooks and policies that are registered with
// the server take part in writes (MutatingWebhookConfiguration,
// ValidatingWebhookConfiguration, ValidatingAdmissionPolicy,
// MutatingAdmissionPolicy).
//
// The package is a separate module, because those libraries double the size of a
// program.
//
// See https://kubernetes.io/docs/reference/access-authn-authz/extensible-admission-controllers/.
package apiserver
