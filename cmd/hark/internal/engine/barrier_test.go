package engine

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/engine/snapshot"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/internal/workqueue"
)

// newRelating starts an engine without sources. follow adds the selected
// ConfigMaps, and the selected Secrets for each relation.
func newRelating(t *testing.T, s settings) (f selecting, follow func()) {
	f = selecting{server: harktest.StartWith(t, harktest.Options{InMemory: true}), world: begin(t, s, nil)}
	return f, func() {
		client := rig.Connect(f.t, f.server.Config())
		for _, r := range s.Relations {
			source := listwatch.New(client, kind("", "Secret", "secrets"),
				listwatch.Options{LabelSelector: "on", AllowStale: s.AllowStale})
			i := informer.New(source, informer.Options{AllowStale: s.AllowStale})
			f.do(f.engine.AddRelated(r, source, i))
			go i.Run(t.Context())
		}
		f.addSource()
	}
}

// childOf returns a selected Secret that the object of a request controls.
func childOf(r *hook.Request, name string) *corev1.Secret {
	owner := unstructured.Unstructured{Object: r.Object}
	if r.Object == nil {
		owner.Object = r.Last
	}

	secret := &corev1.Secret{ObjectMeta: selectedMap(name).ObjectMeta}
	secret.OwnerReferences = []metav1.OwnerReference{{
		APIVersion: "v1",
		Kind:       "ConfigMap",
		Name:       r.Key.Name,
		UID:        owner.GetUID(),
		Controller: new(true),
	}}
	return secret
}

func metadataOf(object map[string]any) metav1.Object {
	return &unstructured.Unstructured{Object: object}
}

// writer is a program that writes at random, and knows what each of its runs must get.
type writer struct {
	selecting
	mu     sync.Mutex
	random *rand.Rand
	writes int
	// own has the version of the last write to each ConfigMap. children has the
	// versions of the selected Secrets that the runs of each ConfigMap have
	// created. Nobody else writes these objects.
	own      map[string]string
	children map[string]map[string]string
	left     map[string]bool // the ConfigMaps that a run has deleted or unselected
}

// Runs create, change, unselect and delete objects, while each watch lags by a
// different time. They also fail and requeue. Each run must see everything that
// the earlier runs of its key have written.
func TestEngine_agreesWithAModelOfItsWrites(t *testing.T) {
	for seed := range randtest.Scaled[uint64](12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { modelOfWrites(t, seed) })
		})
	}
}

func modelOfWrites(t *testing.T, seed uint64) {
	s := settings{
		Workers:   3,
		Relations: []Relation{All, Namespace, Owned},
		Backoff:   workqueue.Backoff{Max: time.Second},
	}
	if seed%2 == 1 {
		s.Finalizer = "example.com/f"
	}

	// With many objects, most lists of the barrier cover only a part of the
	// source, and checkpoints replace some.
	hasManyObjects := seed%3 == 0
	if hasManyObjects {
		s.Relations = s.Relations[1:]
	}

	f, follow := newRelating(t, s)
	w := &writer{
		selecting: f, random: rand.New(rand.NewPCG(seed, 3)),
		own: map[string]string{}, children: map[string]map[string]string{}, left: map[string]bool{},
	}

	for i := range 6 {
		name := fmt.Sprint("k", i)
		w.children[name] = map[string]string{}
		f.do(f.server.Create(t.Context(), selectedMap(name)))
	}
	if hasManyObjects {
		f.preloadSecrets("kube-system", snapshot.MinCheckpointObjects)
	}

	for _, resource := range []string{"configmaps", "secrets"} {
		f.server.Inject(harktest.Fault{
			Resource:   resource,
			EventDelay: time.Duration(w.random.IntN(3000)) * time.Millisecond,
		})
	}
	f.does(w.run)
	follow()
	f.server.Inject(harktest.Fault{Verb: "list", Skip: 30, Times: 3, Code: http.StatusForbidden})

	time.Sleep(12 * time.Second)
	f.end()
	if n := len(f.requests()); n < 20 {
		t.Errorf("only %d runs", n)
	}
}

