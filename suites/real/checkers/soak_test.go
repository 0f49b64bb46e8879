//go:build unix

package checkers

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/workqueue"
)

// TestSoak runs a controller whose keys depend on other objects in all ways
// that Hark tracks. Its reconciles write, fail and park their keys. Each round
// makes changes under faults, and then ends the faults. At rest, the last
// reconcile of each key must have seen what the server has.
func TestSoak_eachKeySeesAllThatItReads(t *testing.T) {
	s := newSoakChecker(t)
	r := s.random("changes")
	start := time.Now()

	s.round(r, nil)
	s.logResources("after the first round")
	for s.violations.sum("") == 0 && time.Since(start) < *durationFlag {
		needsRestart := time.Since(start) > *durationFlag/2 &&
			s.amounts.sum(faultPrefix+"server restarts") == 0
		switch {
		case needsRestart:
			s.round(r, s.restartServer)
		case r.chance(20):
			s.round(r, func() { s.whileOutOfScope(pick(r, s.namespaces...), func() { s.change(r) }) })
		default:
			s.round(r, nil)
		}
	}

	s.logResources("at the end")
	s.requireAmounts("changes", "keys checked",
		"reconciles that parked their key", "dashboard pages searched")
	s.requireNoViolation()
}

const (
	changesPerRound = 30
	// widgetSlots is the number of Widgets that a namespace can have.
	widgetSlots = 10
	// secretValue is part of the value of each Secret.
	secretValue = "the-value-of-a-secret"
	// soakController is the name of the controller.
	soakController = "soak"
)

type soakChecker struct {
	*checker
	namespaces []string
	network    *network
	own        *api // is made from Hark's client
	dashboard  *dash.Dashboard
	outcomes   *random // of reconciles
	deletions  deletions

	mu sync.Mutex
	// seen has what the last reconcile of a key has read. It lacks a key that
	// runs, or waits for a retry.
	seen map[hark.Key]string
	// needsCleanup has the Widgets that have had a reconcile and no cleanup.
	needsCleanup map[types.UID]hark.Key
}

func newSoakChecker(t *testing.T) *soakChecker {
	s := &soakChecker{
		checker:      newChecker(t),
		dashboard:    dash.New(dash.Options{}),
		seen:         map[hark.Key]string{},
		needsCleanup: map[types.UID]hark.Key{},
	}
	s.outcomes = s.random("reconciles")

	// Up to 16 namespaces have a watch each, and more share one. Only three of
	// them get objects.
	count := pick(s.random("namespaces"), 3, 20)
	t.Logf("%d namespaces", count)
	s.namespaces = s.createNamespaces(count)[:3]

	client, network := s.connect(s.config())
	s.network = network
	s.own = newAPI(client.Config())

	manager := hark.NewManager(client, hark.ManagerOptions{
		Namespaces: informer.LabeledNamespaces(inScope),
		Observers:  []observe.Observer{s.dashboard},
		Logger:     s.logger,
	})
	controller := hark.New(manager, hark.Options[unstructured.Unstructured]{
		Name:      soakController,
		GVK:       widgets.gvk(),
		Reconcile: s.reconcile,
		Finalizer: hark.Finalizer[unstructured.Unstructured]{Name: finalizer, Cleanup: s.cleanUp},
		Watches: []hark.Watch{
			hark.Reads[corev1.ConfigMap](),
			hark.Reads[corev1.Secret]().OnDemand(),
			hark.Reads[accountView](),
		},
		Indexes: []hark.Index{
			hark.IndexField(groupField, func(m *corev1.ConfigMap) []string {
				return []string{m.Annotations[groupField]}
			}),
		},
		Workers: 8,
		Queue: hark.QueueOptions{
			Backoff: workqueue.Backoff{Base: 10 * time.Millisecond, Max: time.Second},
		},
	})

	s.runUntilCleanup(controller.Run)
	s.awaitSync(controller.Synced())
	return s
}

