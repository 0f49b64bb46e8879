package dropin_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

// preloadLongList gives the server enough ConfigMaps for many batches, and returns their
// names. Some are larger than a batch, and each has a text of its own.
func preloadLongList(w *contract.World) (names []string) {
	for n := range 600 {
		name := fmt.Sprintf("map-%03d", n)
		rig.Must(w, w.Server.Preload(rig.ConfigMap(name, "text", textOf(name))))
		names = append(names, name)
	}
	return names
}

func textOf(name string) string {
	if strings.HasSuffix(name, "99") {
		return strings.Repeat(name, 20_000)
	}
	return strings.Repeat(name, 300)
}

// expectLongList fails the test unless the cache has exactly the result of preloadLongList.
func expectLongList(w *contract.World, names []string) {
	w.Helper()
	contract.Expect(w, fmt.Sprint(true, len(names)), w.Informer.HasSynced(), len(w.Store.ListKeys()))
	for _, name := range names {
		cached, err := w.Lister.ConfigMaps("default").Get(name)
		if err != nil || cached.Name != name || cached.Data["text"] != textOf(name) {
			w.Fatalf("%s is missing or has other content: %v", name, err)
		}
	}
}

func TestPrefetch_keepsTheContentOfObjectsThatAreOnlyChecked(t *testing.T) {
	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		names := preloadLongList(w)
		w.Start()
		expectLongList(w, names)
	})
}

// Unrelated texts are compressed ahead, so many batches do that at once. Some of them turn
// out to be copies, and a transform may change the bytes afterwards.
func TestPrefetch_keepsTheContentOfTextsThatAreCompressedAhead(t *testing.T) {
	unrelated := func(n int) string {
		random := rand.New(rand.NewPCG(uint64(n-n/20), 0))
		var text strings.Builder
		for range 400 {
			fmt.Fprintf(&text, "setting: %d\n", random.Uint32())
		}
		return text.String()
	}
	addSuffix := func(object any) (any, error) {
		// client-go may pass an object twice.
		data := object.(*corev1.ConfigMap).Data
		data["text"] = strings.TrimSuffix(data["text"], "end") + "end"
		return object, nil
	}
	noValues := func(any) ([]string, error) { return nil, nil }

	for name, c := range map[string]struct {
		transform cache.TransformFunc
		indexers  cache.Indexers
		suffix    string
	}{
		"only checked": {},
		"indexed":      {indexers: cache.Indexers{"none": noValues}},
		"transformed":  {transform: addSuffix, suffix: "end"},
	} {
		t.Run(name, func(t *testing.T) {
			contract.OnBoth(t, contract.Plain, func(w *contract.World) {
				const count = 200
				for n := range count {
					rig.Must(w, w.Server.Preload(rig.ConfigMap(fmt.Sprintf("map-%03d", n), "text", unrelated(n))))
				}
				rig.Must(w, w.Informer.SetTransform(c.transform))
				rig.Must(w, w.Informer.AddIndexers(c.indexers))
				w.Start()

				for n := range count {
					cached, err := w.Lister.ConfigMaps("default").Get(fmt.Sprintf("map-%03d", n))
					if err != nil || cached.Data["text"] != unrelated(n)+c.suffix {
						w.Fatalf("ConfigMap %d is missing or has other content: %v", n, err)
					}
				}
			})
		})
	}
}

// The functions use no lock, so the race detector notices if their calls overlap.
func TestPrefetch_callsTheProgramInTheServersOrder(t *testing.T) {
	for _, b := range contract.Plain {
		contract.RunInBubble(t, b.Title, func(t *testing.T) {
			w := contract.NewWorld(t, b, contract.HarkByWrap)
			names := preloadLongList(w)

			var transformed, indexed []string
			rig.Must(t, w.Informer.SetTransform(func(object any) (any, error) {
				transformed = append(transformed, object.(*corev1.ConfigMap).Name)
				return object, nil
			}))
			rig.Must(t, w.Informer.AddIndexers(cache.Indexers{"none": func(object any) ([]string, error) {
				indexed = append(indexed, object.(*corev1.ConfigMap).Name)
				return nil, nil
			}}))
			w.Start()

			expectLongList(w, names)
			if !slices.Equal(transformed, names) || !slices.Equal(indexed, names) {
				t.Errorf("transformed %v\nand indexed %v", transformed, indexed)
			}
		})
	}
}

