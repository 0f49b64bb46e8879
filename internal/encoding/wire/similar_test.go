package wire

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/support/podgen"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// A look generates objects of one sort, by number. The objects of a typical
// look have most bytes in common, and those of an odd look have few.
type look func(i int) protoMarshaler

func ownerlessPod(i int) protoMarshaler {
	pod := podgen.Pod(i, podgen.Options{Siblings: 1})
	pod.ManagedFields, pod.OwnerReferences = nil, nil
	return pod
}

func siblingPod(i int) protoMarshaler {
	pod := podgen.Pod(i, podgen.Options{Siblings: 1000})
	pod.ManagedFields = nil
	return pod
}

// rootCertificate returns the ConfigMap that Kubernetes creates in each namespace.
func rootCertificate(i int) protoMarshaler {
	return &corev1.ConfigMap{
		APIVersion: "v1", Kind: "ConfigMap",
		ObjectMeta: oneOfMany("kube-root-ca.crt", i),
		Data:       map[string]string{"ca.crt": text(1, 1100)},
	}
}

func oddConfigMap(i int) protoMarshaler {
	return &corev1.ConfigMap{
		APIVersion: "v1", Kind: "ConfigMap",
		ObjectMeta: oneOfMany("odd", i),
		Data:       map[string]string{"setting": text(i+2, i*997%3000)},
	}
}

// oddPod returns a small pending pod.
func oddPod(i int) protoMarshaler {
	pod := &corev1.Pod{
		APIVersion: "v1", Kind: "Pod",
		ObjectMeta: oneOfMany("debug", i),
	}
	pod.OwnerReferences = podgen.Pod(0, podgen.Options{}).OwnerReferences
	pod.Spec.Containers = []corev1.Container{{
		Name:  text(i, 10),
		Image: text(i+1, 50),
		Args:  []string{text(i+2, i*997%1500)},
	}}
	pod.Status.Phase = corev1.PodPending
	return pod
}

func oddOwnerlessPod(i int) protoMarshaler {
	pod := oddPod(i).(*corev1.Pod)
	pod.OwnerReferences = nil
	return pod
}

// configMapWith returns one of many ConfigMaps, marked as an informer would.
func configMapWith(t *testing.T, i int, content string) *Object {
	o := objectOf(t, Protobuf, encoded(t, Protobuf, &corev1.ConfigMap{
		APIVersion: "v1", Kind: "ConfigMap",
		ObjectMeta: oneOfMany("text", i),
		Data:       map[string]string{"text": content},
	}))
	o.MarkConfigMap()
	return o
}

func oneOfMany(name string, i int) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Name:            fmt.Sprint(name, "-", i),
		Namespace:       fmt.Sprint("team-", i),
		UID:             types.UID("0c5d2a1e-" + text(i, 27)),
		ResourceVersion: fmt.Sprint(100_000 + i),
	}
}

// text returns n random characters. The same seed gives the same text.
func text(seed, n int) string {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	var b strings.Builder
	for range n {
		b.WriteByte(byte('0' + r.IntN(64)))
	}
	return b.String()
}

// Typical objects must take little memory, even if odd objects come before, between or after them.
func TestCase60_CompactorSavesMemoryInAnyOrder(t *testing.T) {
	randtest.SkipIfShort(t)
	const n = 500

	// Each of these says at which positions the odd objects come.
	places := map[string]func(i int) bool{
		"none":          func(int) bool { return false },
		"first":         func(i int) bool { return i == 0 },
		"first 50":      func(i int) bool { return i < 50 },
		"every third":   func(i int) bool { return i%3 == 0 },
		"in the middle": func(i int) bool { return i/50 == 3 },
		"last 50":       func(i int) bool { return i >= n-50 },
	}

	for name, kind := range map[string]struct {
		typical, odd look
		share        float64 // the largest part of the typical objects' bytes that may be kept
	}{
		"ownerless pods":    {ownerlessPod, oddOwnerlessPod, 0.35},
		"pods of one owner": {siblingPod, oddPod, 0.15},
		"config maps":       {rootCertificate, oddConfigMap, 0.15},
	} {
		for place, odd := range places {
			t.Run(name+", odd ones "+place, func(t *testing.T) {
				bothEncodings(t, func(t *testing.T, encoding Encoding) {
					c := new(Compactor)
					var typical []*Object
					for i := range n {
						look := kind.typical
						if odd(i) {
							look = kind.odd
						}
						o := objectOf(t, encoding, encoded(t, encoding, look(i)))
						small := c.keep(o)
						expectSame(t, small, o)
						if !odd(i) {
							typical = append(typical, small)
						}
					}

					if kept, whole := keptBytes(typical); float64(kept) > kind.share*float64(whole) {
						t.Errorf("typical objects keep %d of %d bytes; want at most %.2f of them",
							kept, whole, kind.share)
					}
				})
			})
		}
	}
}