func (w *writer) run(_ context.Context, r *hook.Request) (hook.Result, error) {
	ctx := w.t.Context() // it also writes while the engine stops
	time.Sleep(200 * time.Millisecond)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.check(r)
	for range w.random.IntN(4) {
		w.writeChild(ctx, r)
	}
	w.writeObject(ctx, r)

	if w.random.IntN(4) == 0 {
		return hook.Result{}, errWrong
	}
	return hook.Result{RequeueAfter: time.Duration(1+w.random.IntN(1500)) * time.Millisecond}, nil
}

// check verifies that a request includes all earlier writes of its key.
func (w *writer) check(r *hook.Request) {
	name := r.Key.Name
	object := r.Object
	if w.isCleanup(r) {
		object = r.Last
	} else if object != nil && w.left[name] {
		w.t.Errorf("%s: the object is back", describe(r))
	}

	if object != nil {
		got, _ := strconv.Atoi(metadataOf(object).GetResourceVersion())
		if written, _ := strconv.Atoi(w.own[name]); got < written {
			w.t.Errorf("%s: version %d; want %d", describe(r), got, written)
		}
	}

	for relation, objects := range r.Related {
		got := map[string]string{}
		for _, encoded := range objects {
			var o map[string]any
			must.Get(0, json.Unmarshal(encoded, &o))
			if child := metadataOf(o); strings.HasPrefix(child.GetName(), name+"-") {
				got[child.GetName()] = child.GetResourceVersion()
			}
		}
		if !maps.Equal(got, w.children[name]) {
			w.t.Errorf("%s: %s has %v; want %v", describe(r), relation, got, w.children[name])
		}
	}
}

func (w *writer) isCleanup(r *hook.Request) bool {
	return r.Object == nil && w.engine.finalizer != nil
}

// writeChild creates, deletes, unselects or changes a random Secret of the key,
// and records the result in children.
func (w *writer) writeChild(ctx context.Context, r *hook.Request) {
	children := w.children[r.Key.Name]
	child := childOf(r, fmt.Sprint(r.Key.Name, "-", w.random.IntN(8)))
	child.OwnerReferences[0].Kind = "Other" // the server collects no garbage of an unknown kind

	w.writes++
	var err error
	switch exists := w.server.Get(ctx, child) == nil; {
	case !exists:
		err = w.server.Create(ctx, child)
	case w.random.IntN(2) == 0:
		err = w.server.Delete(ctx, child)
		child.Labels = nil
	case w.random.IntN(3) == 0:
		err = w.server.Change(ctx, child, func() { child.Labels = nil })
	default:
		err = w.server.Change(ctx, child, func() {
			child.Labels = map[string]string{"on": strconv.Itoa(w.writes)}
		})
	}
	if err != nil {
		w.t.Error(err)
	}

	children[child.Name] = child.ResourceVersion
	if len(child.Labels) == 0 {
		delete(children, child.Name)
	}
}

// writeObject may delete, unselect or change the key's own ConfigMap.
func (w *writer) writeObject(ctx context.Context, r *hook.Request) {
	m := selectedMap(r.Key.Name)
	if w.server.Get(ctx, m) != nil {
		return
	}

	w.writes++
	var err error
	switch choice := w.random.IntN(20); {
	case choice < 2:
		err = w.server.Delete(ctx, m)
		w.left[m.Name] = true
	case choice < 3:
		err = w.server.Change(ctx, m, func() { unselect(m) })
		w.left[m.Name] = true
	case choice < 12:
		err = w.server.Change(ctx, m, func() { m.Data = map[string]string{"n": strconv.Itoa(w.writes)} })
	}
	if err != nil {
		w.t.Error(err)
	}

	w.own[m.Name] = m.ResourceVersion
}

