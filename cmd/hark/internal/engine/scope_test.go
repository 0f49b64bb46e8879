package engine

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

var tenants = []string{"default", "kube-public", "kube-system"}

// scoping is an engine for the ConfigMaps of a scope, with the Secrets of their namespaces.
type scoping struct {
	selecting
	scope *scope.NamespaceSet
}

// beginScoping starts with all tenants in the scope.
func beginScoping(
	t *testing.T,
	s settings,
	work func(context.Context, *hook.Request) (hook.Result, error),
) scoping {
	s.Relations = []Relation{Namespace}
	f := scoping{
		scope:  scope.NewNamespaceSet("of the test"),
		server: harktest.StartWith(t, harktest.Options{InMemory: true}),
		world:  begin(t, s, work),
	}
	f.scope.Set(tenants)

	client := rig.Connect(f.t, f.server.Config())
	secrets := listwatch.New(client, kind("", "Secret", "secrets"), listwatch.Options{})
	related := informer.New(secrets, informer.Options{Scope: scope.Scope{Namespaces: f.scope}})
	f.do(f.engine.AddRelated(Namespace, secrets, related))

	configMaps := listwatch.New(client, kind("", "ConfigMap", "configmaps"), listwatch.Options{})
	primary := informer.New(configMaps, informer.Options{Scope: scope.Scope{Namespaces: f.scope}})
	f.do(f.engine.AddPrimary(configMaps, primary))

	go related.Run(t.Context())
	go primary.Run(t.Context())
	f.synced()
	time.Sleep(time.Minute)
	return f
}

// forbid refuses a kind in a namespace, and ends the open watches.
func (f scoping) forbid(resource, namespace string) (lift func()) {
	lift = f.server.Inject(harktest.Fault{
		Resource: resource, Namespace: namespace, Code: http.StatusForbidden,
	})
	f.server.CloseWatches()
	return lift
}

// Namespaces enter and leave the scope, or are forbidden, while their objects
// change. The program is slow and sometimes fails. No run may treat an existing
// object as gone. In the end, each object must have had a successful run with
// its last state and all Secrets of its namespace.
func TestEngine_agreesWithAModelOfItsScope(t *testing.T) {
	for seed := range randtest.Scaled[uint64](20) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { modelOfScope(t, seed) })
		})
	}
}

func modelOfScope(t *testing.T, seed uint64) {
	s := settings{Workers: 2, Backoff: workqueue.Backoff{Max: time.Second}}
	s.On = map[watch.EventType]bool{
		watch.EventAdded:    true,
		watch.EventModified: true,
		watch.EventDeleted:  true,
		hook.Unselected:     true,
	}
	if seed%2 == 1 {
		s.Finalizer = "example.com/f"
	}

	var (
		mu      sync.Mutex // guards the variables below
		luck    = rand.New(rand.NewPCG(seed, 4))
		deleted = map[string]bool{}   // by UID
		good    = map[string]string{} // the input of the last good run, by UID
	)
	f := beginScoping(t, s, func(_ context.Context, r *hook.Request) (hook.Result, error) {
		time.Sleep(300 * time.Millisecond)

		mu.Lock()
		defer mu.Unlock()
		if r.Object == nil && !deleted[string(metadataOf(r.Last).GetUID())] {
			t.Errorf("%s: %s, but the object exists", r.Key, r.Type)
		}

		if luck.IntN(4) == 0 {
			return hook.Result{}, errWrong
		}
		if r.Object != nil {
			object := metadataOf(r.Object)
			good[string(object.GetUID())] = fmt.Sprint(object.GetLabels()["step"], " ",
				len(r.Related["namespace"]))
		}
		return hook.Result{}, nil
	})

	ctx := t.Context()
	random := rand.New(rand.NewPCG(seed, 5))
	secrets := map[string]int{}
	// The deletions of each key, less those that the engine reports as given up.
	unreported := map[watch.Key]int{}
	lift := func() {}
	for step := range 80 {
		namespace := tenants[random.IntN(len(tenants))]
		m := &corev1.ConfigMap{
			Namespace: namespace, Name: fmt.Sprint("k", random.IntN(2)),
		}
		switch action := random.IntN(10); {
		case action < 2:
			f.scope.Set(slices.DeleteFunc(slices.Clone(tenants), func(string) bool {
				return random.IntN(3) == 0
			}))
		case action == 2:
			lift()
			lift = f.forbid([]string{"configmaps", "secrets"}[random.IntN(2)], namespace)
			time.Sleep(5 * time.Second)
		case action == 3:
			f.do(f.server.Create(ctx, &corev1.Secret{
				Namespace: namespace, Name: fmt.Sprint("s", step),
			}))
			secrets[namespace]++
		case apierrors.IsNotFound(f.server.Get(ctx, m)):
			f.do(f.server.Create(ctx, m))
		case action < 6:
			mu.Lock()
			deleted[string(m.UID)] = true
			mu.Unlock()
			unreported[watch.Key{Namespace: namespace, Name: m.Name}]++
			f.do(ignoreNotFound(f.server.Delete(ctx, m)))
		default:
			f.do(ignoreNotFound(f.server.Change(ctx, m, func() {
				m.Labels = map[string]string{"step": strconv.Itoa(step)}
			})))
		}
		time.Sleep(time.Duration(random.IntN(3)) * 200 * time.Millisecond)
	}

	// With all namespaces allowed and in the scope, the engine can catch up.
	lift()
	f.scope.Set(tenants)
	time.Sleep(5 * time.Minute)

	summary := f.engine.Summary()
	if summary.NotRun+len(summary.FailingKeys) > 0 {
		t.Errorf("work is left: %+v", summary)
	}

	f.end()
	for _, k := range f.left {
		unreported[k.Key]--
		if unreported[k.Key] < 0 {
			t.Errorf("%s: more deletions were given up than made", k)
		}
	}

	for _, namespace := range tenants {
		for _, name := range []string{"k0", "k1"} {
			m := &corev1.ConfigMap{Namespace: namespace, Name: name}
			if apierrors.IsNotFound(f.server.Get(ctx, m)) {
				continue
			}
			want := fmt.Sprint(m.Labels["step"], " ", secrets[namespace])
			if got := good[string(m.UID)]; got != want || m.DeletionTimestamp != nil {
				t.Errorf("%s/%s: the last good run saw %q; want %q; deleted at %v",
					namespace, name, got, want, m.DeletionTimestamp)
			}
		}
	}
}

