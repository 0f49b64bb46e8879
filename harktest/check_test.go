package harktest_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	typed "k8s.io/client-go/kubernetes/typed/core/v1"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/kube"
)

// job is one reconcile of the ConfigMap "app", which is nil after its deletion.
type job struct {
	ctx     context.Context
	app     *corev1.ConfigMap
	api     typed.CoreV1Interface
	secrets listers.SecretNamespaceLister
}

// onClientGo returns a controller that uses only client-go. Each change of a
// ConfigMap or a Secret reconciles "app".
func onClientGo(reconcile func(job) error) func(context.Context, *rest.Config) error {
	return func(ctx context.Context, config *rest.Config) error {
		defer utilnet.CloseIdleConnectionsFor(config.Transport)
		api := kubernetes.NewForConfigOrDie(config)
		factory := informers.NewSharedInformerFactory(api, 0)
		queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[string]())
		context.AfterFunc(ctx, queue.ShutDown)

		add := func(any) { queue.Add("app") }
		maps, secrets := factory.Core().V1().ConfigMaps(), factory.Core().V1().Secrets()
		for _, i := range []cache.SharedIndexInformer{maps.Informer(), secrets.Informer()} {
			if _, err := i.AddEventHandler(cache.ResourceEventHandlerFuncs{
				AddFunc:    add,
				DeleteFunc: add,
				UpdateFunc: func(_, o any) { add(o) },
			}); err != nil {
				return err
			}
		}

		factory.Start(ctx.Done())
		factory.WaitForCacheSync(ctx.Done())

		work := func(name string) {
			defer queue.Done(name)
			defer utilruntime.HandleCrash()
			app, _ := maps.Lister().ConfigMaps("default").Get(name)
			if reconcile(job{ctx, app.DeepCopy(), api.CoreV1(), secrets.Lister().Secrets("default")}) != nil {
				queue.AddRateLimited(name)
				return
			}
			queue.Forget(name)
		}

		for ctx.Err() == nil {
			if name, isShutDown := queue.Get(); !isShutDown {
				work(name)
			}
		}
		return nil
	}
}

func (j job) isGone() bool { return j.app == nil || j.app.DeletionTimestamp != nil }

func (j job) has(name string) bool {
	_, err := j.secrets.Get(name)
	return err == nil
}

