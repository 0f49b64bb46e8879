// Package harktest is a Kubernetes API server in memory, for tests and
// demonstrations. It runs in the process, serves HTTP on a loopback port, and
// starts within milliseconds:
//
//	func TestController(t *testing.T) {
//		server := harktest.Start(t)
//		client := kubernetes.NewForConfigOrDie(server.Config())
//		…
//	}
//
// [Server.Create], [Server.Get], [Server.Change], [List] and further methods read and write objects
// without a client. [Options].Story simulates the controllers and nodes of a cluster.
//
// A controller needs the server to release its Lease. So wait for the end of its Run in t.Cleanup,
// as the test in examples/operator does.
//
// # What it does
//
// Versions: each change increases the server's one resourceVersion. An update that changes
// nothing makes no new version. Lists and watches support resourceVersion,
// resourceVersionMatch, limit, continue, allowWatchBookmarks, sendInitialEvents and
// timeoutSeconds. A watch delivers every change once and in order. The server closes a watch
// that falls too far behind.
//
// Kinds: the stable ones of k8s.io/api, others on request ([Options].RuntimeConfig), kinds
// added with [Server.Register], and CustomResourceDefinitions. Requests and answers may be in
// JSON, YAML or protobuf, watches in JSON or protobuf. kubectl gets its tables.
//
// Semantics: generated names, conflicts, preconditions, finalizers, grace periods,
// generations, the status and scale subresources, label and field selectors, the API's own
// Status errors, and all types of patches, also server-side apply. Common kinds get their
// defaults, and the fields that the API's admission plugins set: priorities, tolerations,
// runtime and storage classes, the taint of a new node. An eviction respects disruption budgets.
//
// Faults: [Server.Inject] makes requests and watches fail as in a real cluster.
// [Server.Compact], [Server.Restart] and [Server.GoDown] do the same for the whole server.
// [Server.Requests] lists the requests.
//
// # What it validates
//
//   - All kinds: the metadata.
//   - Pods and pod templates: names, images, ports, environment, mounts, resources and probes
//     of containers, names of volumes, policies and tolerations. It does not check the contents
//     of volumes, security contexts and affinities.
//   - Workloads: selectors, replicas and strategies. Jobs, and the schedules of cron jobs.
//     Autoscalers: target and bounds, but not metrics.
//   - Services: ports, types and cluster IPs.
//   - Config maps and secrets: the keys. Events: the namespace.
//   - CustomResourceDefinitions: names, versions and changes, but not schemas.
//   - Common mistakes in volumes and claims, storage and priority classes, ingresses, network
//     policies, endpoint slices, disruption budgets, leases, roles and role bindings.
//   - Updates: the immutable fields of common kinds.
//
// So a real server may reject an object that this one accepts.
//
// # What it does not do
//
// There is no authorization: every user may do everything. The only authentication
// is [Options].Token. Requests that a browser sends for other web pages are
// refused. There is no CBOR. Admission webhooks, and pruning and validation by a
// definition's schema, need the [Extension] of the module harktest/apiserver. Without it
// the server only sets the schema's defaults. Controllers run only with the story
// ([Server.RunStory]). Without it nothing removes finalizers, owned objects or the
// contents of a deleted namespace, as with a real API server that runs alone.
//
// The behaviour follows
// https://kubernetes.io/docs/reference/using-api/api-concepts/ and kube-apiserver.
package harktest