// preloadSecrets stores selected Secrets without an owner.
func (f selecting) preloadSecrets(namespace string, count int) {
	for i := range count {
		other := &corev1.Secret{ObjectMeta: selectedMap(fmt.Sprint("other", i)).ObjectMeta}
		other.Namespace = namespace
		f.do(f.server.Preload(other))
	}
}

// countLists returns a function that counts the lists from now on. No request is changed.
func (f selecting) countLists() func() int {
	before := f.server.FaultsMet()
	f.server.Inject(harktest.Fault{Verb: "list"})
	return func() int { return f.server.FaultsMet() - before }
}

func TestBarrier_costsNothingForFirstRunsAndLittleForABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const objects = 5 * snapshot.ObjectsPerList
		f, follow := newRelating(t, settings{Workers: 1, Relations: []Relation{Owned}})
		f.does(func(context.Context, *hook.Request) (hook.Result, error) {
			return hook.Result{RequeueAfter: time.Minute}, nil
		})
		follow()
		lists := f.countLists()

		for i := range objects {
			f.do(f.server.Create(t.Context(), selectedMap(fmt.Sprint("k", i))))
		}
		time.Sleep(time.Second)
		f.expectRuns(objects)
		if n := lists(); n != 0 {
			t.Errorf("%d lists for the first runs", n)
		}

		// Five lists by name would cost as much as one list of all objects. So the
		// barrier widens the fifth, which then serves the other keys.
		time.Sleep(time.Minute)
		f.expectRuns(2 * objects)
		if n := lists(); n != 6 {
			t.Errorf("%d lists for the second runs; want 4 by name, and a whole one of each kind", n)
		}
	})
}

// beginOwning starts an engine for the ConfigMap a, in a namespace with many Secrets.
// It returns after the second run, from which on the Secrets have checkpoints.
func beginOwning(t *testing.T) (f selecting, touch func()) {
	f, follow := newRelating(t, settings{Relations: []Relation{Owned}})
	f.preloadSecrets("default", snapshot.MinCheckpointObjects)
	f.do(f.server.Create(t.Context(), selectedMap("a")))
	follow()
	time.Sleep(time.Second)

	touch = func() {
		f.change("a", func(m *corev1.ConfigMap) { m.Data = map[string]string{"after": m.ResourceVersion} })
	}
	touch()
	return f, touch
}

func TestBarrier_listsNoNamespaceOnceTheWatchHasPassedThePreviousRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := beginOwning(t)
		request := f.expectRuns(2)[1]
		before := len(f.server.Requests())

		for i := range 3 {
			f.do(f.server.Create(t.Context(), childOf(request, fmt.Sprint("child", i))))
			time.Sleep(time.Second)
		}

		if got := f.expectRuns(5)[4].Related["owned"]; len(got) != 3 {
			t.Errorf("the last run gets %d Secrets; want 3", len(got))
		}
		f.expectNoListOfSecrets(before)
	})
}

// expectNoListOfSecrets allows only lists by name after the given number of requests.
func (f selecting) expectNoListOfSecrets(before int) {
	f.t.Helper()
	for _, r := range f.server.Requests()[before:] {
		if r.Verb == "list" && r.Resource == "secrets" && r.Query.Get("fieldSelector") == "" {
			f.t.Errorf("the namespace was listed: %+v", r)
		}
	}
}

func TestBarrier_listsNoNamespaceOnceAKindHasProvedQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, touch := beginOwning(t)
		before := len(f.server.Requests())

		for i := range 3 {
			// The first run of another object leaves a checkpoint that has no proof yet.
			time.Sleep(2 * time.Second)
			f.do(f.server.Create(t.Context(), selectedMap(fmt.Sprint("k", i))))
			time.Sleep(200 * time.Millisecond)
			touch()
		}
		f.expectRuns(8)
		f.expectNoListOfSecrets(before)

		// Without runs there are no requests.
		time.Sleep(5 * time.Second)
		before = len(f.server.Requests())
		time.Sleep(30 * time.Second)
		if later := f.server.Requests()[before:]; len(later) > 0 {
			t.Errorf("requests while nothing runs: %+v", later)
		}
	})
}

