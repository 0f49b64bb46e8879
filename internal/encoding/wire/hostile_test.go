package wire

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// A base stays in memory after its deletion, so no other namespace may refer to
// a Secret.
func TestCompactor_keepsTheBasesOfASecretInItsNamespace(t *testing.T) {
	for _, encoding := range []Encoding{Protobuf, JSON} {
		var c Compactor
		var stored []*Object
		withBase := 0
		for i := range 100 {
			secret := &corev1.Secret{
				Namespace: fmt.Sprint("n", i%3),
				Name:      fmt.Sprint(i),
				Labels:    map[string]string{"app": fmt.Sprint(i / 2)},
				Data: map[string][]byte{
					"ca.crt":   randomWords(1000, 1000),
					"password": fmt.Append(nil, i),
				},
			}
			raw, _ := secret.Marshal()
			if encoding == JSON {
				raw, _ = json.Marshal(secret)
			}

			o := objectOf(t, encoding, raw)
			o.MarkSecret()
			stored = append(stored, c.keep(o))
		}

		for _, o := range stored {
			for base := o.currentBase(); base != nil; base = base.currentBase() {
				if base.Key().Namespace != o.Key().Namespace {
					t.Fatalf("%v has the base %v", o, base)
				}
			}
			withBase += min(1, o.depth())
		}
		if withBase < 90 {
			t.Errorf("%d of 100 Secrets have a base; want nearly all", withBase)
		}
	}
}

// randomWords returns about size bytes from a vocabulary of words of seven bytes.
func randomWords(vocabulary, size int) (text []byte) {
	random := rand.New(rand.NewPCG(1, 2))
	words := make([]byte, 7*vocabulary)
	for i := range words {
		words[i] = byte(random.Uint32())
	}

	for len(text) < size {
		text = append(text, words[7*random.IntN(vocabulary):][:7]...)
	}
	return text
}

func TestPatchEncoder_givesUpAnExpensiveSearch(t *testing.T) {
	text := randomWords(500, 3_000_000)
	patch := new(patchEncoder).appendPatch(nil, text, 0, 0, fullEffort)
	// Once the encoder gives up, it copies the rest into the patch as it is.
	if !bytes.HasSuffix(patch, text[len(text)/2:]) {
		t.Error("the encoder has searched the second half")
	}
	if !bytes.Equal(appendPatched(nil, 0, patch, len(text)), text) {
		t.Error("the patch makes other bytes")
	}
}

func TestWatchReader_refusesAnEventWithTwoObjects(t *testing.T) {
	const event = `{"type":"ADDED","object":{"metadata":{"name":"a","managedFields":[]}},"object":{}}`
	if _, err := NewWatchReader(bytes.NewBufferString(event), JSON, Options{}).Next(); err == nil {
		t.Error("no error")
	}
}
