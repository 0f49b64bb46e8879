package listwatch

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/testing/heaptest"
)

func TestList_letsTheStoreCompressConfigMaps(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var text strings.Builder
	for range 200_000 {
		fmt.Fprintf(&text, "%s: %d\n",
			[]string{"port", "size", "weight", "limit"}[random.IntN(4)], random.IntN(10_000))
	}

	item := corev1.ConfigMap{
		Namespace: "default", Name: "a", ResourceVersion: "1",
		Data: map[string]string{"text": text.String()},
	}
	body := encode(t, wire.ContentTypeProtobuf, &corev1.ConfigMapList{Items: []corev1.ConfigMap{item}})
	client := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", wire.ContentTypeProtobuf)
		w.Write(body)
	})

	kind := podKind
	kind.GVK.Kind = "ConfigMap"
	kind.GVR.Resource = "configmaps"
	got, _ := items(t, New(client, kind, Options{}), protocol.ListOptions{})
	whole := got[0]

	before := heaptest.Live()
	stored := new(wire.Compactor).Compact(whole, nil)
	if taken := heaptest.Live() - before; taken > whole.Size()*2/3 {
		t.Errorf("%d bytes of text take %d", whole.Size(), taken)
	}
	if !stored.Equal(whole) {
		t.Error("the stored object has other bytes")
	}
}