// Two objects get many updates, like the objects of a leader election. They must not replace the
// base of 298 other objects.
func TestCompactor_keepsTheBaseOfMostObjects(t *testing.T) {
	c := new(Compactor)
	objects := make([]*Object, 300)
	update := func(i int, next protoMarshaler) {
		objects[i] = c.Compact(objectOf(t, Protobuf, encoded(t, Protobuf, next)), objects[i])
	}
	for i := range objects {
		update(i, ownerlessPod(i))
	}

	for i := range 5000 {
		update(i%2, rootCertificate(i%2))
	}

	for i := range objects[2:] {
		update(2+i, ownerlessPod(2+i))
	}
	if kept, whole := keptBytes(objects[2:]); kept > whole*35/100 {
		t.Errorf("%d of %d bytes are kept", kept, whole)
	}
}

// Each object may keep an outdated base in memory. Together they must still
// take little more than they would uncompacted.
func TestCompactor_limitsTheMemoryOfReplacedBases(t *testing.T) {
	randtest.SkipInRepetition(t)
	rng := rand.New(rand.NewPCG(3, 3))
	looks := []look{ownerlessPod, rootCertificate, oddOwnerlessPod, oddConfigMap, siblingPod, oddPod}
	c := new(Compactor)
	objects := make([]*Object, 400)

	for round := range 30 {
		for i := range objects {
			// Each object takes one of two looks, and the pair moves on every five
			// rounds.
			next := looks[(round/5+rng.IntN(2))%len(looks)](i)
			objects[i] = c.Compact(objectOf(t, Protobuf, encoded(t, Protobuf, next)), objects[i])
		}
		if kept, whole := keptBytes(objects); kept > whole*11/10 {
			t.Errorf("round %d: %d bytes are kept of %d", round, kept, whole)
		}
	}
}

// A few texts with a common head are copied to each namespace. An index that knows only the
// last object with that head would store most of the copies again.
func TestCompactor_findsCopiesOfTextsThatBeginAlike(t *testing.T) {
	const texts, namespaces = 10, 20

	c := new(Compactor)
	var objects []*Object
	for i := range texts * namespaces {
		objects = append(objects, c.keep(configMapWith(t, i, text(1000, 15_000)+text(2000+i%texts, 30_000))))
	}

	if kept, whole := keptBytes(objects); kept > 2*whole/namespaces {
		t.Errorf("%d of %d bytes are kept", kept, whole)
	}
}

// The search for small objects skips most sketches, but must not skip that of a copy. The more
// the objects have in common, the less a copy stands out.
func TestCompactor_findsCopiesAmongManySmallObjects(t *testing.T) {
	const texts, size = 1000, 1500

	for _, common := range []int{0, size / 2, size * 4 / 5} {
		c := new(Compactor)
		var objects []*Object
		for i := range 2 * texts {
			content := text(-1, common) + text(10_000+i%texts, size-common)
			objects = append(objects, c.keep(configMapWith(t, i, content)))
		}

		missed := 0
		for _, o := range objects[texts:] {
			if o.StoredSize() > (size-common)/2 {
				missed++
			}
		}
		if missed > texts/20 {
			t.Errorf("with %d bytes in common, %d of %d copies are stored again", common, missed, texts)
		}
	}
}

func TestSketchIndex_keepsItsOrderIfNothingIsFound(t *testing.T) {
	older := objectOf(t, Protobuf, encoded(t, Protobuf, rootCertificate(0)))
	newer := objectOf(t, Protobuf, encoded(t, Protobuf, rootCertificate(1)))
	var index sketchIndex
	index.add(sketch{}, older)
	index.add(sketch{}, newer)

	// Both are too large to be the base of an empty object.
	if found, _ := index.useNearest(&sketch{}, &Object{}); found != nil {
		t.Fatalf("found %v, want nothing", found)
	}

	if index[0].object.Value() != older || index[1].object.Value() != newer {
		t.Error("an entry was marked as recently used")
	}
}
