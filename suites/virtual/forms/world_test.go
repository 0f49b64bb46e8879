package forms_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
)

const (
	// web is the name of the Secret and the ConfigMap that each namespace has at
	// the start. The Secret has the value 1.
	web = "web"

	// leasePeriod is the time between two requests for a Lease. It is long,
	// because each costs CPU.
	leasePeriod = 20 * time.Second

	// untilStale is enough for a cache to become stale, and untilRetry for the
	// longest pause of a watch.
	untilStale = 50 * time.Second
	untilRetry = 40 * time.Second

	// untilForbidden is enough to tell a missing permission from a server that
	// starts.
	untilForbidden = 15 * time.Second
)

// world is a server, and one user with a scope and a form.
type world struct {
	combination
	t      *testing.T
	server *harktest.Server
	client *kube.Client // of the user

	// These are the options of the scope.
	namespaces informer.Namespaces
	names      []string               // of namespaces, if they are chosen by name
	set        *informer.NamespaceSet // of namespaces, if the program sets them
	elector    *replicas.Elector

	// A test may set these before start.
	resource   string // of the objects: "secrets" or "nodes"
	allowStale bool
	finalizer  string
	// readerLists makes the reader list objects, instead of getting one.
	readerLists func(*corev1.ConfigMap) query

	cache // set by start

	mu   sync.Mutex // guards what follows
	seen []string   // what the user has got since the last check

	// forbidden has the namespaces whose Secrets the client may not read. Unless
	// it is empty, requests for the Secrets of all namespaces are forbidden too.
	forbidden []string
}

func newWorld(t *testing.T, c combination) *world {
	w := &world{
		combination: c,
		t:           t,
		resource:    "secrets",
		server:      harktest.StartWith(t, harktest.Options{InMemory: true}),
	}
	config := w.server.Config()
	config.Wrap(flaky.Intercept(w.authorize))
	w.client = rig.Connect(t, config)

	for _, namespace := range []string{shop, blog, admin} {
		rig.Must(w.t, w.server.Put(
			secret(namespace, web, "1"),
			&corev1.ConfigMap{ObjectMeta: meta(namespace, web, "")},
		))
	}

	switch c.scope.choice {
	case byDefault:
		return w
	case byName:
		w.names = c.scope.allNamespaces()
		w.namespaces = informer.NamedNamespaces(w.names...)
		return w
	case bySelector:
		w.namespaces = informer.LabeledNamespaces("watched=true")
	case bySet:
		w.set = informer.NewNamespaceSet()
		w.namespaces = w.set.Namespaces()
	case byShard:
		w.createLeases()
		w.elector = w.newElector()
	}
	w.setNamespaces(c.scope.allNamespaces()...)
	return w
}

// authorize does the work of RBAC, which harktest lacks. Named namespaces must
// need no more than Roles.
func (w *world) authorize(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	path := strings.TrimPrefix(r.URL.Path, "/api/v1/")
	needsClusterRole := slices.Contains([]string{"secrets", "configmaps", "namespaces"}, path)
	if needsClusterRole && w.scope.choice == byName {
		w.t.Errorf("%s %s needs a ClusterRole", r.Method, r.URL)
	}

	w.mu.Lock()
	isForbidden := slices.ContainsFunc(w.forbidden, func(namespace string) bool {
		return path == "secrets" || strings.HasPrefix(path, "namespaces/"+namespace+"/secrets")
	})
	w.mu.Unlock()
	if isForbidden {
		return &http.Response{StatusCode: http.StatusForbidden, Body: http.NoBody, Request: r}, nil
	}
	return next.RoundTrip(r)
}

// setForbidden replaces the forbidden namespaces. As on a real server, open
// watches go on.
func (w *world) setForbidden(namespaces ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forbidden = namespaces
}