func (s *soakChecker) reconcile(
	ctx context.Context, cache *hark.Cache, key hark.Key, object *unstructured.Unstructured,
) (hark.Result, error) {
	s.amounts.increment("reconciles")
	s.mu.Lock()
	delete(s.seen, key)
	s.needsCleanup[object.GetUID()] = key
	s.mu.Unlock()

	w := widgetOf(object)
	if w.Spec.WritesOutput {
		if err := s.writeOutput(ctx, w); err != nil {
			return hark.Result{}, err
		}
	}
	inputs, err := dependencies[w.Spec.Dependency].read(ctx, cache, w)
	if err != nil {
		return hark.Result{}, err
	}

	// The pause gives the inputs time to change during the reconcile.
	time.Sleep(pick(s.outcomes, 0, 0, 5*time.Millisecond, 100*time.Millisecond))
	if s.outcomes.chance(10) {
		s.amounts.increment("reconciles that failed")
		return hark.Result{}, errorWithSecrets(inputs)
	}

	s.mu.Lock()
	s.seen[key] = w.describe(inputs)
	s.mu.Unlock()

	if s.outcomes.chance(33) {
		s.amounts.increment("reconciles that parked their key")
		// The patch often changes nothing. Its error is ignored, because the key is
		// parked anyway.
		status := tree{"status": tree{"error": pick(s.outcomes, "one", "one", "another")}}
		_ = s.own.patch(ctx, widgets, key, status, "status")
		return hark.Result{}, hark.Permanent(errorWithSecrets(inputs))
	}
	return hark.Result{}, nil
}

// writeOutput writes a ConfigMap that other keys may read.
func (s *soakChecker) writeOutput(ctx context.Context, w *widget) error {
	output := applycorev1.ConfigMap("output-"+slotOf(w.Name), w.Namespace).
		WithLabels(map[string]string{groupField: w.Spec.Group}).
		WithAnnotations(map[string]string{valueField: fmt.Sprint(w.Generation)})
	_, err := s.own.typed.CoreV1().ConfigMaps(w.Namespace).
		Apply(ctx, output, metav1.ApplyOptions{FieldManager: soakController, Force: true})
	return err
}

// errorWithSecrets returns the error of a careless reconciler.
func errorWithSecrets(inputs []input) error {
	text := "the reconcile fails on purpose"
	for _, in := range inputs {
		text += " " + in.secret
	}
	return errors.New(text)
}

func (s *soakChecker) cleanUp(
	_ context.Context, _ *hark.Cache, key hark.Key, object *unstructured.Unstructured,
) (hark.Result, error) {
	s.amounts.increment("cleanups")
	if !s.deletions.beganBefore(object.GetUID(), time.Now()) {
		s.violate(ruleCleanupOnlyAfterDeletion, "%s", key)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.seen, key)
	delete(s.needsCleanup, object.GetUID())
	return hark.Result{}, nil
}

// round makes changes under faults, and checks the state at rest. In the middle
// it calls incident, unless that is nil.
func (s *soakChecker) round(r *random, incident func()) {
	s.amounts.increment("rounds")
	s.network.disturb(r)
	for range changesPerRound / 2 {
		s.change(r)
	}

	if incident != nil {
		incident()
	}

	s.network.disturb(r)
	for range changesPerRound / 2 {
		s.change(r)
	}

	// The faults last a little longer, so that the reconciles of the last changes
	// meet them too.
	time.Sleep(500 * time.Millisecond)
	s.network.setConditions(conditions{})

	s.awaitNoDifference("at rest each key has seen all that it reads", s.findOutdatedKeys)

	pages := []string{"/api/state", "/api/keys"}
	for _, object := range s.list(widgets, "") {
		s.amounts.increment("keys checked")
		pages = append(pages, "/api/keys/"+soakController+"/"+keyOf(&object).String())
	}
	s.searchDashboard(pages)
}

// change writes as this process or as another one. It ignores errors, because
// the checks ask the server what it has.
func (s *soakChecker) change(r *random) {
	s.amounts.increment("changes")
	namespace := pick(r, s.namespaces...)
	writer := pick(r, s.admin, s.admin, s.own)
	if r.chance(25) {
		s.changeWidget(r, writer, namespace)
	} else {
		s.changeInput(r, writer, namespace)
	}
}

// slotOf returns the first part of the name of a Widget. The rest is always
// new, so that Hark must forget old keys.
func slotOf(name string) string {
	slot, _, _ := strings.Cut(name, ".")
	return slot
}