// create creates a Secret that "app" owns, unless it exists. A name that ends
// with a dash is the prefix of a generated name.
func (j job) create(name string, data map[string]string) error {
	secret := &corev1.Secret{StringData: data}
	secret.OwnerReferences = []metav1.OwnerReference{
		*metav1.NewControllerRef(j.app, corev1.SchemeGroupVersion.WithKind("ConfigMap")),
	}
	secret.Name = name
	if strings.HasSuffix(name, "-") {
		secret.GenerateName = name
		secret.Name = ""
	}

	if j.has(name) {
		return nil
	}
	_, err := j.api.Secrets("default").Create(j.ctx, secret, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}

// annotate sets an annotation of the ConfigMap.
func (j job) annotate(name, value string) error {
	if j.app.Annotations[name] == value {
		return nil
	}

	metav1.SetMetaDataAnnotation(&j.app.ObjectMeta, name, value)
	updated, err := j.api.ConfigMaps("default").Update(j.ctx, j.app, metav1.UpdateOptions{})
	if err == nil {
		*j.app = *updated
	}
	return err
}

// living returns a scenario that creates "app", changes it and deletes it.
// reconcile is called only while "app" exists and is not being deleted. Tests
// that replace the Controller pass nil.
func living(reconcile func(job) error) harktest.Scenario {
	app := &corev1.ConfigMap{
		Namespace: "default", Name: "app",
		Data: map[string]string{"size": "1"},
	}
	return harktest.Scenario{
		Controller: onClientGo(func(j job) error {
			if j.isGone() {
				return nil
			}
			return reconcile(j)
		}),
		Steps: []harktest.Step{
			harktest.CreateStep(app),
			harktest.ChangeStep("grow", app, func(c *corev1.ConfigMap) { c.Data["size"] = "2" }),
			harktest.DeleteStep(app),
		},
	}
}

// growingTwice is like living, but ends with a second change instead of the deletion.
func growingTwice(reconcile func(job) error) harktest.Scenario {
	s := living(reconcile)
	app := &corev1.ConfigMap{Namespace: "default", Name: "app"}
	s.Steps[2] = harktest.ChangeStep("grow again", app, func(c *corev1.ConfigMap) { c.Data["size"] = "3" })
	return s
}

// bothOrNothing forgets the second Secret if it is interrupted after the first.
func bothOrNothing(j job) error {
	if j.has("key") {
		return nil
	}
	if err := j.create("key", nil); err != nil {
		return err
	}
	return j.create("certificate", nil)
}

func copySize(j job) error { return j.annotate("seen", j.app.Data["size"]) }

func TestCheck_findsEachSortOfDefectOnce(t *testing.T) {
	randtest.SkipIfShort(t)
	var cloud []string // Setup resets it for each run
	withCloud := func(s harktest.Scenario) harktest.Scenario {
		s.Setup = func(*harktest.Server) error { cloud = nil; return nil }
		s.Outside = func() any { return cloud }
		return s
	}

	withInvariant := living(func(j job) error {
		return errors.Join(j.annotate("ready", "yes"), j.create("key", nil))
	})
	withInvariant.Invariant = func(s *harktest.Server) error {
		apps, _ := harktest.List[*corev1.ConfigMap](s, "default")
		secrets, _ := harktest.List[*corev1.Secret](s, "default")
		if len(apps) > 0 && len(secrets) > 0 && apps[0].Annotations["ready"] == "" {
			return errors.New("a key exists before the app is ready")
		}
		return nil
	}

	ignoresDeletion := living(nil)
	ignoresDeletion.Controller = onClientGo(func(j job) error {
		if j.app == nil {
			return nil
		}
		return j.create("key", nil)
	})

	ignoring := living(bothOrNothing)
	ignoring.Ignore = []string{"secrets/*/certificate"}

	for name, c := range map[string]struct {
		scenario harktest.Scenario
		alarms   []string
		plan     string // of the first alarm
	}{
		"two writes that belong together": {
			living(bothOrNothing),
			[]string{"missing secrets/default/certificate"},
			"step-1-crash-after-create-secrets-key-1",
		},
		"the same, ignored": {ignoring, nil, ""},
		"a stale cache": {living(func(j job) error {
			if err := copySize(j); err != nil {
				return err
			}
			if all, _ := j.secrets.List(labels.Everything()); len(all) > 0 {
				return nil
			}
			return j.create("key-", nil)
		}), []string{"surplus secrets/default/key-*"}, "late-watch-secrets"},
		"a rollback that a crash skips": {withCloud(living(func(j job) error {
			if j.app.Annotations["disk"] != "" {
				return nil
			}
			cloud = append(cloud, "disk")
			err := j.annotate("disk", "made")
			if err != nil && !apierrors.IsTimeout(err) {
				cloud = cloud[:len(cloud)-1]
			}
			return err
		})), []string{"differs outside []"}, "late-watch-configmaps|crash-before"},
		"a missed step": {growingTwice(func(j job) error {
			switch size := j.app.Data["size"]; {
			case size == "1":
				return j.create("small", nil)
			case size == "2" && j.has("small"):
				return j.api.Secrets("default").Delete(j.ctx, "small", metav1.DeleteOptions{})
			}
			return nil
		}), []string{"surplus secrets/default/small"}, "next-step-before|down-for-two"},
		"records of a missed step": {growingTwice(func(j job) error {
			size, sizes := j.app.Data["size"], j.app.Annotations["sizes"]
			if !strings.HasSuffix(sizes, size) {
				return j.annotate("sizes", sizes+size)
			}
			return j.create("backup-of-"+size, nil)
		}), nil, ""},
		"one cause with more and with fewer symptoms": {living(func(j job) error {
			if j.has("key") {
				return nil
			}
			for _, name := range []string{"key", "authority", "certificate"} {
				if err := j.create(name, nil); err != nil {
					return err
				}
			}
			return nil
		}), []string{"missing secrets/default/authority"}, "crash-after-create-secrets-key"},
		"two causes in one object": {living(func(j job) error {
			if j.has("done") {
				return nil
			}
			_ = j.annotate("a", "yes")
			if fresh, err := j.api.ConfigMaps("default").Get(j.ctx, "app", metav1.GetOptions{}); err == nil {
				j.app = fresh
				_ = j.annotate("b", "yes")
			}
			return j.create("done", nil)
		}), []string{"metadata.annotations.a", "metadata.annotations.b"}, "refuse"},
		"one cause in two namespaces": {living(func(j job) error {
			if j.app.Annotations["copied"] != "" {
				return nil
			}
			if err := j.annotate("copied", "soon"); err != nil {
				return err
			}
			for _, namespace := range []string{"kube-public", "kube-system"} {
				_, _ = j.api.Secrets(namespace).Create(j.ctx,
					&corev1.Secret{Name: "copy"}, metav1.CreateOptions{})
			}
			return nil
		}), []string{"missing secrets/kube-public/copy"}, ""},
		"a dropped conflict of a deletion": {living(func(j job) error {
			if old, err := j.secrets.Get("old"); err == nil && j.app.Data["size"] == "2" && !j.has("done") {
				options := metav1.DeleteOptions{
					Preconditions: &metav1.Preconditions{ResourceVersion: &old.ResourceVersion},
				}
				if err := j.api.Secrets("default").Delete(j.ctx, "old", options); err != nil &&
					!apierrors.IsConflict(err) {
					return err
				}
				return j.create("done", nil)
			}
			if j.app.Data["size"] == "1" {
				return j.create("old", nil)
			}
			return nil
		}), []string{"missing secrets/default/done", "surplus secrets/default/old"}, ""},
		"a restart that a crash skips": {living(func(j job) error {
			if seen := j.app.Annotations["seen"]; seen == "" || seen == j.app.Data["size"] {
				return errors.Join(copySize(j), j.create("session", nil))
			}
			if err := copySize(j); err != nil {
				return err
			}
			return j.api.Secrets("default").Delete(j.ctx, "session", metav1.DeleteOptions{})
		}), []string{"kept secrets/default/session"}, "step-2-crash-after-update"},
		"a dropped conflict": {living(func(j job) error {
			if j.has("done") {
				return nil
			}
			if err := j.annotate("seen", "yes"); err != nil && !apierrors.IsConflict(err) {
				return err
			}
			return j.create("done", nil)
		}), []string{"differs configmaps/default/app metadata.annotations.seen"}, "conflict"},
		"children of a terminating owner": {
			ignoresDeletion,
			[]string{"surplus secrets/default/key"},
			"step-3-foreground-deletion",
		},
		"a loop after an error": {living(func(j job) error {
			if n, err := strconv.Atoi(j.app.Annotations["tries"]); err == nil {
				return j.annotate("tries", strconv.Itoa(n+1))
			}
			if err := j.create("key", nil); apierrors.IsInternalError(err) {
				return j.annotate("tries", "1")
			}
			return nil
		}), []string{"restless configmaps/default/app"}, "refuse"},
		"a panic": {living(func(j job) error {
			if err := j.create("key", nil); err != nil {
				panic(err)
			}
			return nil
		}), []string{"panic in harktest_test.", "missing secrets/default/key"}, "refuse"},
		"a condition that stays": {withConditions(func(conditions *[]metav1.Condition, hasFailed bool) {
			if hasFailed {
				*conditions = []metav1.Condition{{Type: "Degraded", Status: "True", Reason: "Failed"}}
			}
		}), []string{"differs services/default/app status.conditions[Degraded]"}, "refuse"},
		"an owner that comes back": {living(func(j job) error {
			if err := copySize(j); !apierrors.IsNotFound(err) {
				return err
			}
			_, _ = j.api.ConfigMaps("default").Create(j.ctx,
				&corev1.ConfigMap{Name: "app"}, metav1.CreateOptions{})
			return nil
		}), []string{"surplus configmaps/default/app"}, "next-step-before"},
		"an invariant": {withInvariant, []string{"invariant"}, "refuse"},
	} {
		t.Run(name, func(t *testing.T) {
			// Accepted alarms are in the report, but do not fail this test.
			c.scenario.Accept = []string{"*"}
			report := harktest.Check(t, c.scenario)

			hasName := func(a harktest.Alarm, want string) bool { return strings.Contains(a.Name, want) }
			if !slices.EqualFunc(report.Alarms, c.alarms, hasName) ||
				len(c.alarms) > 0 && !regexp.MustCompile(c.plan).MatchString(report.Alarms[0].Plan) {
				t.Errorf("want %q by %s", c.alarms, c.plan) // the log has the alarms
			}
		})
	}
}

// droppingErrors returns a scenario whose controller creates a Secret and a
// ServiceAccount, and ignores their errors.
func droppingErrors() harktest.Scenario {
	return living(func(j job) error {
		if j.has("done") {
			return nil
		}
		_ = j.create("key", nil)
		_, _ = j.api.ServiceAccounts("default").Create(j.ctx,
			&corev1.ServiceAccount{Name: "bot"}, metav1.CreateOptions{})
		if err := j.create("done", nil); err != nil {
			return err
		}
		time.Sleep(5 * time.Second) // until even a late watch has delivered "done"
		return nil
	})
}

func TestCheck_allowsACounterToMissAVersion(t *testing.T) {
	randtest.SkipIfShort(t)

	// keeping returns a scenario whose controller maintains a Secret. next computes
	// its data from the old data and the size.
	keeping := func(next func(old map[string][]byte, size string) map[string][]byte) harktest.Scenario {
		s := growingTwice(func(j job) error {
			child, err := j.api.Secrets("default").Get(j.ctx, "child", metav1.GetOptions{})
			switch {
			case apierrors.IsNotFound(err):
				child = &corev1.Secret{
					Name: "child",
					Data: next(nil, j.app.Data["size"]),
				}
				_, err = j.api.Secrets("default").Create(j.ctx, child, metav1.CreateOptions{})
			case err == nil:
				child.Data = next(child.Data, j.app.Data["size"])
				_, err = j.api.Secrets("default").Update(j.ctx, child, metav1.UpdateOptions{})
			}
			return err
		})
		s.Accept = []string{"*"}
		return s
	}

	counting := func(first int) func(map[string][]byte, string) map[string][]byte {
		return func(old map[string][]byte, size string) map[string][]byte {
			if string(old["size"]) == size {
				return old
			}
			count := first
			if previous, err := strconv.Atoi(string(old["count"])); err == nil {
				count = previous + 1
			}
			return map[string][]byte{"size": []byte(size), "count": []byte(strconv.Itoa(count))}
		}
	}

	for name, c := range map[string]struct {
		next   func(old map[string][]byte, size string) map[string][]byte
		alarms int
	}{
		"it counts the upgrades":                                 {counting(0), 0},
		"it adds one member for each version, whatever the size": {counting(1), 1},
		"only an update applies the size": {func(old map[string][]byte, size string) map[string][]byte {
			switch {
			case old == nil:
				return map[string][]byte{"size": []byte(size), "members": []byte("1")}
			case string(old["size"]) != size:
				return map[string][]byte{"size": []byte(size), "members": []byte(size)}
			}
			return old
		}, 1},
		"it follows only a step of one": {func(old map[string][]byte, size string) map[string][]byte {
			if string(old["size"]) == "1" && size == "3" {
				return old
			}
			return map[string][]byte{"size": []byte(size)}
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			if report := harktest.Check(t, keeping(c.next)); len(report.Alarms) != c.alarms {
				t.Errorf("want %d alarms", c.alarms) // the log has them
			}
		})
	}
}

func TestCheck_allowsAFinalizerToMakeItsHelperAgain(t *testing.T) {
	randtest.SkipIfShort(t)
	for name, c := range map[string]struct {
		helper metav1.ObjectMeta
		alarms []string
	}{
		"it has a fixed name": {metav1.ObjectMeta{Name: "helper"}, nil},
		"it can leak": {
			metav1.ObjectMeta{GenerateName: "helper-"},
			[]string{"surplus secrets/default/helper-*"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := living(nil)
			s.Controller = onClientGo(func(j job) error {
				app, err := j.api.ConfigMaps("default").Get(j.ctx, "app", metav1.GetOptions{})
				if apierrors.IsNotFound(err) {
					return nil
				} else if err != nil {
					return err
				}

				app.Finalizers = []string{"example.com/cleanup"}
				if app.DeletionTimestamp != nil {
					app.Finalizers = nil
					helper, err := j.api.Secrets("default").Create(j.ctx,
						&corev1.Secret{ObjectMeta: c.helper}, metav1.CreateOptions{})
					if err != nil && !apierrors.IsAlreadyExists(err) {
						return err
					}
					if err := j.api.Secrets("default").Delete(
						j.ctx, cmp.Or(c.helper.Name, helper.Name), metav1.DeleteOptions{},
					); err != nil {
						return err
					}
				}

				_, err = j.api.ConfigMaps("default").Update(j.ctx, app, metav1.UpdateOptions{})
				return err
			})
			s.Accept = []string{"*"}

			hasName := func(a harktest.Alarm, want string) bool { return a.Name == want }
			if !slices.EqualFunc(harktest.Check(t, s).Alarms, c.alarms, hasName) {
				t.Errorf("want %q", c.alarms) // the log has the alarms
			}
		})
	}
}

// duplicating keeps one Secret with a generated name and without an owner. If a
// stale cache has made it create a second one, it deletes one of them.
func duplicating(j job) error {
	all, _ := j.secrets.List(labels.Everything())
	switch {
	case len(all) > 1:
		return j.api.Secrets("default").Delete(j.ctx, max(all[0].Name, all[1].Name), metav1.DeleteOptions{})
	case len(all) == 1:
		return nil
	}

	_, err := j.api.Secrets("default").Create(j.ctx,
		&corev1.Secret{GenerateName: "worker-"}, metav1.CreateOptions{})
	return errors.Join(err, copySize(j))
}

func TestCheck_notesABriefSurplus(t *testing.T) {
	s := living(duplicating)
	s.Steps = s.Steps[:1]
	s.Ignore = []string{"configmaps/* metadata.annotations"}
	wantNote(t, harktest.Check(t, s), "secrets/default/worker-*: the controller has created")
}

func wantNote(t *testing.T, r harktest.Report, text string) {
	t.Helper()
	if !strings.Contains(strings.Join(r.Notes, "\n"), text) {
		t.Errorf("want a note with %q", text) // the log has the notes
	}
}

func TestCheck_injectsFaultsIntoEachWriteOfANewField(t *testing.T) {
	randtest.SkipIfShort(t)
	s := living(func(j job) error {
		if _, err := j.api.Secrets("default").Get(j.ctx, "done", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			return err
		}

		app, err := j.api.ConfigMaps("default").Get(j.ctx, "app", metav1.GetOptions{})
		if err != nil {
			return err
		}
		j.app = app

		for n := range 8 {
			if err := j.annotate("progress", strconv.Itoa(n)); err != nil {
				return err
			}
			// Only this update, in the middle of the others, drops its error.
			if n == 4 {
				_ = j.annotate("id", "42")
				if j.app, err = j.api.ConfigMaps("default").Get(j.ctx, "app", metav1.GetOptions{}); err != nil {
					return err
				}
			}
		}
		return j.create("done", nil)
	})
	s.Steps = s.Steps[:1]
	s.Accept = []string{"*"}

	if alarms := harktest.Check(t, s).Alarms; len(alarms) != 1 ||
		!strings.HasSuffix(alarms[0].Name, "annotations.id") {
		t.Error("want an alarm for the sixth of nine updates") // the log has the alarms
	}
}

func TestCheck_confirmsADefectThatHitsAnyNamespace(t *testing.T) {
	runs := 0
	s := living(func(j job) error {
		if j.has("done") {
			return nil
		}

		namespaces := []string{"kube-public", "kube-system"}
		// The order changes from run to run, as that of a map would.
		if runs%2 == 0 {
			slices.Reverse(namespaces)
		}
		for _, namespace := range namespaces {
			_, _ = j.api.Secrets(namespace).Create(j.ctx,
				&corev1.Secret{Name: "copy"}, metav1.CreateOptions{})
		}

		err := j.create("done", nil)
		time.Sleep(5 * time.Second) // until even a late watch has delivered "done"
		return err
	})
	s.Steps = s.Steps[:1]
	s.Setup = func(*harktest.Server) error { runs++; return nil }
	s.Accept = []string{"*"}

	if alarms := harktest.Check(t, s).Alarms; len(alarms) != 1 {
		t.Error("want one alarm") // the log has the alarms
	}
}

func TestCheck_allowsWhatOnlyAMissedVersionExplains(t *testing.T) {
	t.Run("an object of the user stays", func(t *testing.T) {
		old := &corev1.Secret{Namespace: "default", Name: "old"}
		s := growingTwice(func(j job) error {
			if j.app.Data["size"] != "2" || !j.has("old") {
				return nil
			}
			return j.api.Secrets("default").Delete(j.ctx, "old", metav1.DeleteOptions{})
		})
		s.Setup = func(s *harktest.Server) error { return s.Create(context.Background(), old.DeepCopy()) }
		harktest.Check(t, s)
	})

	t.Run("what outlives its owner has the size before", func(t *testing.T) {
		var size atomic.Value // of a disk, in one run
		s := living(func(j job) error {
			size.Store(j.app.Data["size"])
			return copySize(j)
		})

		s.Setup = func(*harktest.Server) error { size.Store("none"); return nil }
		s.Outside = func() any {
			if current := size.Load(); current != "none" {
				return map[string]any{"size": current}
			}
			return nil
		}
		harktest.Check(t, s)
	})
}

// A controller often joins a list from its cache into one text, such as a script
// or the addresses of its peers.
func TestCheck_takesNoOrderWithinATextForADifference(t *testing.T) {
	for _, separator := range []string{"\n", ";", ", "} {
		runs := 0
		s := living(func(j job) error {
			peers := []string{"ping a", "ping b", "ping c"}
			if runs%2 == 0 {
				slices.Reverse(peers)
			}
			return j.annotate("peers", strings.Join(peers, separator))
		})
		s.Setup = func(*harktest.Server) error { runs++; return nil }
		s.Steps = s.Steps[:1]
		harktest.Check(t, s)
	}
}

func TestCheck_comparesOnlyThePresenceOfATime(t *testing.T) {
	s := living(func(j job) error {
		if j.app.Annotations["ready-at"] != "" {
			return nil
		}
		if time.Since(j.app.CreationTimestamp.Time) > 2*time.Second {
			return j.annotate("ready-at", "unknown")
		}
		return j.annotate("ready-at", time.Now().Format(time.RFC3339))
	})
	s.Steps = s.Steps[:1]
	harktest.Check(t, s)
}

func TestCheck_stopsALoopOfCreations(t *testing.T) {
	s := living(func(j job) error {
		meta := metav1.ObjectMeta{Name: "draft"}
		if err := copySize(j); !apierrors.IsInternalError(err) {
			return err
		}

		for j.ctx.Err() == nil {
			_, _ = j.api.Secrets("default").Create(j.ctx,
				&corev1.Secret{ObjectMeta: meta}, metav1.CreateOptions{})
			_ = j.api.Secrets("default").Delete(j.ctx, "draft", metav1.DeleteOptions{})
		}
		return nil
	})
	s.Steps = s.Steps[:1]
	s.Accept = []string{"*"}

	if alarms := harktest.Check(t, s).Alarms; len(alarms) != 1 ||
		!strings.HasPrefix(alarms[0].Name, "restless secrets/") {
		t.Error("want one alarm for the loop") // the log has the alarms
	}
}

func TestCheck_findsAHandlerThatTakesNoTombstone(t *testing.T) {
	randtest.SkipIfShort(t)
	source := &corev1.Secret{Namespace: "default", Name: "source"}
	s := harktest.Scenario{
		Setup: func(s *harktest.Server) error {
			return s.Put(
				source.DeepCopy(),
				&corev1.ConfigMap{Namespace: "default", Name: "copy"},
			)
		},
		Controller: func(ctx context.Context, config *rest.Config) error {
			api := kubernetes.NewForConfigOrDie(config)
			secrets := informers.NewSharedInformerFactory(api, 0).Core().V1().Secrets().Informer()
			_, err := secrets.AddEventHandler(cache.ResourceEventHandlerFuncs{DeleteFunc: func(object any) {
				if _, isSecret := object.(*corev1.Secret); isSecret {
					_ = api.CoreV1().ConfigMaps("default").Delete(ctx, "copy", metav1.DeleteOptions{})
				}
			}})
			secrets.RunWithContext(ctx)
			return err
		},
		Steps:  []harktest.Step{harktest.DeleteStep(source)},
		Accept: []string{"*"},
	}

	// Other plans find this defect too. So the test runs itself in a child process,
	// where -test.run selects only the broken watch.
	cmd := exec.CommandContext(t.Context(), os.Args[0],
		"-test.v", "-test.count=10", "-test.run", "^"+t.Name()+"$/broken-watch-secrets")
	cmd.Env = append(os.Environ(), failingVariable+"=tombstone")
	if os.Getenv(failingVariable) != "" { // only this plan, because others find it too
		harktest.Check(t, s)
	} else if output, err := cmd.CombinedOutput(); strings.Count(
		string(output), "accepted: surplus configmaps/default/copy",
	) != 10 {
		t.Errorf("want the alarm in each of 10 runs, got %v:\n%s", err, output)
	}
}

func TestCheck_allowsAnyOfSeveralSiblingsToBeDeleted(t *testing.T) {
	s := living(nil)
	s.Steps = s.Steps[:2]
	starts := 0 // in this run
	s.Setup = func(*harktest.Server) error { starts = 0; return nil }

	s.Controller = func(ctx context.Context, config *rest.Config) error {
		starts++
		// After a restart, the controller deletes the other sibling.
		victim := fmt.Sprint(starts % 2)
		return onClientGo(func(j job) error {
			all, err := j.api.Secrets("default").List(ctx, metav1.ListOptions{})
			switch {
			case err != nil, j.isGone():
				return err
			case len(all.Items) == 0, len(all.Items) == 1 && j.app.Data["size"] == "1":
				meta := metav1.ObjectMeta{
					GenerateName: "member-",
					Labels:       map[string]string{"index": fmt.Sprint(len(all.Items))},
				}
				_, err = j.api.Secrets("default").Create(ctx,
					&corev1.Secret{ObjectMeta: meta}, metav1.CreateOptions{})
			case len(all.Items) == 2 && j.app.Data["size"] == "2":
				err = j.api.Secrets("default").DeleteCollection(ctx,
					metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: "index=" + victim})
			}
			return err
		})(ctx, config)
	}

	harktest.Check(t, s)
}

