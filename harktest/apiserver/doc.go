// Package apiserver lets a harktest server apply the schemas of custom resources. It
// uses the libraries of kube-apiserver:
//
//	server, err := harktest.New(harktest.Options{Extend: apiserver.Extend})
//
// Definitions are validated. Custom resources are pruned, defaulted and validated by the
// schema of their definition, including CEL rules and list types. The definition's
// webhook converts them between versions.
//
// The server still does not validate built-in kinds. It stores admission webhooks and
// policies, but never calls them. Use the program hark-apiserver to test these.
//
// The package is a separate module, because those libraries double the size of a
// program.
//
// See https://kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions/.
package apiserver