func (w *world) newElector() *replicas.Elector {
	elector, err := replicas.New(w.client, replicas.Options{
		Name:          "test",
		Namespace:     "default",
		Shards:        3,
		ByNamespace:   true,
		DivideCache:   true,
		Logger:        rig.Quiet,
		RetryPeriod:   leasePeriod,
		RenewDeadline: 3 * leasePeriod,
		LeaseDuration: 4 * leasePeriod,
	})
	rig.Must(w.t, err)
	return elector
}

// createLeases runs an elector for a moment, so that the Leases exist when
// assignShard changes them.
func (w *world) createLeases() {
	elector := w.newElector()
	opaque.Unwrap(elector).
		Join(func(_ context.Context, term membership.Term) { <-term.Ending() }).
		SetReady(nil)

	ctx, cancel := context.WithTimeout(w.t.Context(), 2*leasePeriod)
	defer cancel()
	rig.Must(w.t, elector.Run(ctx))
}

// setNamespaces changes a scope, and waits until the user can have noticed it.
func (w *world) setNamespaces(namespaces ...string) {
	if w.set != nil {
		rig.Must(w.t, w.set.Set(namespaces...))
		rig.Settle(time.Second)
		return
	}

	for _, name := range []string{shop, blog, admin} {
		isWatched := slices.Contains(namespaces, name)
		if w.elector != nil {
			w.assignShard(w.elector.ShardOf(webIn(name)), isWatched)
			continue
		}

		namespace := &corev1.Namespace{Name: name}
		rig.Must(w.t, w.server.Change(w.t.Context(), namespace, func() {
			namespace.Labels = map[string]string{"watched": fmt.Sprint(isWatched)}
		}))
	}
	w.settleScope()
}

// assignShard plays another process, which releases the Lease of a shard or
// takes it for a day.
func (w *world) assignShard(shard int, toUser bool) {
	const other = "other"
	lease := &coordinationv1.Lease{
		Namespace: "default",
		Name:      []string{"test", "test-1", "test-2"}[shard],
	}
	rig.Must(w.t, w.server.Change(w.t.Context(), lease, func() {
		now := new(metav1.NowMicro())
		switch {
		case !toUser:
			lease.Spec = coordinationv1.LeaseSpec{
				HolderIdentity:       new(other),
				LeaseDurationSeconds: new(int32(86400)),
				AcquireTime:          now,
				RenewTime:            now,
			}
		case lease.Spec.HolderIdentity != nil && *lease.Spec.HolderIdentity == other:
			lease.Spec = coordinationv1.LeaseSpec{
				LeaseDurationSeconds: new(int32(1)),
				AcquireTime:          now,
				RenewTime:            now,
			}
		}
	}))
}

func (w *world) settleScope() {
	if w.elector != nil {
		rig.Settle(leasePeriod)
	}
	rig.Settle(time.Second)
}

// run calls a Run method in the background. It must last until the test ends.
func (w *world) run(run func(context.Context) error) {
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(w.t.Context()); w.t.Context().Err() == nil {
			w.t.Errorf("Run has returned early: %v", err)
		}
	})
	w.t.Cleanup(running.Wait)
}

// start starts the user, and gives it the time to sync.
func (w *world) start() {
	if w.resource == "nodes" {
		w.cache = w.form.nodes.start(w)
	} else {
		w.cache = w.form.secrets.start(w)
	}
	w.settleScope()
}

// startSynced starts the user, checks that it has synced, and discards what it
// has seen so far.
func (w *world) startSynced() {
	w.t.Helper()
	w.start()
	w.wantSynced(true)
	w.takeSeen()
}

func webIn(namespace string) hark.Key { return hark.Key{Namespace: namespace, Name: web} }

func meta(namespace, name, value string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace:   namespace,
		Name:        name,
		Annotations: map[string]string{"value": value},
	}
}

func secret(namespace, name, value string) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: meta(namespace, name, value)}
}

// create, update and delete write the Secret web of a namespace, as another
// process does.
func (w *world) create(namespace, value string) {
	rig.Must(w.t, w.server.Create(w.t.Context(), secret(namespace, web, value)))
}

