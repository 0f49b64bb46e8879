package browser

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/harktest"
)

// unseenTroubles are those in which an operator on controller-runtime cannot
// see something, and must not call it fine.
func unseenTroubles() map[string]onCall {
	both := func(alerts int, texts ...string) told {
		return told{alerts: alerts, page: texts, inspect: texts}
	}
	cases := map[string]onCall{
		"starved first list": {
			plant: starveFirstList, after: 5 * time.Minute, firing: []string{"ControllerBacklog"},
			leader: both(0, "has a backlog", "not run yet",
				"NewQueue would show", "!the oldest", "!eeping up"),
		},
		"first list beside steady changes, with Hark's queue": {
			hasHarksQueue: true, plant: starveFirstList, after: 5 * time.Minute,
			leader: both(0, allClear, "!not run yet", "!NewQueue would show"),
		},
		"object that runs all the time": {
			plant: one("spin"), after: 30 * time.Second,
			leader:  both(0, "x-0 was reconciled 3", "times in the last minute", "orking"),
			keyPage: []string{"times in the last minute"},
		},
	}

	stale := []string{"InformerStale"}
	for name, c := range map[string]onCall{
		"server that does not answer": {
			plant: silenceWatches, leader: both(1, "configmaps: no answer"),
		},
		"object that cannot be decoded": {
			plant:  writeBadTimer,
			leader: both(1, "cannot be decoded", "default/daily", `"1d"`, "!nreachable"),
		},
	} {
		c.after = 3 * time.Minute
		c.firing = stale
		c.firingAfter = map[time.Duration][]string{3 * time.Minute: stale, 2 * outage: nil}

		alone := c
		alone.unwrapped = "*"
		cases[name+", without a wrapper"] = alone

		c.keyPage = []string{"may be out of date", "!with the version"}
		cases[name] = c

		cases[name+", afterwards"] = onCall{
			plant: c.plant, after: 2 * outage, firing: stale, leader: both(0, allClear),
			keyPage: []string{"!out of date", "with the version in the cache"},
		}
	}
	return cases
}

// outage is how long silenceWatches and writeBadTimer last.
const outage = 5 * time.Minute

// silenceWatches leaves requests for ConfigMaps unanswered. It spares the
// Lease, because the leader would exit without it.
func silenceWatches(o *operator, _, _ *pod) {
	o.sites("default/x", 1, "")
	time.Sleep(time.Second)
	time.AfterFunc(outage, o.server.Inject(harktest.Fault{Resource: "configmaps", Delay: time.Hour}))
	o.server.CloseWatches()
}

// starveFirstList restarts the operator while a few sites keep changing.
func starveFirstList(o *operator, a, b *pod) {
	b.stop()
	a.stop()

	o.sites("default/x", 30, "3s")
	var busy []*corev1.ConfigMap
	for n := range 5 {
		busy = append(busy, o.site(fmt.Sprint("default/busy-", n), "3s"))
	}
	o.every(2500*time.Millisecond, func() {
		for _, site := range busy {
			_ = o.server.Change(o.Context(), site, func() {
				site.Data["seen"] = site.ResourceVersion
			})
		}
	})

	o.start("c", "")
	time.Sleep(30 * time.Second) // until it has the Lease
	o.start("d", "")
}

// writeBadTimer lets the leader watch Timers, and creates one that Go cannot
// decode.
func writeBadTimer(o *operator, leader, _ *pod) {
	o.sites("default/x", 1, "")
	o.check(o.server.Register(harktest.Kind{GroupVersionKind: timerKind}))
	_, err := leader.cache.GetInformer(o.Context(), &Timer{})
	o.check(err)

	bad := &unstructured.Unstructured{Object: object{"every": "1d"}}
	bad.SetGroupVersionKind(timerKind)
	bad.SetNamespace("default")
	bad.SetName("daily")
	o.check(o.server.Create(o.Context(), bad))
	time.AfterFunc(outage, func() { _ = o.server.Delete(o.Context(), bad) })
}

var timerKind = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Timer"}

func init() {
	scheme.Scheme.AddKnownTypes(timerKind.GroupVersion(), &Timer{}, &TimerList{})
	metav1.AddToGroupVersion(scheme.Scheme, timerKind.GroupVersion())
}

type Timer struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Every             metav1.Duration `json:"every"`
}

func (t *Timer) DeepCopyObject() runtime.Object {
	return &Timer{t.TypeMeta, *t.DeepCopy(), t.Every}
}

type TimerList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []Timer `json:"items"`
}

func (l *TimerList) DeepCopyObject() runtime.Object {
	return &TimerList{l.TypeMeta, *l.DeepCopy(), slices.Clone(l.Items)}
}
