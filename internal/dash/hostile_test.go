package dash

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/wiretest"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// These tests check that the author of an object cannot make the dashboard slow
// down an event handler, or keep much memory.

// encodings are those of hark.Manager and of the informers behind harkctrl.
var encodings = []wire.Encoding{wire.Protobuf, wire.JSON, wire.Flat}

// apiObject is a built-in object, such as a *corev1.Pod.
type apiObject interface {
	metav1.Object
	wiretest.Message
}

// updateOf returns the cause for an update of an object of the core group.
func updateOf(t testing.TB, encoding wire.Encoding, older, newer apiObject) telemetry.Cause {
	goType := reflect.TypeOf(older)
	encode := func(object apiObject) *wire.Object {
		object.SetName("a")
		if encoding == wire.Flat {
			return flat.NewCodec(goType).Encode(object)
		}
		return wiretest.Encode(t, encoding, object)
	}

	return telemetry.Cause{
		Reason:   telemetry.ReasonWatch,
		Received: time.Now(),
		Kind:     &kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind(goType.Elem().Name())},
		Key:      watch.Key{Name: "a"},
		Type:     watch.EventModified,
		Old:      encode(older),
		New:      encode(newer),
	}
}

// managedBy returns metadata in which some managers own the same fields. They
// have the same time, so any of them may have made a change.
func managedBy(fields string, managers ...string) (meta metav1.ObjectMeta) {
	for _, manager := range managers {
		meta.ManagedFields = append(meta.ManagedFields, metav1.ManagedFieldsEntry{
			Manager:  manager,
			Time:     &metav1.Time{Time: time.Unix(1e9, 0)},
			FieldsV1: metav1.NewFieldsV1(fields),
		})
	}
	return meta
}

// wideFields returns a field set with n fields below a long name.
func wideFields(n int) string {
	fields := make([]string, n)
	for i := range fields {
		fields[i] = fmt.Sprintf(`"f:%d":{}`, i)
	}
	return `{"f:` + strings.Repeat("p", 490) + `":{` + strings.Join(fields, ",") + "}}"
}

// withWideFields returns a ConfigMap with 20 keys that none of its managers owns.
func withWideFields(version int) apiObject {
	return withUnownedData(managedBy(wideFields(5000), "a", "b"), version)
}

// withSearchedFields is like withWideFields, but the field sets are just small enough
// for the owners of a change to be looked up in them.
func withSearchedFields(version int) apiObject {
	meta := managedBy(wideFields(2500), "a")
	meta.ManagedFields = append(meta.ManagedFields, managedBy(`{"f:other":{}}`, "b").ManagedFields...)
	return withUnownedData(meta, version)
}

func withUnownedData(meta metav1.ObjectMeta, version int) apiObject {
	object := &corev1.ConfigMap{ObjectMeta: meta}
	object.Data = map[string]string{}
	for i := range 20 {
		object.Data[fmt.Sprint(i)] = fmt.Sprint(version)
	}
	return object
}

func TestChanged_allocatesASmallMultipleOfTheObjects(t *testing.T) {
	heaptest.SkipIfRace(t)
	for name, version := range map[string]func(int) apiObject{
		"wide fields":     withWideFields,
		"searched fields": withSearchedFields,
		"shrinking fields": func(version int) apiObject {
			return &corev1.ConfigMap{ObjectMeta: managedBy(wideFields(10_000-version), "a")}
		},
		"Secret with many parts": func(version int) apiObject {
			secret := &corev1.Secret{ObjectMeta: managedBy("{}", "a", "b")}
			secret.Annotations = map[string]string{"note": fmt.Sprint("version ", version)}
			var value []byte
			for i := range 2000 {
				value = fmt.Appendf(value, "a=b=c=d=e=f=g=h=i=j=k=l=m=%d\n", i)
			}
			secret.Data = map[string][]byte{"a": value}
			return secret
		},
		"pod with control characters": func(version int) apiObject {
			pod := &corev1.Pod{ObjectMeta: managedBy("{}", "a")}
			args := []string{strings.Repeat("\x01", 100_000), fmt.Sprint(version)}
			pod.Spec.Containers = []corev1.Container{{Name: "c", Args: args}}
			return pod
		},
	} {
		for _, encoding := range encodings {
			cause := updateOf(t, encoding, version(1), version(2))
			hooks := New(Options{}).Attach(&many{})
			hooks.Changed(cause) // the first call prepares the decoders

			size := cause.Old.Size() + cause.New.Size()
			if allocated := heaptest.Allocated(func() { hooks.Changed(cause) }); allocated > 6*size {
				t.Errorf("%s in %s: %d bytes are allocated for objects of %d", name, encoding, allocated, size)
			}
		}
	}
}

// BenchmarkAuthor looks for the author of a change that nobody owns. Its cost should
// be a small multiple of that of decoding the two versions.
func BenchmarkAuthor(b *testing.B) {
	cause := updateOf(b, wire.Protobuf, withSearchedFields(1), withSearchedFields(2))
	b.Run("decode", func(b *testing.B) {
		for b.Loop() {
			cause.DecodeVersions()
		}
	})
	b.Run("search", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			cause.Author()
		}
	})
}