// silenceSecrets makes the open watch of Secrets in a namespace, or in all of them for
// "", deliver nothing more. Other watches of Secrets work.
func (f selecting) silenceSecrets(namespace string) {
	f.server.Inject(harktest.Fault{
		Verb: "watch", Resource: "secrets", Namespace: namespace, Silent: true, Times: 1,
	})
	f.server.CloseWatches()
	time.Sleep(3 * time.Second)
}

func TestBarrier_doesNotTrustAProofThatTheWatchIsBehind(t *testing.T) {
	faults := map[string]harktest.Fault{
		"with a bookmark":    {},
		"without a bookmark": {NoBookmarks: true},
		"expired":            {EventError: true, Code: http.StatusGone},
		"malformed":          {MalformedEvent: true},
		"late":               {EventDelay: time.Hour},
		"without a version":  {IgnoreVersion: true},
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, touch := beginOwning(t)
				time.Sleep(5 * time.Second)
				f.silenceSecrets("")
				fault.Verb = "watch"
				fault.Resource = "secrets"
				f.server.Inject(fault)

				// The namespace makes the checkpoint newer than the Secret.
				f.does(func(ctx context.Context, r *hook.Request) (hook.Result, error) {
					f.does(nil)
					f.do(f.server.Create(ctx, childOf(r, "late")))
					return hook.Result{}, f.server.Create(ctx, &corev1.Namespace{Name: "n"})
				})
				touch()
				time.Sleep(7 * time.Second)
				touch()

				if got := f.expectRuns(4)[3].Related["owned"]; len(got) != 1 {
					t.Errorf("the last run gets %d Secrets; want 1", len(got))
				}
			})
		})
	}
}

func TestBarrier_doesNotTrustTheProofOfAnotherNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginScoping(t, settings{}, nil)
		f.preloadSecrets("kube-system", snapshot.MinCheckpointObjects)
		quiet := selectedMap("quiet")
		quiet.Namespace = "kube-public"
		f.do(f.server.Create(t.Context(), quiet))
		time.Sleep(2 * time.Minute)
		f.silenceSecrets("default")

		f.does(func(ctx context.Context, r *hook.Request) (hook.Result, error) {
			f.does(nil)
			return hook.Result{}, f.server.Create(ctx, childOf(r, "late"))
		})
		f.do(f.server.Create(t.Context(), selectedMap("a")))
		time.Sleep(time.Second)
		f.do(f.server.Change(t.Context(), quiet, func() { quiet.Data = map[string]string{"changed": "yes"} }))
		time.Sleep(3 * time.Second)
		f.change("a", func(m *corev1.ConfigMap) { m.Data = map[string]string{"changed": "yes"} })

		if got := f.expectRuns(4)[3].Related["namespace"]; len(got) != 1 {
			t.Errorf("the last run gets %d Secrets; want 1", len(got))
		}
	})
}

func TestBarrier_doesNotTrustACheckpointThatTheWatchOrTheRunIsBeyond(t *testing.T) {
	for name, listDelay := range map[string]time.Duration{"not reached": 0, "of an earlier run": 3 * time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, touch := beginOwning(t)
				f.do(f.server.Create(t.Context(), childOf(f.expectRuns(2)[1], "seen")))
				time.Sleep(time.Second)

				f.server.Inject(harktest.Fault{Resource: "secrets", EventDelay: time.Hour})
				f.does(func(ctx context.Context, r *hook.Request) (hook.Result, error) {
					f.does(nil)
					f.server.Inject(harktest.Fault{Verb: "list", Resource: "secrets", Delay: listDelay})
					return hook.Result{}, f.server.Create(ctx, childOf(r, "late"))
				})
				touch()
				touch()
				time.Sleep(20 * time.Second)

				if got := f.expectRuns(5)[4].Related["owned"]; len(got) != 2 {
					t.Errorf("the last run gets %d Secrets; want 2", len(got))
				}
			})
		})
	}
}