func TestCheck_tellsOthersFromTheUser(t *testing.T) {
	randtest.SkipIfShort(t)
	s := living(bothOrNothing)
	s.Accept = []string{"*"}
	s.Others = func(ctx context.Context, s *harktest.Server) {
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			key := &corev1.Secret{Namespace: "default", Name: "key"}
			// This fails as long as the Secret does not exist.
			_ = s.Change(ctx, key, func() { key.Labels = map[string]string{"signed": "yes"} })
		}
	}

	if text := harktest.Check(t, s).Alarms[0].Text; !regexp.MustCompile(
		`others +update secrets/default/key`,
	).MatchString(text) {
		t.Errorf("got %s", text)
	}
}

func TestCheck_runsTheCustomStepAndTheStubOfTheDocs(t *testing.T) {
	app := &corev1.ConfigMap{Namespace: "default", Name: "app"}
	web := &corev1.Service{Namespace: "default", Name: "web"}
	both := harktest.Step{Name: "create the app with its Service", Do: func(ctx context.Context, s *harktest.Server) error {
		return errors.Join(s.Create(ctx, app.DeepCopy()), s.Create(ctx, web.DeepCopy()))
	}}

	// Check fails unless the stub gives the controller an address to write.
	harktest.Check(t, harktest.Scenario{
		Controller: living(func(j job) error {
			service, err := j.api.Services("default").Get(j.ctx, "web", metav1.GetOptions{})
			if err != nil || len(service.Status.LoadBalancer.Ingress) == 0 {
				return errors.New("no address yet")
			}
			return j.annotate("address", service.Status.LoadBalancer.Ingress[0].IP)
		}).Controller,
		Steps: []harktest.Step{both},
		Others: func(ctx context.Context, s *harktest.Server) {
			for ; ctx.Err() == nil; time.Sleep(time.Second) {
				service := &corev1.Service{Namespace: "default", Name: "web"}
				if s.Get(ctx, service) == nil && len(service.Status.LoadBalancer.Ingress) == 0 {
					service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.7"}}
					_ = s.UpdateStatus(ctx, service)
				}
			}
		},
	})
}

