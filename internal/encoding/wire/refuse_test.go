package wire

import (
	"fmt"
	"math/rand/v2"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/testing/must"
)

// noise returns bytes that do not compress. Equal seeds yield equal bytes.
func noise(seed byte, size int) []byte {
	data := make([]byte, size)
	must.Get(rand.NewChaCha8([32]byte{seed}).Read(data))
	return data
}

func secretWith(t *testing.T, namespace string, number int, data []byte) *Object {
	secret := &corev1.Secret{ObjectMeta: oneOfMany("secret", number), Data: map[string][]byte{"key": data}}
	secret.Namespace = namespace
	o := objectOf(t, Protobuf, encoded(t, Protobuf, secret))
	o.MarkSecret()
	return o
}

func TestCompactOrRefuse_refusesOnlyALargePayloadThatDoesNotShrink(t *testing.T) {
	unmarked := secretWith(t, "n", 0, noise(0, 5000))
	unmarked.secret = false

	for name, test := range map[string]struct {
		object    *Object
		isRefused bool
	}{
		"a large Secret":     {secretWith(t, "n", 0, noise(0, 5000)), true},
		"a random ConfigMap": {configMapWith(t, 0, string(noise(0, 5000))), true},
		"a small Secret":     {secretWith(t, "n", 0, noise(0, 500)), false},
		"settings":           {configMapWith(t, 0, settings(0, 500)), false},
		"another kind":       {unmarked, false},
	} {
		if got := new(Compactor).CompactOrRefuse(test.object, nil) == nil; got != test.isRefused {
			t.Errorf("%s is refused: %t", name, got)
		}
	}
}

// outcomes compacts objects in turn, and says how each is stored.
func outcomes(t *testing.T, objects ...*Object) string {
	var c Compactor
	var stored []*Object // as a store would, because the bases are held weakly
	var words []string
	for _, o := range objects {
		result := c.CompactOrRefuse(o, nil)
		stored = append(stored, result)
		switch {
		case result == nil:
			words = append(words, "refused")
		case result.StoredSize() < o.Size()/4:
			words = append(words, "patch")
		default:
			words = append(words, "whole")
		}
	}

	for at, result := range stored {
		if result != nil {
			expectSame(t, result, objects[at])
		}
	}
	return fmt.Sprint(words)
}

func TestCompactOrRefuse_givesCopiesABase(t *testing.T) {
	bundle := noise(1, 5000)
	copyIn := func(namespace string, number int) *Object { return secretWith(t, namespace, number, bundle) }

	// These have the same certificate at their start, which is too little for a patch.
	beginsAlike := func(number int) *Object {
		return secretWith(t, "a", number, append(noise(1, 2000), noise(byte(10+number), 20_000)...))
	}

	for want, objects := range map[string][]*Object{
		"[refused whole patch patch]":     {copyIn("a", 0), copyIn("a", 1), copyIn("a", 2), copyIn("a", 3)},
		"[refused refused refused]":       {copyIn("a", 0), copyIn("b", 1), copyIn("c", 2)},
		"[refused refused]":               {copyIn("a", 0), copyIn("a", 0)},
		"[refused whole refused refused]": {beginsAlike(0), beginsAlike(1), beginsAlike(2), beginsAlike(3)},
	} {
		if got := outcomes(t, objects...); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
}