// For a related type such as secret/pull, "hark manifest" grants only that name.
func TestBarrier_takesCheckpointsOfANamedSourceByItsName(t *testing.T) {
	const byName = "metadata.name=pull"
	synctest.Test(t, func(t *testing.T) {
		f, _ := newRelating(t, settings{Relations: []Relation{Namespace}})
		for i := range snapshot.MinCheckpointObjects {
			namespace := &corev1.Namespace{Name: fmt.Sprint("n", i)}
			secret := &corev1.Secret{Namespace: namespace.Name, Name: "pull"}
			f.do(f.server.Preload(namespace, secret))
		}
		f.do(f.server.Create(t.Context(), selectedMap("a")))

		source := listwatch.New(rig.Connect(f.t, f.server.Config()), kind("", "Secret", "secrets"),
			listwatch.Options{FieldSelector: byName})
		i := informer.New(source, informer.Options{})
		f.do(f.engine.AddRelated(Namespace, source, i))
		go i.Run(t.Context())
		f.addSource()
		time.Sleep(time.Second)

		before := len(f.server.Requests())
		f.change("a", func(m *corev1.ConfigMap) { m.Data = map[string]string{"changed": "yes"} })
		time.Sleep(time.Second)
		f.expectRuns(2)

		var selectors []string
		for _, r := range f.server.Requests()[before:] {
			if r.Verb == "list" && r.Resource == "secrets" {
				selectors = append(selectors, r.Query.Get("fieldSelector"))
			}
		}
		if want := []string{byName, byName}; !slices.Equal(selectors, want) {
			t.Errorf("the barrier and the checkpoint select %q; want %q", selectors, want)
		}
	})
}

// The permissions for a namespace may be removed along with its label.
func TestBarrier_takesNoCheckpointInANamespaceThatHasLeftTheScope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginScoping(t, settings{}, nil)
		f.preloadSecrets("kube-system", snapshot.MinCheckpointObjects)
		f.do(f.server.Create(t.Context(), selectedMap("a")))
		time.Sleep(time.Second)
		f.change("a", func(m *corev1.ConfigMap) { m.Data = map[string]string{"changed": "yes"} })
		time.Sleep(time.Second)
		f.expectRuns(2)

		f.scope.Set([]string{"kube-public", "kube-system"})
		time.Sleep(time.Minute)
		before := len(f.server.Requests())

		other := selectedMap("b")
		other.Namespace = "kube-public"
		f.do(f.server.Create(t.Context(), other))
		time.Sleep(time.Second)
		f.expectRuns(3)

		for _, r := range f.server.Requests()[before:] {
			if r.Namespace == "default" {
				t.Errorf("a request outside of the scope: %s %s?%s", r.Verb, r.Path, r.Query.Encode())
			}
		}
	})
}

func TestReferenced_followsNamesOfAnyLengthAndNumber(t *testing.T) {
	long := strings.Repeat("n", maxIndexedBytes)
	synctest.Test(t, func(t *testing.T) {
		f, follow := newRelating(t, settings{Relations: []Relation{Referenced}})
		few, many, other := selectedMap("few"), selectedMap("many"), selectedMap("other")
		few.Data = map[string]string{"secret": long + "1"}
		other.Data = map[string]string{"secret": long + "2"}
		many.Data = maps.Clone(few.Data)
		for i := range maxIndexedNames {
			many.Data[strconv.Itoa(i)] = strconv.Itoa(i)
		}
		f.do(f.server.Preload(few, many, other))
		f.preloadSecrets("default", 3)
		follow()
		time.Sleep(time.Second)

		f.do(f.server.Create(t.Context(), &corev1.Secret{ObjectMeta: selectedMap(long + "1").ObjectMeta}))
		time.Sleep(time.Second)
		for _, r := range f.expectRuns(5)[3:] {
			if r.Key.Name == "other" || len(r.Related["referenced"]) != 1 {
				t.Errorf("%s runs with %d Secrets", r.Key.Name, len(r.Related["referenced"]))
			}
		}
	})
}