func TestCheck_reportsALateWatchFromTheStepThatItHarms(t *testing.T) {
	s := living(func(j job) error {
		all, _ := j.secrets.List(labels.Everything())
		if j.app.Data["size"] == "2" && len(all) == 0 {
			return errors.Join(j.create("key-", nil), copySize(j))
		}
		return copySize(j)
	})
	s.Accept = []string{"*"}

	alarm := harktest.Check(t, s).Alarms[0]
	if alarm.Plan != "late-watch-secrets" || !strings.Contains(alarm.Text, "from that step on") ||
		strings.Contains(alarm.Text, "create configmaps") {
		t.Errorf("got %s", alarm.Text)
	}
}

func TestCheck_takesNothingRandomForADifference(t *testing.T) {
	randtest.SkipIfShort(t)
	report := harktest.Check(t, living(func(j job) error {
		all, err := j.api.Secrets("default").List(j.ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}

		if len(all.Items) == 0 {
			return j.create("token-"+strings.ToLower(rand.Text()), map[string]string{"password": rand.Text()})
		}
		if len(all.Items) < 3 {
			return j.create("key-", map[string]string{
				"born":    fmt.Sprint(time.Now().Unix()),
				"version": j.app.ResourceVersion,
			})
		}

		var names []string
		for _, s := range all.Items {
			names = append(names,
				fmt.Sprint(s.Name, " ", s.UID, " ", s.CreationTimestamp.Format(time.RFC3339)))
		}
		_, err = j.api.ConfigMaps("default").Update(j.ctx, j.app, metav1.UpdateOptions{})
		return errors.Join(err, j.annotate("children", strings.Join(names, ", ")), copySize(j))
	}))
	if report.Plans < 30 {
		t.Errorf("got %+v", report)
	}
}