func (w *world) update(namespace, value string) {
	s := secret(namespace, web, "")
	rig.Must(w.t, w.server.Change(w.t.Context(), s, func() { s.Annotations["value"] = value }))
}

func (w *world) delete(namespace string) {
	rig.Must(w.t, w.server.Delete(w.t.Context(), secret(namespace, web, "")))
}

// inScope returns a line for each namespace with objects that the scope has at
// the start.
func (w *world) inScope(suffix string) (lines []string) {
	for _, namespace := range w.scope.namespaces {
		lines = append(lines, namespace+suffix)
	}
	return lines
}

func (w *world) record(line string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen = append(w.seen, line)
}

// recordState records the result of describe.
func (w *world) recordState(key hark.Key, state string) {
	if state == "" {
		state = key.String() + " gone"
	}
	w.record(state)
}

// takeSeen waits for a second, and returns the sorted lines that the user has
// recorded since the last call.
func (w *world) takeSeen() []string {
	rig.Settle(time.Second)

	w.mu.Lock()
	defer w.mu.Unlock()
	seen := w.seen
	w.seen = nil
	slices.Sort(seen)
	return seen
}

func join(lines []string) string { return strings.Join(slices.Sorted(slices.Values(lines)), ", ") }

// wantSeen checks that the user has got exactly these lines, in any order.
func (w *world) wantSeen(want ...string) {
	w.t.Helper()
	if got := w.takeSeen(); join(got) != join(want) {
		w.t.Errorf("the %s has got [%s]; want [%s]", w.user, join(got), join(want))
	}
}

// wantSeenWithRepeats is wantSeen where a controller may reconcile a key more
// than once.
func (w *world) wantSeenWithRepeats(want ...string) {
	w.t.Helper()
	if got := slices.Compact(w.takeSeen()); join(got) != join(want) {
		w.t.Errorf("the %s has got [%s]; want [%s]", w.user, join(got), join(want))
	}
}

func (w *world) wantSynced(want bool) {
	w.t.Helper()
	if got := w.isSynced(); got != want {
		w.t.Fatalf("synced is %t; want %t", got, want)
	}
}

// wantValue checks Get. The value "" stands for "not found".
func (w *world) wantValue(key hark.Key, value string) {
	w.t.Helper()
	got, err := w.get(key)
	switch {
	case value == "" && !apierrors.IsNotFound(err):
		w.t.Errorf("Get(%s) = %q, %v; want not found", key, got, err)
	case value != "" && (err != nil || got != key.String()+"="+value):
		w.t.Errorf("Get(%s) = %q, %v; want the value %s", key, got, err, value)
	}
}

func (w *world) wantList(q query, want ...string) {
	w.t.Helper()
	if got, err := w.list(q); err != nil || join(got) != join(want) {
		w.t.Errorf("List(%+v) = [%s], %v; want [%s]", q, join(got), err, join(want))
	}
}

// wantUnknown checks that each read of a namespace returns an error that does
// not mean "not found".
func (w *world) wantUnknown(namespace string, want error) {
	w.t.Helper()
	_, existing := w.get(webIn(namespace))
	_, missing := w.get(hark.Key{Namespace: namespace, Name: "missing"})
	_, list := w.list(query{namespace: namespace})

	for read, err := range map[string]error{
		"Get":                     existing,
		"Get of a missing object": missing,
		"List":                    list,
	} {
		if !errors.Is(err, want) || apierrors.IsNotFound(err) {
			w.t.Errorf("%s in %s: %v; want only %q", read, namespace, err, want)
		}
	}
}

func (w *world) wantObjects(want int) {
	w.t.Helper()
	if got := w.status().Objects; got != want {
		w.t.Errorf("the store has %d objects; want %d", got, want)
	}
}

// requests returns the requests that the server has received for w.resource.
func (w *world) requests() []harktest.Request {
	return slices.DeleteFunc(w.server.Requests(), func(r harktest.Request) bool {
		return r.Resource != w.resource
	})
}
