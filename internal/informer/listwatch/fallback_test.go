package listwatch

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

func TestClient_worksWithoutEachOptionalPart(t *testing.T) {
	for _, part := range []string{
		"protobuf", "apidiscovery", "limit=", "allowWatchBookmarks", "resourceVersionMatch",
	} {
		for _, code := range []int{400, 403, 500, 502} {
			t.Run(fmt.Sprint(part, code), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					config := harktest.StartWith(t, harktest.Options{
						InMemory: true, NoStreamingLists: true,
					}).Config()
					config.Wrap(func(next http.RoundTripper) http.RoundTripper {
						return transport(func(r *http.Request) (*http.Response, error) {
							if strings.Contains(r.URL.RawQuery+r.Header.Get("Accept"), part) {
								return answer(code, "text/plain", "no"), nil
							}
							return next.RoundTrip(r)
						})
					})

					client := connect(t, config, kube.Options{})
					kind, err := client.Resolve(t.Context(), "pods")
					if err != nil {
						t.Fatal(err)
					}
					pods := informer.New(New(client, kind, Options{}), informer.Options{})
					ctx, cancel := context.WithCancel(t.Context())
					go pods.Run(ctx)

					time.Sleep(10 * time.Second)
					if s := pods.Status().Reflector; s.Phase != reflector.PhaseWatching || s.Reason != nil {
						t.Errorf("%s: %v", s.Phase, s.Reason)
					}
					cancel()
				})
			})
		}
	}
}

func TestSource_fallbackEndsWithTheOutage(t *testing.T) {
	for _, c := range []struct {
		codes    []int // of the first responses
		metadata bool
		wait     time.Duration
	}{
		{[]int{503, 503}, true, 0},
		{[]int{500, 500}, true, 0},
		{[]int{403, 403}, false, 0},
		{[]int{503, 503, 200, 503}, true, 2 * time.Minute},
		{[]int{500, 500, 200, 500}, false, 2 * time.Minute},
	} {
		for _, verb := range []string{"list", "watch"} {
			synctest.Test(t, func(t *testing.T) {
				var sent []string
				source := New(connect(t, &rest.Config{
					Host: "server.test",
					Transport: transport(func(r *http.Request) (*http.Response, error) {
						sent = append(sent, r.URL.RawQuery+" "+r.Header.Get("Accept"))
						if len(sent) <= len(c.codes) {
							return answer(c.codes[len(sent)-1], acceptJSON, ""), nil
						}
						return answer(200, acceptJSON, ""), nil
					}),
				}, kube.Options{}), podKind, Options{MetadataOnly: c.metadata})

				for range 3 {
					time.Sleep(c.wait)
					if verb == "list" {
						listError(t.Context(), source)
					} else if stream, err := source.Watch(t.Context(), protocol.WatchOptions{}); err == nil {
						stream.Close()
					}
				}

				// The last request must be a full one again, like the first. A 503 is
				// likely an outage, so even the plain third request must ask only for
				// metadata.
				if sent[len(sent)-1] != sent[0] ||
					c.codes[0] == 503 && !strings.Contains(sent[2], metadataKind) {
					t.Errorf("%s after %v:\n%s", verb, c.codes, strings.Join(sent, "\n"))
				}
			})
		}
	}
}

func TestLookup_believesA404OnlyIfDiscoveryAgrees(t *testing.T) {
	server := harktest.Start(t)
	for _, c := range []struct {
		kind    kube.Kind
		refused string
		gone    bool
	}{
		{podKind, "/pods", false},
		{definitionKind, "/customresource", false},
		{widgetKind, "/", false},
		{widgetKind, "/apis", false},
		{widgetKind, "/widgets", true},
	} {
		config := server.Config()
		config.Wrap(func(next http.RoundTripper) http.RoundTripper {
			return transport(func(r *http.Request) (*http.Response, error) {
				if strings.Contains(r.URL.Path, c.refused) {
					return answer(404, "text/plain", "no"), nil
				}
				return next.RoundTrip(r)
			})
		})

		_, _, err := New(connect(t, config, kube.Options{}), c.kind, Options{}).
			Lookup(t.Context(), watch.Key{Name: "a"})
		if (err == nil) != c.gone {
			t.Errorf("%s with 404 for %s: %v", c.kind, c.refused, err)
		}
	}
}

func TestDecode_setsTheKindOfAnOwnStruct(t *testing.T) {
	var own struct{ metav1.TypeMeta }
	o := OptionsFor(Options{MetadataOnly: true}, reflect.TypeOf(own))
	if !o.MetadataOnly {
		t.Error("OptionsFor has cleared MetadataOnly")
	}

	listed, _ := items(t, New(connect(t, &rest.Config{
		Host: "server.test",
		Transport: transport(func(*http.Request) (*http.Response, error) {
			return answer(200, acceptJSON, `{"metadata":{},"items":[{"metadata":{"name":"a"}}]}`), nil
		}),
	}, kube.Options{}), podKind, o),
		protocol.ListOptions{})
	if err := codec.Decode(podKind.GVK, listed[0], &own); err != nil ||
		own.GroupVersionKind() != podKind.GVK {
		t.Errorf("Decode = %+v, %v", own, err)
	}
}

func TestSource_followsABuiltInKindToItsServedVersion(t *testing.T) {
	client := connect(t, harktest.Start(t).Config(), kube.Options{})
	removed, err := client.Resolve(t.Context(), "flowschemas")
	if err != nil {
		t.Fatal(err)
	}

	removed.GVR.Version, removed.GVK.Version = "v1beta2", "v1beta2"
	source := New(client, removed, Options{AnyVersion: true})
	items(t, source, protocol.ListOptions{})
	if source.Kind().GVR.Version != "v1" {
		t.Errorf("the source reads %s", source.Kind().GVR)
	}
}

func TestStatus_hasAReasonUntilAnUnreadableObjectIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := harktest.StartWith(t, harktest.Options{InMemory: true, NoStreamingLists: true}).Config()
		repair := time.Now().Add(5 * time.Minute)
		config.Wrap(func(next http.RoundTripper) http.RoundTripper {
			return transport(func(r *http.Request) (*http.Response, error) {
				if !r.URL.Query().Has("watch") && time.Now().Before(repair) {
					return answer(200, acceptJSON, `{"metadata":{"resourceVersion":"1"},"items":[1]}`), nil
				}
				return next.RoundTrip(r)
			})
		})

		pods := informer.New(New(connect(t, config, kube.Options{}), podKind, Options{}), informer.Options{})
		go pods.Run(t.Context())

		for time.Sleep(time.Second); time.Now().Before(repair); time.Sleep(time.Second) {
			if pods.Status().Reflector.Reason == nil {
				t.Fatalf("no reason %s before the repair", time.Until(repair))
			}
		}

		// The pause between lists that are repeated for an unreadable object grows
		// to at most ten minutes.
		time.Sleep(10 * time.Minute)
		if reason := pods.Status().Reflector.Reason; reason != nil {
			t.Errorf("after the repair: %v", reason)
		}
	})
}