func TestCheck_losesTheResponseForARandomNameWithALateWatch(t *testing.T) {
	s := living(nil)
	s.Steps = s.Steps[:1]
	s.Controller = func(ctx context.Context, config *rest.Config) error {
		// This flag makes up for a stale cache, unless the response is lost.
		hasCreated := false
		return onClientGo(func(j job) error {
			if all, _ := j.secrets.List(labels.Everything()); j.isGone() || hasCreated || len(all) > 0 {
				return nil
			}
			err := j.create("key-"+strings.ToLower(rand.Text()), nil)
			hasCreated = err == nil
			return err
		})(ctx, config)
	}
	s.Accept = []string{"*"}

	alarms := harktest.Check(t, s).Alarms
	if len(alarms) != 1 || alarms[0].Name != "surplus secrets/default/key-*" ||
		alarms[0].Plan != "step-1-lose-response-create-secrets-1-late-watch" {
		t.Errorf("got %+v", alarms)
	}
}

func TestCheck_countsRandomKeysOutside(t *testing.T) {
	randtest.SkipIfShort(t)
	type role struct {
		Name string `json:"name"`
	}

	for name, c := range map[string]struct {
		add   func(roles map[string]any, name string)
		alarm string
	}{
		"with values": {
			func(roles map[string]any, name string) { roles[name] = "reader" },
			"differs outside roles.app-*",
		},
		"without values": {
			func(roles map[string]any, name string) { roles[name] = struct{}{} },
			"differs outside roles.app-*",
		},
		"in a list": {func(roles map[string]any, name string) {
			all, _ := roles["all"].([]role)
			roles["all"] = append(all, role{name})
		}, "differs outside roles.all[app-*]"},
	} {
		t.Run(name, func(t *testing.T) {
			var roles map[string]any // Setup resets it for each run
			s := living(func(j job) error {
				app, err := j.api.ConfigMaps("default").Get(j.ctx, "app", metav1.GetOptions{})
				if err != nil || app.Annotations["role"] != "" {
					return err
				}

				name := "app-" + rand.Text()
				c.add(roles, name) // it leaks if the next write fails
				return j.annotate("role", name)
			})
			s.Steps = s.Steps[:1]
			s.Setup = func(*harktest.Server) error { roles = map[string]any{}; return nil }
			s.Outside = func() any { return map[string]any{"roles": roles} }
			s.Accept = []string{"*"}

			if alarms := harktest.Check(t, s).Alarms; len(alarms) != 1 || alarms[0].Name != c.alarm {
				t.Errorf("want only %q", c.alarm) // the log has the alarms
			}
		})
	}
}

