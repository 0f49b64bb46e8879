package cases

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

// An informer runs while it has a user. After the last one, the factory makes a new informer.
func TestCase14_StoppedInformerIsNotReused(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		w.create("a=1")
		set := w.shared()
		first, releaseFirst := w.acquire(set, w.kind)
		rig.Must(t, first.Informer.WaitSync(within(t, time.Second)))

		second, releaseSecond := w.acquire(set, w.kind)
		releaseFirst()
		w.set("a=2")
		synctest.Wait()
		if second != first || second.Informer.Status().Reflector.ResourceVersion != w.rv() {
			t.Errorf("the second user's store is at %s; want %s",
				second.Informer.Status().Reflector.ResourceVersion, w.rv())
		}

		releaseSecond()
		if err := first.Informer.Check(informer.Read{}); !errors.Is(err, informer.ErrStopped) {
			t.Errorf("Check = %v; want ErrStopped", err)
		}

		w.set("a=3")
		third, _ := w.acquire(set, w.kind)
		rig.Must(t, third.Informer.WaitSync(within(t, time.Second)))
		if third.Informer.Status().Reflector.ResourceVersion != w.rv() {
			t.Errorf("the third user's store is at %s; want %s",
				third.Informer.Status().Reflector.ResourceVersion, w.rv())
		}
	})
}

func TestCase14_StoppedInformerReturnsErrStopped(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		i := w.newInformer(informer.Options{})
		rig.Start(t, i)()

		if err := i.Run(t.Context()); !errors.Is(err, informer.ErrStopped) {
			t.Errorf("Run = %v; want ErrStopped", err)
		}
		if _, err := i.Handle(
			func(informer.Event) {}, informer.HandlerOptions{},
		); !errors.Is(err, informer.ErrStopped) {
			t.Errorf("Handle = %v; want ErrStopped", err)
		}
	})
}

// An object is replaced during an outage and during a watch.
func TestCase15_AnotherUIDIsDeleteAndAdd(t *testing.T) {
	forget := map[string]bool{"relisted": true, "resumed": false}
	playAll(t, everyWay, forget, func(t *testing.T, w *world, forget bool) {
		w.create("o=1", "other=1")
		i := w.newInformer(informer.Options{})
		quick, slow := &uids{}, &uids{pause: time.Second}
		w.handle(i, quick.note, informer.HandlerOptions{MaxPending: 100})
		w.handle(i, slow.note, informer.HandlerOptions{Resync: 10 * time.Second})
		w.run(i)
		rig.Settle(5 * time.Second)

		w.gap(forget, func() { w.delete("o"); w.create("o=2"); w.delete("o"); w.create("o=3") })
		w.delete("o") // and during the watch
		w.create("o=4")
		rig.Settle(time.Minute)

		for what, l := range map[string]*uids{"quick": quick, "slow": slow} {
			if l.wrong != "" {
				t.Errorf("%s handler: %s", what, l.wrong)
			}
			if l.added < 3 || l.added != l.deleted+1 {
				t.Errorf("%s handler: o was added %d times and deleted %d times", what, l.added, l.deleted)
			}
		}
		expect(t, "store", content(i), "o=4, other=1")
	})
}

// uids is a handler that checks the UIDs in the events of o.
type uids struct {
	pause          time.Duration
	current        string
	added, deleted int
	wrong          string
}

func (l *uids) note(e informer.Event) {
	time.Sleep(l.pause)
	if e.Key.Name != "o" {
		return
	}

	switch {
	case e.Old == nil && l.current == "":
		l.added++
		l.current = e.New.UID()
	case e.New == nil && e.Old.UID() == l.current:
		l.deleted++
		l.current = ""
	case e.Old != nil && e.New != nil && e.Old.UID() == l.current && e.New.UID() == l.current:
	default:
		l.wrong = fmt.Sprintf("%s %v > %v after UID %q", e.Type, e.Old, e.New, l.current)
	}
}

// The addition is lost, or the deletion comes twice.
func TestCase24_DeletionOfAnUnknownObject(t *testing.T) {
	inputs := map[string]struct {
		fault harktest.Fault
		want  string
	}{
		"the addition is lost": {
			harktest.Fault{DropEvents: 1},
			"ADDED n=1 watch",
		},
		"the deletion comes twice": {
			harktest.Fault{AfterEvents: 1, DoubleEvents: 1},
			"ADDED o=1 watch, DELETED o=1 watch, ADDED n=1 watch",
		},
		"everything comes twice": {
			harktest.Fault{DoubleEvents: 3},
			"ADDED o=1 watch, DELETED o=1 watch, ADDED n=1 watch",
		},
	}
	for what, input := range inputs {
		t.Run(what, func(t *testing.T) {
			play(t, everyWay, func(t *testing.T, w *world) {
				w.create("a=1")
				i, l := w.startRecorded(informer.Options{})
				rig.Settle(time.Second)
				l.take()

				input.fault.Verb, input.fault.Times = "watch", 1
				w.Inject(input.fault)
				w.CloseWatches()
				rig.Settle(time.Second)

				w.create("o=1")
				w.delete("o")
				w.create("n=1")
				expect(t, "events", l.take(), input.want)
				expect(t, "store", content(i), "a=1, n=1")
				if n := w.FaultsMet(); n != 1 {
					t.Errorf("%d requests met the fault; want 1", n)
				}
			})
		})
	}
}

// A deleted object causes a run of its key without an object. A deleted owned object causes a run
// of its owner.
func TestCase24_DeletionsReachAControllerByKey(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		owner := rig.ConfigMap("owner", "n", "1")
		rig.Must(t, w.Create(t.Context(), owner))
		w.create("gone=1")
		owned := &corev1.Secret{
			Namespace: "default",
			Name:      "owned",
			OwnerReferences: []metav1.OwnerReference{
				*metav1.NewControllerRef(owner, corev1.SchemeGroupVersion.WithKind("ConfigMap")),
			},
		}
		rig.Must(t, w.Create(t.Context(), owned))

		var runs recorder
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Watches: []hark.Watch{hark.Owns[corev1.Secret]()},
			Workers: 1,
			Reconcile: func(
				_ context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				runs.add(fmt.Sprintf("%s %v", k.Name, m != nil))
				return hark.Result{}, nil
			},
		})
		rig.Start(t, c)
		rig.Settle(time.Second)
		runs.take()

		w.gap(true, func() {
			w.delete("gone")
			rig.Must(t, w.Delete(t.Context(), owned))
		})
		got := runs.take()
		slices.Sort(got)
		expect(t, "runs, and whether there was an object", got, "gone false, owner true")
	})
}
