package dropin_test

import (
	"bytes"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
)

// reconnect gives the world a new informer, whose client is made from config.
func reconnect(w *contract.World, config *rest.Config) {
	w.Connect(w.Wrap(config))
	w.Build("", nil)
}

// rename has two words of the same length, so that protobuf stays valid.
type rename struct{ from, to string }

// unknownWords make client-go fail to decode an event.
var unknownWords = []rename{{"ConfigMap", "Something"}, {"ADDED", "FOUND"}}

// renamingBody is the body of a watch behind a broken proxy, which replaces a
// word while isBroken is set.
type renamingBody struct {
	io.ReadCloser
	rename
	isBroken *atomic.Bool
}

func (b renamingBody) Read(p []byte) (int, error) {
	size, err := b.ReadCloser.Read(p)
	if b.isBroken.Load() {
		copy(p, bytes.ReplaceAll(p[:size], []byte(b.from), []byte(b.to)))
	}
	return size, err
}

// behindRenamingProxy runs a test on both informers, in both encodings.
func behindRenamingProxy(t *testing.T, words rename, test func(w *contract.World, isBroken *atomic.Bool)) {
	encodings := map[string]string{"JSON": runtime.ContentTypeJSON, "protobuf": runtime.ContentTypeProtobuf}
	for title, contentType := range encodings {
		contract.OnBoth(t, []contract.Backend{{Title: words.to + " in " + title}}, func(w *contract.World) {
			var isBroken atomic.Bool
			config := w.Server.Config()
			config.ContentType = contentType
			flaky.Install(config, flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
				response, err := next.RoundTrip(r)
				if err == nil && r.URL.Query().Has("watch") {
					response.Body = renamingBody{ReadCloser: response.Body, rename: words, isBroken: &isBroken}
				}
				return response, err
			}))
			reconnect(w, config)

			rig.Must(w, w.Server.Put(contract.Object("a=1"), contract.Object("b=1")))
			test(w, &isBroken)
		})
	}
}

func TestStreamingList_withUnexpectedEventsIsReplacedByAnOrdinaryList(t *testing.T) {
	for _, words := range unknownWords {
		behindRenamingProxy(t, words, func(w *contract.World, isBroken *atomic.Bool) {
			isBroken.Store(true)
			events := w.Handle()
			w.Start()

			contract.Expect(w, "true [a=1 b=1]", w.Informer.HasSynced(), w.Cached())
			contract.Expect(w, "2", events.TakeCount("initial:"))
		})
	}
}

func TestStreamingList_withUnexpectedEventsDeletesNothingInARelist(t *testing.T) {
	for _, words := range unknownWords {
		behindRenamingProxy(t, words, func(w *contract.World, isBroken *atomic.Bool) {
			events := w.Handle()
			w.Start()

			isBroken.Store(true)
			up := w.Server.GoDown()
			rig.Must(w, w.Server.Update(w.Context(), contract.Object("b=2")))
			rig.Must(w, w.Server.Put(contract.Object("c=1")))
			w.Server.Compact()
			rig.Must(w, up())

			rig.Settle(30 * time.Second)
			contract.Expect(w, "[a=1 b=2 c=1] 0", w.Cached(), events.TakeCount("delete:"))
		})
	}
}

// sendThroughBrokenProxy creates an object while the proxy is broken, and then
// another.
func sendThroughBrokenProxy(w *contract.World, isBroken *atomic.Bool) {
	w.Start()
	isBroken.Store(true)
	rig.Must(w, w.Server.Put(contract.Object("c=1")))
	synctest.Wait()
	isBroken.Store(false)
	rig.Must(w, w.Server.Put(contract.Object("d=1")))
	rig.Settle(30 * time.Second)
}

func TestWatch_listsAfterAnEventOfAnUnknownTypeOrKind(t *testing.T) {
	for _, words := range unknownWords {
		behindRenamingProxy(t, words, func(w *contract.World, isBroken *atomic.Bool) {
			sendThroughBrokenProxy(w, isBroken)
			contract.Expect(w, "[a=1 b=1 c=1 d=1]", w.Cached())
		})
	}
}

func TestWatch_listsAfterAnEventOfAnotherKind(t *testing.T) {
	behindRenamingProxy(t, rename{"ConfigMap", "Namespace"}, func(w *contract.World, isBroken *atomic.Bool) {
		sendThroughBrokenProxy(w, isBroken)
		contract.Expect(w, w.Differs("other-kind", "[a=1 b=1 d=1]", "[a=1 b=1 c=1 d=1]"), w.Cached())
	})
}

func TestInformer_ignoresTheKindThatATypedExampleNames(t *testing.T) {
	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		newInformer := cache.NewSharedIndexInformer
		if w.IsHark {
			newInformer = clientgo.NewSharedIndexInformer
		}
		example := &corev1.ConfigMap{Kind: "configmap"}
		informer := newInformer(clientgo.ListWatch(w.Client.CoreV1().ConfigMaps(""), nil), example, 0, nil)
		go informer.RunWithContext(w.Context())
		synctest.Wait()

		rig.Must(w, w.Server.Put(contract.Object("a=1")))
		synctest.Wait()
		contract.Expect(w, "[default/a]", informer.GetStore().ListKeys())
	})
}