func TestCheck_takesARareKeyOutsideForNoRandomOne(t *testing.T) {
	runs := 0
	s := living(copySize)
	s.Steps = s.Steps[:1]
	s.Setup = func(*harktest.Server) error { runs++; return nil }
	s.Outside = func() any { return map[string]int{fmt.Sprint("first-", runs == 1): 1} }
	wantNote(t, harktest.Check(t, s), "outside first-false")
}

func TestCheck_takesNoTimeOfAScheduleForADifference(t *testing.T) {
	s := living(func(j job) error {
		if j.has("backup") {
			return nil
		}
		// The schedule makes the time equal in all runs without a fault.
		time.Sleep(time.Until(time.Now().Truncate(5 * time.Minute).Add(time.Minute + 40*time.Second)))
		now := time.Now().UTC()
		return j.create("backup", map[string]string{
			"a": now.Format(time.RFC3339),
			"b": now.Format(time.RFC1123),
			"c": fmt.Sprint(now.UnixMilli()),
			"d": now.Format("20060102150405"),
		})
	})
	s.Steps = s.Steps[:1]
	harktest.Check(t, s)
}

func TestCheck_takesARareChoiceForNoEffectOfAFault(t *testing.T) {
	runs := 0
	// These are the run of the first plan, and three of the runs that repeat it.
	unlucky := []int{5, 10, 11, 12}
	s := living(func(j job) error { return j.annotate("first", fmt.Sprint(slices.Contains(unlucky, runs))) })
	s.Setup = func(*harktest.Server) error { runs++; return nil }
	harktest.Check(t, s)
}

func TestCheck_allowsAChildThatTheUserDeletesEarlyToBeMadeAgain(t *testing.T) {
	s := living(func(j job) error {
		switch {
		case j.app.Annotations["done"] != "":
			return nil
		case !j.has("draft"):
			return j.create("draft", nil)
		case j.app.Annotations["seen"] == "":
			return copySize(j)
		}
		return j.annotate("done", "yes")
	})

	s.Steps[1] = harktest.Step{
		Name: "delete the draft",
		Do: func(ctx context.Context, s *harktest.Server) error {
			// The draft may not exist yet if a fault makes this step come early.
			_ = s.Delete(ctx, &corev1.Secret{Namespace: "default", Name: "draft"})
			return nil
		},
	}
	harktest.Check(t, s)
}

func TestCheck_letsTheControllerSeeEachJobRunning(t *testing.T) {
	randtest.SkipIfShort(t)
	s := living(nil)
	s.Steps = s.Steps[:1]
	s.Controller = func(ctx context.Context, config *rest.Config) error {
		api := kubernetes.NewForConfigOrDie(config)
		backup := &batchv1.Job{Name: "backup"}
		backup.Spec.Template.Spec.Containers = []corev1.Container{{Name: "main"}}

		for ; ctx.Err() == nil; time.Sleep(time.Second) { // each round repeats what has failed
			_, _ = api.BatchV1().Jobs("default").Create(ctx, backup, metav1.CreateOptions{})
			pods, _ := api.CoreV1().Pods("default").List(ctx, metav1.ListOptions{})
			if len(pods.Items) > 0 && pods.Items[0].Status.Phase == corev1.PodRunning {
				_, _ = api.CoreV1().Secrets("default").Create(ctx,
					&corev1.Secret{Name: "hosts"}, metav1.CreateOptions{})
			}
		}
		return nil
	}

	harktest.Check(t, s)
}

func TestCheck_keepsADeletedNamespaceUntilAllCachesKnow(t *testing.T) {
	s := living(copySize)
	s.Steps = append(s.Steps[:1], harktest.Step{
		Name: "delete a namespace",
		Do: func(ctx context.Context, s *harktest.Server) error {
			namespace := &corev1.Namespace{Name: "team"}
			err := errors.Join(s.Create(ctx, namespace), s.Delete(ctx, namespace))

			// A late watch is 3 s behind, and the namespace must outlast that.
			time.Sleep(3500 * time.Millisecond)
			return errors.Join(err, s.Get(ctx, namespace))
		},
	})
	harktest.Check(t, s)
}

