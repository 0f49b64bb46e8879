// Package kube connects Hark to a Kubernetes API server.
//
// Most programs only need [Connect], which finds the cluster in the same way as
// kubectl. Pass the resulting [Client] to a manager or an informer factory, and
// create your other clients from [Client.Config] so that the cache sees their
// writes. For more control, use these functions:
//
//   - [LoadConfig] reads a kubeconfig file or the in-cluster configuration
//   - [New] creates a Client from a rest.Config
//   - [Client.Resolve] finds a Kind by a name such as "po" or
//     "widgets.example.com"
//
// The package relies on client-go for kubeconfig files, authentication,
// credential plugins, TLS, proxies, rate limiting and discovery.
//
// The protocol is described in
// https://kubernetes.io/docs/reference/using-api/api-concepts/.
package kube
