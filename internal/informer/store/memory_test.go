package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/watch"
)

func TestDelete_freesTheMemoryOfRemovedObjects(t *testing.T) {
	randtest.SkipInRepetition(t)
	const n = 20_000
	var o Options
	o.Indexes = map[string]IndexFunc{"name": Label("name")}
	s, w := New(o)
	before := heaptest.Live()

	for i := range n {
		w.Put(watchtest.Object(fmt.Sprintf("k%d@1", i), "filler", strings.Repeat("x", 1000)))
	}
	full := heaptest.Live() - before

	for i := range n - 1 {
		w.Delete(watchtest.Key(fmt.Sprintf("k%d", i)))
	}
	left := heaptest.Live() - before
	if s.Len() != 1 || left > full/50 {
		t.Errorf("%d object left holds %d bytes; all %d held %d", s.Len(), left, n, full)
	}
	runtime.KeepAlive(w)
}

func TestShrink_freesTheMapsAfterHalfOfTheObjectsHaveGone(t *testing.T) {
	const n = 20_000
	s, w := New(Options{})
	for i := range n {
		w.Put(watchtest.Object(fmt.Sprintf("k%d@1", i)))
	}
	for i := range n / 2 {
		w.Delete(watchtest.Key(fmt.Sprintf("k%d", i)))
	}

	before := heaptest.Live()
	w.Shrink()
	const keySize = 32
	if freed := before - heaptest.Live(); s.Len() != n/2 || freed < n/2*keySize {
		t.Errorf("%d objects are left, and %d bytes are freed; want %d, and the room of the other keys",
			s.Len(), freed, n/2)
	}
	runtime.KeepAlive(w)
}

func randomBytes(seed, n int) []byte {
	data := make([]byte, n)
	rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(data)
	return data
}

func secret(t *testing.T, name string, version int, data ...[]byte) *wire.Object {
	s := corev1.Secret{Data: map[string][]byte{"data": bytes.Join(data, nil)}}
	s.Name, s.ResourceVersion, s.Labels = name, fmt.Sprint(version),
		map[string]string{"app.kubernetes.io/name": "the same for all"}
	raw, _ := s.Marshal()
	o, err := wire.NewObject(wire.Protobuf, raw)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// The store keeps an object as a patch to a similar one, its base. In each
// round one object survives that shares a part of its data with four others,
// which are then deleted or shrink. It must not keep all their data alive.
func TestStore_survivorsKeepLittleOfDeletedObjects(t *testing.T) {
	randtest.SkipInRepetition(t)
	const rounds, large = 40, 100_000
	for _, part := range []int{0, 200, large / 10, large / 3, large * 2 / 3, large * 3 / 4} {
		before := heaptest.Live()
		s, w := New(Options{})
		for round := range rounds {
			data := randomBytes(round, large)
			for i := range 4 {
				w.Put(secret(t, fmt.Sprint(round, "-", i), 1, data))
			}

			w.Put(secret(t, fmt.Sprint(round), 1, data[:part], randomBytes(1000+round, part/10)))
			w.Put(secret(t, fmt.Sprint(round, "-0"), 2, data[:20]))
			for i := range 3 {
				w.Delete(watch.Key{Name: fmt.Sprint(round, "-", i+1)})
			}
		}

		if held, stats := heaptest.Live()-before, s.Stats(); held > stats.Bytes*3/2+2000*stats.Objects {
			t.Errorf("part %d: %d objects of %d bytes keep %d", part, stats.Objects, stats.Bytes, held)
		}
		runtime.KeepAlive(w)
	}
}

// Sizes just above a power of two are the worst for the allocator.
func TestStore_addsLittleToDataThatDoesNotCompress(t *testing.T) {
	randtest.SkipInRepetition(t)
	for _, size := range []int{16 << 10, 32 << 10, 50_000, 64 << 10, 1 << 20} {
		before := heaptest.Live()
		s, w := New(Options{})
		for version, changed := range []int{0, 10, size / 20, size / 3, size} {
			for i := range 4 << 20 / size {
				w.Put(secret(t, fmt.Sprint(i), version+1,
					randomBytes(i, size-changed), randomBytes(1000*version+i, changed)))
			}
			if held, want := heaptest.Live()-before, s.Stats().Bytes; held > want+want/20 {
				t.Errorf("%d bytes each, %d of them changed: %d bytes take %d", size, changed, want, held)
			}
		}
		runtime.KeepAlive(w)
	}
}

// An object with repetitive data makes a small patch to any base, even an
// unrelated one. That is no reason to keep the base alive.
func TestStore_keepsNoBaseThatIsNotUsed(t *testing.T) {
	const rounds, size = 40, 100_000
	before := heaptest.Live()
	_, w := New(Options{})
	for round := range rounds {
		w.Put(secret(t, "deleted", 1, randomBytes(round, size)))
		w.Put(secret(t, fmt.Sprint(round), 1, bytes.Repeat(randomBytes(1000+round, 50), size/50)))
		w.Delete(watch.Key{Name: "deleted"})
	}

	if held := heaptest.Live() - before; held > rounds*size/20 {
		t.Errorf("%d bytes are kept", held)
	}
	runtime.KeepAlive(w)
}

// The object "busy" changes in each round. The objects that resemble it must
// not each keep another of its versions alive.
func TestStore_sharesOneVersionOfABusyBase(t *testing.T) {
	const rounds, size = 200, 8000
	before, common := heaptest.Live(), randomBytes(0, size)
	_, w := New(Options{})
	for round := range rounds {
		w.Put(secret(t, "busy", round+1, common, randomBytes(1000+round, size/20)))
		w.Put(secret(t, fmt.Sprint(round), 1, common))
	}

	if held := heaptest.Live() - before; held > rounds*size/5 {
		t.Errorf("%d bytes are kept", held)
	}
	runtime.KeepAlive(w)
}