func TestCheck_givesOutNoAddressOfARealNetwork(t *testing.T) {
	s := living(copySize)
	s.Steps = append(s.Steps[:1], harktest.Step{
		Name: "look at the addresses",
		Do: func(ctx context.Context, s *harktest.Server) error {
			meta := metav1.ObjectMeta{Namespace: "default", Name: "web"}
			pod, service := &corev1.Pod{ObjectMeta: meta}, &corev1.Service{ObjectMeta: meta}
			err := errors.Join(s.Create(ctx, pod), s.Create(ctx, service))
			time.Sleep(2 * time.Second)
			err = errors.Join(err,
				s.Get(ctx, pod), s.Update(ctx, &corev1.Service{ObjectMeta: meta}), s.Get(ctx, service))

			addresses := fmt.Sprint(pod.Status.PodIP, " ", pod.Status.HostIP, " ", service.Spec.ClusterIPs)
			// These three ranges are reserved for documentation.
			if !regexp.MustCompile(`^192\.0\.2\.\d+ 203\.0\.113\.\d+ \[198\.51\.100\.\d+\]$`).
				MatchString(addresses) {
				return errors.Join(err, errors.New(addresses))
			}
			return err
		},
	})
	harktest.Check(t, s)
}

// withConditions returns a scenario whose controller creates a Secret, and then
// sets the conditions of a Service.
func withConditions(set func(conditions *[]metav1.Condition, hasFailed bool)) harktest.Scenario {
	s := living(func(j job) error {
		failure := j.create("key", nil)
		service, err := j.api.Services("default").Get(j.ctx, "app", metav1.GetOptions{})
		if err != nil {
			return err
		}

		set(&service.Status.Conditions, failure != nil)
		_, err = j.api.Services("default").UpdateStatus(j.ctx, service, metav1.UpdateOptions{})
		return errors.Join(failure, err)
	})

	s.Setup = func(s *harktest.Server) error {
		return s.Put(&corev1.Service{Namespace: "default", Name: "app"})
	}
	s.Steps = s.Steps[:1]
	s.Accept = []string{"*"}
	return s
}

func TestCheck_takesAConditionThatHasEndedForNone(t *testing.T) {
	randtest.SkipIfShort(t)
	for name, c := range map[string]struct {
		onFailure, afterwards metav1.ConditionStatus
		alarms                int
	}{
		"it ends":           {"True", "False", 0},
		"it stays":          {"True", "True", 1},
		"it was never true": {"False", "False", 1},
	} {
		t.Run(name, func(t *testing.T) {
			report := harktest.Check(t, withConditions(func(conditions *[]metav1.Condition, hasFailed bool) {
				if hasFailed {
					*conditions = []metav1.Condition{{Type: "Degraded", Status: c.onFailure, Reason: "Failed"}}
				} else if len(*conditions) > 0 {
					(*conditions)[0].Status = c.afterwards
				}
			}))
			if len(report.Alarms) != c.alarms {
				t.Errorf("want %d alarms", c.alarms) // the log has them
			}
		})
	}
}

func TestCheck_waitsForARepairByTime(t *testing.T) {
	s := living(nil)
	s.Controller = func(ctx context.Context, config *rest.Config) error {
		client, err := kube.New(config, kube.Options{})
		if err != nil {
			return err
		}
		api := kubernetes.NewForConfigOrDie(client.Config()).CoreV1()

		reconcile := func(
			ctx context.Context, _ *hark.Cache, _ hark.Key, app *corev1.ConfigMap,
		) (hark.Result, error) {
			if j := (job{ctx: ctx, app: app, api: api}); !j.isGone() {
				_ = copySize(j) // the next round repeats it
			}
			return hark.Result{RequeueAfter: 10 * time.Minute}, nil
		}
		return hark.New(
			hark.NewManager(client, hark.ManagerOptions{}),
			hark.Options[corev1.ConfigMap]{Reconcile: reconcile},
		).Run(ctx)
	}

	harktest.Check(t, s)
}

func TestCheck_comparesNoRunAtAFullMinute(t *testing.T) {
	s := living(copySize)
	s.Others = func(ctx context.Context, s *harktest.Server) {
		for ctx.Err() == nil {
			time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute)))
			backup := &corev1.Secret{Namespace: "default", Name: "backup"}
			_ = s.Create(ctx, backup)
			time.Sleep(1500 * time.Millisecond)
			_ = s.Delete(ctx, backup)
		}
	}

	harktest.Check(t, s)
}

func TestCheck_allowsAScheduleToDependOnTheLengthOfAStep(t *testing.T) {
	s := living(nil)
	s.Steps = s.Steps[:2]
	s.Controller = func(ctx context.Context, config *rest.Config) error {
		api := kubernetes.NewForConfigOrDie(config).CoreV1()
		for ; ctx.Err() == nil; time.Sleep(5 * time.Second) {
			if app, err := api.ConfigMaps("default").Get(ctx, "app", metav1.GetOptions{}); err == nil &&
				app.Data["size"] == "1" {
				backup := &corev1.Secret{Name: time.Now().Format("backup-1504")}
				// If this fails, the next round repeats it.
				_, _ = api.Secrets("default").Create(ctx, backup, metav1.CreateOptions{})
			}
		}
		return nil
	}

	harktest.Check(t, s)
}

func TestCheck_allowsARevisionToHaveAnotherNumber(t *testing.T) {
	s := living(nil)
	s.Steps = s.Steps[:2]
	s.Controller = func(ctx context.Context, config *rest.Config) error {
		revisions := kubernetes.NewForConfigOrDie(config).AppsV1().ControllerRevisions("default")
		return onClientGo(func(j job) error {
			if j.isGone() {
				return nil
			}

			prefix := "size" + j.app.Data["size"]
			all, err := revisions.List(ctx, metav1.ListOptions{})
			if err != nil || slices.ContainsFunc(all.Items, func(r appsv1.ControllerRevision) bool {
				return strings.HasPrefix(r.Name, prefix)
			}) {
				return err
			}

			next := &appsv1.ControllerRevision{
				Name: fmt.Sprint(prefix, "-", len(all.Items)),
			}
			_, err = revisions.Create(ctx, next, metav1.CreateOptions{})
			return err
		})(ctx, config)
	}

	harktest.Check(t, s)
}

// withALock returns a scenario whose controller holds a lock during its requests.
func withALock() harktest.Scenario {
	s := living(nil)
	s.Controller = func(ctx context.Context, config *rest.Config) error {
		var mu sync.Mutex
		return onClientGo(func(j job) error {
			if j.isGone() {
				return nil
			}

			mu.Lock()
			defer mu.Unlock()
			isNew := j.app.Annotations == nil
			go func() {
				mu.Lock()
				defer mu.Unlock()
				if isNew {
					// client-go's own handler would sleep here, with the lock held. Check must have
					// replaced it.
					utilruntime.HandleError(io.EOF)
				}
			}()
			return copySize(j)
		})(ctx, config)
	}
	return s
}