// findWidget returns the Widget in a slot, or nil.
func (s *soakChecker) findWidget(namespace, slot string) *unstructured.Unstructured {
	for _, object := range s.list(widgets, namespace) {
		if slotOf(object.GetName()) == slot {
			return &object
		}
	}
	return nil
}

func randomSlot(r *random) string { return fmt.Sprint(r.intN(widgetSlots)) }

func (s *soakChecker) changeWidget(r *random, writer *api, namespace string) {
	ctx := s.t.Context()
	slot := randomSlot(r)
	newName := slot + "." + r.word()
	fields := tree{"spec": randomWidgetSpec(r)}
	deletes := r.chance(33)

	switch existing := s.findWidget(namespace, slot); {
	case existing == nil:
		_ = writer.create(ctx, widgets, hark.Key{Namespace: namespace, Name: newName}, fields)
	case deletes:
		s.deletions.deleteObject(ctx, writer, widgets, existing)
	default:
		_ = writer.patch(ctx, widgets, keyOf(existing), fields)
	}
}

func (s *soakChecker) changeInput(r *random, writer *api, namespace string) {
	ctx := s.t.Context()
	target := pick(r, configMaps, configMaps, secrets, serviceAccounts)
	key := hark.Key{Namespace: namespace, Name: fmt.Sprint("input-", r.intN(pick(r, 4, 12)))}
	if r.chance(20) {
		_ = writer.objects(target, namespace).Delete(ctx, key.Name, metav1.DeleteOptions{})
		return
	}

	fields := pick(r,
		withLabels(tree{groupField: randomGroup(r)}),
		withAnnotation(groupField, randomGroup(r)),
		withAnnotation(valueField, r.word()),
		withLabels(tree{"irrelevant": r.word()}))
	if r.chance(25) {
		if owner := s.findWidget(namespace, randomSlot(r)); owner != nil {
			fields["metadata"].(tree)["ownerReferences"] = []any{
				metav1.NewControllerRef(owner, widgets.gvk()),
			}
		}
	}
	if target == secrets {
		fields["stringData"] = tree{valueField: secretValue + r.word()}
	}

	if err := writer.patch(ctx, target, key, fields); apierrors.IsNotFound(err) {
		_ = writer.create(ctx, target, key, fields)
	}
}

// findOutdatedKeys compares what the reconciles have seen with the server. It
// also finds missing cleanups.
func (s *soakChecker) findOutdatedKeys() []string {
	stored := map[resource][]unstructured.Unstructured{}
	for _, r := range []resource{widgets, configMaps, secrets, serviceAccounts} {
		stored[r] = s.list(r, "")
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	var found []string
	exists := map[types.UID]bool{}
	for _, object := range stored[widgets] {
		w := widgetOf(&object)
		exists[w.UID] = true
		want := w.describe(w.selectInputs(stored))
		switch got := s.seen[keyOf(w)]; {
		case w.DeletionTimestamp != nil:
			found = append(found, fmt.Sprintf("%s is still terminating", keyOf(w)))
		case got != want:
			found = append(found, fmt.Sprintf("%s with %+v\n\thas seen %q\n\twant     %q",
				keyOf(w), w.Spec, got, want))
		}
	}

	for uid, key := range s.needsCleanup {
		if !exists[uid] {
			found = append(found, fmt.Sprintf("%s is gone without a cleanup", key))
		}
	}
	return found
}

// searchDashboard looks for the values of Secrets, which the errors of
// reconciles contain.
func (s *soakChecker) searchDashboard(paths []string) {
	forms := []string{secretValue, base64.StdEncoding.EncodeToString([]byte(secretValue))}
	for _, path := range paths {
		response := httptest.NewRecorder()
		s.dashboard.ServeHTTP(response,
			httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil))
		if response.Code == http.StatusOK {
			s.amounts.increment("dashboard pages searched")
		}

		page := response.Body.String()
		if slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(page, form) }) {
			s.violate("the dashboard shows no value of a Secret", "%s: %s", path, page)
		}
	}
}

// logResources prints figures that show a leak in a long run. The history of
// the dashboard grows up to its bound.
func (s *soakChecker) logResources(when string) {
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	s.t.Logf("%s: %.1f MiB of heap, %d goroutines",
		when, float64(memory.HeapAlloc)/(1<<20), runtime.NumGoroutine())
}