func TestPrefetch_recoversFromAListThatBreaksOff(t *testing.T) {
	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		names := preloadLongList(w)
		config := w.Server.Config()
		config.DisableCompression = true
		w.Connect(w.Wrap(config))
		w.Build("", nil)

		// The first request to an old server is a streaming list, which it refuses.
		w.Server.Inject(harktest.Fault{CutAfterBytes: 500_000, Times: 2})
		w.Start()
		rig.Settle(time.Minute)
		expectLongList(w, names)
	})
}

func TestPrefetch_holdsBackNoEventAfterTheList(t *testing.T) {
	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		w.Start()
		w.Put("a=1")
		synctest.Wait()
		contract.Expect(w, "[a=1]", w.Cached())
	})
}

// countingTransport counts the bytes that have been read from the bodies of its responses.
type countingTransport struct {
	next  http.RoundTripper
	bytes *atomic.Int64
}

func (c countingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := c.next.RoundTrip(request)
	if err == nil {
		response.Body = countingBody{response.Body, c.bytes}
	}
	return response, err
}

type countingBody struct {
	io.ReadCloser
	bytes *atomic.Int64
}

func (b countingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.bytes.Add(int64(n))
	return n, err
}

// The bubble also fails if the stop leaves a goroutine behind.
func TestPrefetch_readsOnlyALittleAheadOfASlowTransform(t *testing.T) {
	for _, b := range contract.Plain {
		contract.RunInBubble(t, b.Title, func(t *testing.T) {
			w := contract.NewWorld(t, b, contract.HarkByWrap)
			preloadLongList(w)

			var read atomic.Int64
			config := w.Server.Config()
			config.Wrap(func(next http.RoundTripper) http.RoundTripper { return countingTransport{next, &read} })
			w.Connect(config)
			w.Build("", nil)

			rig.Must(t, w.Informer.SetTransform(func(object any) (any, error) {
				time.Sleep(time.Second)
				return object, nil
			}))
			stop := w.Start()
			if n := read.Load(); n < 128<<10 || n > 768<<10 {
				t.Errorf("read %d bytes of 2 MB during the first transform; want a few batches", n)
			}

			// Objects that have been read ahead must not delay the stop.
			began := time.Now()
			stop()
			contract.Expect(t, "1s", time.Since(began))
		})
	}
}

// selfDecoding is a ConfigMap in a type of the program's own.
type selfDecoding struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Data map[string]*slowText `json:"data"`
}

func (s *selfDecoding) DeepCopyObject() runtime.Object { return new(*s) }

type slowText string

// decodingSlowText is held by a running UnmarshalJSON.
var decodingSlowText sync.Mutex

func (*slowText) UnmarshalJSON([]byte) error {
	if !decodingSlowText.TryLock() {
		return errors.New("two calls overlap")
	}
	defer decodingSlowText.Unlock()
	time.Sleep(time.Millisecond)
	return nil
}

// Such a method may use a cache without a lock, which works on client-go 0.37.
func TestPrefetch_callsTheProgramsOwnDecoderOneAtATime(t *testing.T) {
	for _, b := range contract.Plain {
		contract.RunInBubble(t, b.Title, func(t *testing.T) {
			w := contract.NewWorld(t, b, contract.Hark)
			names := preloadLongList(w)
			w.Connect(withContentType(w.Config, runtime.ContentTypeJSON))

			informer := dropin.New(dropin.Direct{
				ListerWatcherWithContext: cache.NewListWatchFromClient(
					w.Client.CoreV1().RESTClient(), "configmaps", "", fields.Everything()),
				Kind: kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("ConfigMap")},
			}, &selfDecoding{}, 0, nil)
			go informer.RunWithContext(t.Context())
			rig.Settle(time.Second)
			contract.Expect(t, fmt.Sprint(len(names)), len(informer.GetStore().ListKeys()))
		})
	}
}