func TestBarrier_holdsForANewObjectOfTheName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, follow := newRelating(t, settings{Relations: []Relation{Namespace}})
		f.server.Inject(harktest.Fault{Resource: "secrets", EventDelay: time.Hour})
		f.does(func(ctx context.Context, r *hook.Request) (hook.Result, error) {
			if r.Object == nil {
				return hook.Result{}, f.server.Create(ctx,
					&corev1.Secret{ObjectMeta: selectedMap("note").ObjectMeta})
			}
			return hook.Result{}, nil
		})
		follow()

		// The object is created, deleted and created again. The run for the
		// deletion creates a Secret, which the watch does not deliver in time.
		for range 2 {
			f.do(f.server.Create(t.Context(), selectedMap("a")))
			time.Sleep(time.Second)
			if len(f.requests()) == 1 {
				f.do(f.server.Delete(t.Context(), selectedMap("a")))
				time.Sleep(time.Second)
			}
		}

		if r := f.expectRuns(3)[2]; len(r.Related["namespace"]) != 1 {
			t.Errorf("the new object gets %v; want the Secret of the run for the deletion", r.Related)
		}
	})
}

func TestBarrier_keepsTheWorkOfAnObjectThatIsBrieflyUnselected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginSelecting(t, settings{}, func(context.Context, *hook.Request) (hook.Result, error) {
			return hook.Result{RequeueAfter: 5 * time.Second}, nil
		}, selectedMap("a"))

		// No event arrives from here on, so only the barrier sees the object leave
		// the selection and return.
		f.server.Inject(harktest.Fault{EventDelay: time.Hour})
		f.change("a", unselect)
		time.Sleep(5 * time.Second)
		f.expectRuns(1)

		f.change("a", func(m *corev1.ConfigMap) { m.Labels = selectedMap("a").Labels })
		time.Sleep(recheckPause)
		f.expectRuns(2)
	})
}

// The CRD is deleted and created again between two watches, so only the barrier
// can find it missing.
func TestBarrier_doesNotLeaveARunWithAnOptionalTypeThatIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := newRelating(t, settings{Relations: []Relation{All}})
		anything := map[string]any{"openAPIV3Schema": map[string]any{
			"type": "object", "x-kubernetes-preserve-unknown-fields": true,
		}}
		definition := &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "apiextensions.k8s.io/v1",
			"kind":       "CustomResourceDefinition",
			"metadata":   map[string]any{"name": "widgets.example.com"},
			"spec": map[string]any{
				"group": "example.com",
				"scope": "Namespaced",
				"names": map[string]any{"kind": "Widget", "plural": "widgets"},
				"versions": []any{
					map[string]any{"name": "v1", "served": true, "storage": true, "schema": anything},
				},
			},
		}}
		f.do(f.server.Create(t.Context(), definition.DeepCopy()))
		f.do(f.server.Create(t.Context(), selectedMap("a")))

		client := rig.Connect(f.t, f.server.Config())
		source := listwatch.New(client, widgets, listwatch.Options{JSON: true, Optional: true})
		i := informer.New(source, informer.Options{Optional: true})
		f.do(f.engine.AddOptional(All, "widgets", source, i))
		go i.Run(t.Context())
		f.addSource()
		time.Sleep(time.Minute)

		f.server.Inject(harktest.Fault{Verb: "watch", Resource: "widgets", Delay: 10 * time.Second})
		f.do(f.server.Delete(t.Context(), definition.DeepCopy()))
		time.Sleep(time.Second)
		f.change("a", func(m *corev1.ConfigMap) { m.Data = map[string]string{"changed": ""} })
		f.do(f.server.Create(t.Context(), definition.DeepCopy()))
		time.Sleep(time.Minute)

		runs := f.requests()
		if last := runs[len(runs)-1]; len(runs) < 2 || last.Optional["all"]["widgets"] == nil {
			t.Errorf("the last of %d runs has %#v; want a run for the change, with an empty list",
				len(runs), last.Optional)
		}
	})
}
