// Package kube connects Hark to a Kubernetes API server.
//
//   - [LoadConfig] reads a kubeconfig file or the configuration inside a cluster
//   - [New] makes a Client
//   - [Client.Resolve] finds a Kind by a name such as "po" or
//     "widgets.example.com"
//
// The package informer lists and watches with a Client. client-go does
// authentication, TLS, proxies, credential plugins, rate limits, discovery and
// the rules of kubeconfig files.
//
// The protocol is described in
// https://kubernetes.io/docs/reference/using-api/api-concepts/.
package kube