// failingChecks are played in a process of their own, because they fail their
// test or leave goroutines behind. output has the texts that it must print.
var failingChecks = map[string]struct {
	scenario func() harktest.Scenario
	output   []string
}{
	"defect": {func() harktest.Scenario { return living(bothOrNothing) }, []string{
		`In step 1 (create ConfigMap app), the process crashes just after "create secrets key", and starts again 10s later.`,
		"secrets/default/certificate: 0 exist instead of 1",
		"create secrets/default/certificate",
		`Accept: []string{"missing secrets/default/certificate after a crash"}`,
	}},
	"another symptom": {func() harktest.Scenario {
		s := droppingErrors()
		s.Accept = []string{"missing secrets/default/key after a failed write"}
		return s
	}, []string{
		"alarms: 2",
		`Accept: []string{"missing serviceaccounts/default/bot after a failed write"}`,
	}},
	"lock": {withALock, []string{"--- PASS: TestFailingCheck ", "requests took no time"}},
	"socket": {func() harktest.Scenario {
		s := living(nil)
		s.Controller = func(ctx context.Context, _ *rest.Config) error {
			listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
			if err == nil {
				_, err = listener.Accept()
			}
			return err
		}
		return s
	}, []string{"cannot run in virtual time", "socket", "Accept("}},
	"loop": {func() harktest.Scenario {
		return living(func(j job) error { return j.annotate("time", time.Now().UTC().String()) })
	}, []string{
		"restless configmaps/default/app",
		"ordinary run",
		"has stopped the run",
		`metadata.annotations.time="2000-`,
	}},
	"idle": {func() harktest.Scenario {
		return living(func(job) error { return nil })
	}, []string{"has changed nothing"}},
	"lookup": {func() harktest.Scenario {
		return living(func(j job) error {
			_, _ = net.DefaultResolver.LookupHost(j.ctx, "localhost")
			return nil
		})
	}, []string{"has changed nothing"}},
	"exit": {func() harktest.Scenario {
		s := living(nil)
		s.Controller = func(context.Context, *rest.Config) error { return io.ErrClosedPipe }
		return s
	}, []string{"has returned an error: io: read/write on closed pipe"}},
	"exit-and-step": {func() harktest.Scenario {
		s := living(nil)
		s.Controller = func(context.Context, *rest.Config) error { return io.ErrClosedPipe }
		s.Steps = s.Steps[1:]
		return s
	}, []string{"has returned an error: io: read/write on closed pipe", "step 1 (grow)"}},
	"failing": {func() harktest.Scenario {
		return living(func(j job) error {
			err := errors.Join(copySize(j), errors.New("the Secret is not declared"))
			utilruntime.HandleError(err)
			return err
		})
	}, []string{
		"failing (the Secret is not declared) without a fault",
		"the controller keeps failing: the Secret is not declared",
	}},
	"stall": {func() harktest.Scenario {
		// This channel is made outside of the bubble, so waiting for it stops the
		// virtual clock.
		outside := make(chan struct{})
		s := living(func(j job) error {
			err := copySize(j)
			if apierrors.IsInternalError(err) {
				<-outside
			}
			return errors.Join(err, bothOrNothing(j))
		})
		s.Steps = s.Steps[:1]
		return s
	}, []string{
		"step-1-refuse-update-configmaps-app-1 was NOT TESTED",
		"missing secrets/default/certificate after a crash",
	}},
	"another family": {func() harktest.Scenario {
		s := living(bothOrNothing)
		s.Accept = []string{"missing secrets/default/certificate after a crash"}
		return s
	}, []string{
		": accepted: missing secrets/default/certificate after a crash",
		"--- FAIL: TestFailingCheck/step-1-lose-response",
	}},
	"permissions": {func() harktest.Scenario {
		s := withRBAC(living(creatingKey), operatorRBAC(readRule))
		s.Accept = []string{"forbidden update configmaps"}
		return s
	}, []string{
		"--- FAIL: TestFailingCheck ",
		": accepted: forbidden requests",
		"does not allow system:serviceaccount:ops:operator to:",
		`- {apiGroups: [""], resources: [secrets], verbs: [create]}`,
		`Accept: []string{"forbidden create secrets"}`,
	}},
	"step": {func() harktest.Scenario {
		s := living(copySize)
		s.Steps = s.Steps[1:]
		return s
	}, []string{"step 1 (grow)", "not found", "cluster     create nodes/node-1"}},
}

// failingVariable is the environment variable that tells a child process which
// check to run.
const failingVariable = "HARKTEST_FAILING_CHECK"

func TestFailingCheck(t *testing.T) {
	c, isRequested := failingChecks[os.Getenv(failingVariable)]
	if !isRequested {
		t.Skip("TestCheck_saysWhyItFails runs it")
	}
	harktest.Check(t, c.scenario())
}

func TestCheck_saysWhyItFails(t *testing.T) {
	run := func(t *testing.T, name, pattern string, want ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run", pattern)
		cmd.Env = append(os.Environ(), failingVariable+"="+name)
		output, err := cmd.CombinedOutput()

		for _, text := range want {
			if err == nil || !strings.Contains(string(output), text) {
				t.Errorf("want a failure with %q, got %v:\n%s", text, err, output)
			}
		}
		return string(output)
	}

	for name, c := range failingChecks {
		t.Run(name, func(t *testing.T) {
			switch name {
			case "lock", "socket", "stall":
				// Only real time can show that the virtual clock has stopped.
				randtest.SkipIfShort(t)
			}

			t.Parallel()
			output := run(t, name, "^TestFailingCheck$", c.output...)
			if name != "defect" {
				return
			}

			if strings.Contains(output, "unknown transport") || strings.Contains(output, "watch ended") ||
				strings.Contains(output, " check.go:") {
				t.Errorf("want no warning of client-go, and only lines of the caller, got:\n%s", output)
			}

			// The command in the report must repeat the alarm with a single fault.
			patterns := regexp.MustCompile(`go test -count=1 -run '(.*)'`).FindAllStringSubmatch(output, -1)
			if len(patterns) == 0 {
				t.Fatalf("want an alarm, got:\n%s", output)
			}
			run(t, name, patterns[0][1], append(c.output, "1 faults were injected")...)
			run(t, name, "^TestFailingCheck$/^no-such-plan$", "no fault was injected")
		})
	}
}