func ignoreNotFound(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// deleteBehindClosedGate deletes an object while its related kind is forbidden.
func (f scoping) deleteBehindClosedGate() (lift func()) {
	f.do(f.server.Create(f.t.Context(), selectedMap("a")))
	time.Sleep(time.Minute)
	lift = f.forbid("secrets", "default")
	time.Sleep(time.Minute)
	f.do(f.server.Delete(f.t.Context(), selectedMap("a")))
	time.Sleep(time.Minute)
	f.expectRuns(1)
	return lift
}

func TestScope_runsADeletionWhenItsNamespaceIsListedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginScoping(t, settings{}, nil)
		lift := f.deleteBehindClosedGate()

		lift()
		time.Sleep(time.Minute)
		if got := f.expectRuns(2)[1].Type; got != watch.EventDeleted {
			t.Errorf("type %s; want DELETED", got)
		}
	})
}

func TestScope_namesADeletionThatLeavesWithItsNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginScoping(t, settings{}, nil)
		f.deleteBehindClosedGate()

		f.scope.Set(nil)
		time.Sleep(time.Minute)

		summary := f.end()
		if len(f.left) != 1 || len(summary.ParkedKeys) != 1 || f.engine.mailboxes.Len() != 0 {
			t.Errorf("left %v, %d mailboxes, %+v; want one key that is given up",
				f.left, f.engine.mailboxes.Len(), summary)
		}
	})
}

func TestScope_countsAFailureUntilItsObjectReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginScoping(t, settings{MaxTries: 1},
			func(context.Context, *hook.Request) (hook.Result, error) {
				return hook.Result{}, errWrong
			})
		f.do(f.server.Create(t.Context(), selectedMap("a")))
		time.Sleep(time.Minute)

		f.scope.Set(nil)
		time.Sleep(time.Minute)
		if summary := f.engine.Summary(); len(summary.ParkedKeys) != 1 {
			t.Errorf("outside of the scope: %+v; want one parked key", summary)
		}

		f.does(nil)
		f.scope.Set(tenants)
		time.Sleep(time.Minute)
		if summary := f.end(); !summary.Clean() || summary.Done != 1 {
			t.Errorf("back in the scope: %+v; want one object that is done", summary)
		}
	})
}

func TestScope_runsForARelatedChangeWhileItsKindWasForbidden(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginScoping(t, settings{}, nil)
		f.do(f.server.Create(t.Context(), selectedMap("a")))
		time.Sleep(time.Minute)

		lift := f.forbid("secrets", "default")
		time.Sleep(time.Minute)
		f.do(f.server.Create(t.Context(), &corev1.Secret{ObjectMeta: selectedMap("s").ObjectMeta}))
		lift()
		time.Sleep(time.Minute)

		if got := f.expectRuns(2)[1].Related["namespace"]; len(got) != 1 {
			t.Errorf("related objects %v; want the Secret", got)
		}
	})
}