func TestCauseDocument_searchesLittleOfLargeFieldSets(t *testing.T) {
	cause := updateOf(t, wire.Protobuf, withWideFields(1), withWideFields(2))
	d := New(Options{})
	reconcile := reconcileOf("a", workqueue.Succeeded, nil)
	reconcile.Causes = []telemetry.Cause{cause}
	d.Attach(&many{}).Ended(t.Context(), reconcile)

	var changes int
	allocated := heaptest.Allocated(func() { changes = len(d.stateDocument().Runs[0].Causes[0].Diff) })
	if size := cause.Old.Size() + cause.New.Size(); allocated > 10*size || changes != 20 {
		t.Errorf("%d bytes are allocated for %d changes in objects of %d", allocated, changes, size)
	}
}

// errorWithObject has a short text, but keeps much memory.
type errorWithObject struct{ text, object string }

func (e errorWithObject) Error() string { return e.text }

func TestDashboard_keepsLittleOfLongTexts(t *testing.T) {
	randtest.SkipInRepetition(t)
	// hidden returns the error as observers get it after a Secret has been read.
	hidden := func(err error, secretBytes int) error {
		secret := &corev1.Secret{Data: map[string][]byte{"a": make([]byte, secretBytes)}}
		cause := updateOf(t, wire.Protobuf, secret, secret)
		var secrets telemetry.Secrets
		secrets.Add(cause.Kind, cause.New)
		return secrets.Hide(err)
	}
	withField := func(name string) *corev1.ConfigMap {
		return &corev1.ConfigMap{Data: map[string]string{name: "x"}}
	}

	// Each function puts a long text into a reconcile. id is short, and unique.
	for name, fill := range map[string]func(r *telemetry.Reconcile, id, long string){
		"name":                func(r *telemetry.Reconcile, _, long string) { r.Item.Name = long },
		"namespace":           func(r *telemetry.Reconcile, _, long string) { r.Item.Namespace = long },
		"name within a text":  func(r *telemetry.Reconcile, _, long string) { r.Item.Name = long[:10] },
		"error":               func(r *telemetry.Reconcile, _, long string) { r.Err = errors.New(long) },
		"error with a Secret": func(r *telemetry.Reconcile, _, long string) { r.Err = hidden(errors.New(long), 10) },
		"error with a large Secret": func(r *telemetry.Reconcile, _, long string) {
			r.Err = hidden(errors.New(long), 100_000)
		},
		"error with an object": func(r *telemetry.Reconcile, id, long string) {
			r.Err = hidden(errorWithObject{text: id, object: long}, 10)
		},
		"name of a waiting key": func(r *telemetry.Reconcile, _, long string) {
			r.Item.Name = long
			r.Outcome = workqueue.Waiting
		},
		"name of a cause": func(r *telemetry.Reconcile, _, long string) {
			r.Causes = []telemetry.Cause{{Kind: &kube.Kind{}, Key: watch.Key{Name: long}, Type: watch.EventDeleted}}
		},
		"path": func(r *telemetry.Reconcile, _, long string) {
			r.Causes = []telemetry.Cause{updateOf(t, wire.Protobuf, withField("a"), withField(long))}
		},
		"manager": func(r *telemetry.Reconcile, _, long string) {
			written := &corev1.ConfigMap{ObjectMeta: managedBy("{}", long)}
			r.Causes = []telemetry.Cause{updateOf(t, wire.Protobuf, withField("a"), written)}
		},
	} {
		const count, longBytes = 30, 100_000
		d := New(Options{})
		hooks := d.Attach(&many{})
		before := heaptest.Live()

		for i := range count {
			id := fmt.Sprint(i)
			r := reconcileOf(id, workqueue.Retried, errors.New("no"))
			fill(r, id, id+strings.Repeat("n", longBytes))
			hooks.Filtered(telemetry.Cause{Key: r.Item})
			for _, cause := range r.Causes {
				hooks.Changed(cause)
			}
			hooks.Ended(t.Context(), r)

			// A page replaces the objects of a cause by their diff.
			if len(r.Causes) > 0 {
				d.stateDocument()
			}
		}

		if each := (heaptest.Live() - before) / count; each > longBytes/5 {
			t.Errorf("%s: %d bytes are kept of each text of %d", name, each, longBytes)
		}
		runtime.KeepAlive(d)
	}
}

func TestDashboard_keepsTheHistoryOfTheLongestValidName(t *testing.T) {
	d := New(Options{})
	r := reconcileOf(strings.Repeat("n", 253), workqueue.Succeeded, nil)
	r.Item.Namespace = strings.Repeat("s", 63)
	d.Attach(&many{}).Ended(t.Context(), r)

	if details, err := d.keyDetails("many/" + r.Item.String()); err != nil || len(details.Runs) != 1 {
		t.Errorf("%+v, %v; want one run", details, err)
	}
}

func TestTakeSample_freesTheKeysOfAnEarlierBacklog(t *testing.T) {
	const nameBytes = 1 << 20
	controller := &many{}
	r := New(Options{}).addController("many", controller)
	before := heaptest.Live()

	k := watch.Key{Name: strings.Repeat("n", nameBytes)}
	controller.keys = []telemetry.KeyStatus{{Key: k, State: telemetry.Queued}}
	r.snapshot()
	controller.keys = nil
	r.takeSample()

	if kept := heaptest.Live() - before; kept > nameBytes/2 {
		t.Errorf("%d bytes are kept of a key that has left the queue", kept)
	}
	runtime.KeepAlive(r)
}
