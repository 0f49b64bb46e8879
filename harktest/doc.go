// Package harktest provides an in-memory Kubernetes API server for tests and
// demos. It runs inside your process, serves HTTP on a loopback port, and
// starts within milliseconds. In a test, call [Start] and create your clients
// from [Server.Config].
//
// To set up and inspect objects without a client, use helpers such as
// [Server.Create], [Server.Get], [Server.Change] and [List]. To simulate nodes
// and some of the built-in controllers, set [Options].Story.
//
// A controller with leader election releases its Lease when it stops, so it has
// to stop before the server does. Wait for its Run to return in t.Cleanup, as
// the test in [github.com/gocampus/hark/examples/operator] does.
//
// [Check] tests how a whole controller copes with crashes, failed writes and
// stale caches. You don't have to write assertions, because it compares each
// run with one that had no faults. See
// https://github.com/gocampus/hark/blob/main/docs/guide/check.md.
//
// # What it does
//
// The server has a single resourceVersion counter, which increases with every
// change. An update that changes nothing does not increase it. Lists and
// watches support resourceVersion, resourceVersionMatch, limit, continue,
// allowWatchBookmarks, sendInitialEvents and timeoutSeconds. A watch delivers
// every change once and in order. The server closes a watch that falls too far
// behind.
//
// It serves the stable kinds in k8s.io/api, CRDs, and kinds that you add with
// [Server.Register]. Requests and responses can use JSON, YAML or protobuf, and
// watches can use JSON or protobuf. It also serves the tables that kubectl
// prints.
//
// It implements generated names, conflicts, preconditions, finalizers, grace
// periods, generations, the status and scale subresources, label and field
// selectors, the API's own Status errors, and all types of patches, including
// server-side apply. Pods, Deployments, ReplicaSets, StatefulSets, Jobs,
// PersistentVolumeClaims, Secrets, namespaces and nodes get their defaults.
// Services get only the common ones, and most other kinds none.
//
// As on a real server, a Job or a ReplicationController that is deleted without a
// propagation policy orphans its pods. It gets the finalizer "orphan", and stays
// until the garbage collector of [Options].Story removes that. To delete the pods
// too, ask for the policy Background.
//
// To test error handling, use [Server.Inject], which makes requests and watches
// fail as they do in a real cluster. [Server.Compact], [Server.Restart] and
// [Server.GoDown] do the same for the whole server. [Server.Requests] lists the
// requests.
//
// # What it validates
//
// The server validates the metadata of all objects. It does not validate the
// rest of a built-in kind: it accepts a pod without containers, and a change of
// an immutable field. It rejects only what it cannot work with: negative
// replicas, and CRDs that it cannot serve.
//
// Custom resources have the structure that their CRD's schema declares. They get
// its defaults, lose unknown fields, and are rejected if a value has the wrong
// type. A server-side apply merges their lists and maps as the schema says, and
// rejects unknown fields and nulls that are not nullable. Other rules, such as
// required, enum, pattern and CEL, are not checked. A kind of [Server.Register] has
// no schema, so it accepts any field, and its lists outside the metadata are atomic.
//
// A conversion between versions changes only apiVersion, and drops the fields that
// the other version lacks. A CustomResourceDefinition must be sent as JSON or YAML.
//
// # What it does not do
//
// The server stores admission webhooks and policies, but never calls them. It
// has no users and no authorization: every request may do everything. To test
// these, or whether a real server accepts your objects, use a real
// kube-apiserver, for example with controller-runtime's envtest.
//
// It does not convert built-in kinds between API versions. Autoscalers exist
// only in autoscaling/v2. The Events of events.k8s.io and those of the core
// group are different objects.
//
// It does not assign node ports, and assigns cluster IPs only under [Check].
// Priority classes and storage classes have no effect. Pods lack the
// subresources resize and ephemeralcontainers. An eviction ignores disruption
// budgets.
//
// The only authentication is [Options].Token. Cross-origin requests from
// browsers are refused, and CBOR is not supported. Kubernetes' built-in
// controllers are simulated only with [Options].Story or [Server.RunStory].
// Without the simulation, nothing removes finalizers, owned objects or the
// contents of a deleted namespace, as with a real API server that runs alone.
//
// The behaviour follows
// https://kubernetes.io/docs/reference/using-api/api-concepts/ and kube-apiserver.
package harktest
