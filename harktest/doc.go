// Package harktest is a Kubernetes API server in memory, for tests and
// demonstrations. It runs in the process, serves HTTP on a loopback port, and
// starts within milliseconds. In a test, call [Start], and make your clients
// from [Server.Config].
//
// [Server.Create], [Server.Get], [Server.Change], [List] and further methods
// read and write objects without a client. [Options].Story simulates nodes and
// some controllers.
//
// A controller needs the server to release its Lease. So wait for the end of its
// Run in t.Cleanup, as the test in [github.com/gocampus/hark/examples/operator]
// does.
//
// [Check] tests a whole controller under crashes, failed writes and stale
// caches, without assertions.
// https://github.com/gocampus/hark/blob/main/docs/guide/check.md is its guide.
//
// # What it does
//
// ResourceVersions: each change increases the server's one resourceVersion. An
// update that changes nothing makes no new version. Lists and watches support
// resourceVersion, resourceVersionMatch, limit, continue, allowWatchBookmarks,
// sendInitialEvents and timeoutSeconds. A watch delivers every change once and
// in order. The server closes a watch that falls too far behind.
//
// Kinds: the stable ones of k8s.io/api, kinds added with [Server.Register], and
// CustomResourceDefinitions. Requests and answers may be in JSON, YAML or
// protobuf, watches in JSON or protobuf. kubectl gets its tables.
//
// Semantics: generated names, conflicts, preconditions, finalizers, grace
// periods, generations, the status and scale subresources, label and field
// selectors, the API's own Status errors, and all types of patches, also
// server-side apply. Pods, Deployments, ReplicaSets, StatefulSets, Jobs,
// PersistentVolumeClaims, Secrets, namespaces and nodes get their defaults.
// Services get only the common ones, and most other kinds none.
//
// Faults: [Server.Inject] makes requests and watches fail as in a real cluster.
// [Server.Compact], [Server.Restart] and [Server.GoDown] do the same for the
// whole server. [Server.Requests] lists the requests.
//
// # What it validates
//
// The server validates the metadata of all objects. It does not validate the
// rest of a built-in kind: it accepts a pod without containers, and a change of
// an immutable field. It rejects only what it cannot work with: negative
// replicas, and CRDs that it cannot serve.
//
// Custom resources get the defaults of their schema. They are not validated or
// pruned. A conversion between their versions changes only apiVersion. A
// CustomResourceDefinition must be sent as JSON or YAML.
//
// # What it does not do
//
// The server stores admission webhooks and policies, but never calls them. It
// has no users and no authorization: every request may do everything. To test
// these, or whether a real server accepts your objects, use a real
// kube-apiserver, for example with controller-runtime's envtest.
//
// It converts no built-in kinds. Autoscalers exist only in autoscaling/v2. The
// Events of events.k8s.io and those of the core group are different objects.
//
// It assigns no node ports, and cluster IPs only under [Check]. It knows no
// priority or storage classes. Pods lack the subresources resize and
// ephemeralcontainers. An eviction ignores disruption budgets.
//
// The only authentication is [Options].Token. Requests that a browser sends for
// other web pages are refused. There is no CBOR. Kubernetes' built-in
// controllers are simulated only with [Options].Story or [Server.RunStory].
// Without that nothing removes finalizers, owned objects or the contents of a
// deleted namespace, as with a real API server that runs alone.
//
// The behaviour follows
// https://kubernetes.io/docs/reference/using-api/api-concepts/ and kube-apiserver.
package harktest
