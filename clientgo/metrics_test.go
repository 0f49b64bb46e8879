package clientgo_test

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/clientgo/harkinformers"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// registry is a cache.InformerMetricsProvider. It keeps the value of each gauge,
// and the sum of each histogram.
type registry struct {
	mu     sync.Mutex
	values map[string]float64
}

// globalRegistry is client-go's global provider, which can be set only once.
var globalRegistry = sync.OnceValue(func() *registry {
	r := new(registry)
	cache.SetInformerMetricsProvider(r)
	return r
})

type series struct {
	*registry
	name string
}

func (s series) change(f func(old float64) float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.values[s.name] = f(s.values[s.name])
}

func (s series) Set(value float64)     { s.change(func(float64) float64 { return value }) }
func (s series) Observe(value float64) { s.change(func(sum float64) float64 { return sum + value }) }

func (r *registry) series(name string, id cache.InformerNameAndResource) series {
	gvr := id.GroupVersionResource()
	return series{r, fmt.Sprintf("%s{%s,%s,%s,%s}", name, id.Name(), gvr.Group, gvr.Version, gvr.Resource)}
}

func (r *registry) NewQueuedItemMetric(id cache.InformerNameAndResource) cache.GaugeMetric {
	return r.series("queued", id)
}

func (r *registry) NewProcessingLatencyMetric(id cache.InformerNameAndResource) cache.HistogramMetric {
	return r.series("latency", id)
}

func (r *registry) NewStoreResourceVersionMetric(id cache.InformerNameAndResource) cache.GaugeMetric {
	return r.series("version", id)
}

// take returns the values, and forgets them.
func (r *registry) take() map[string]float64 {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	values := r.values
	r.values = map[string]float64{}
	return values
}

func newInformerName(w *contract.World) *cache.InformerName {
	name := must.Get(cache.NewInformerName("app"))
	w.Cleanup(name.Release)
	return name
}

func TestUse_feedsTheMetricsOfANamedFactory(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		globalRegistry().take()
		w.Build("", nil, informers.WithInformerName(newInformerName(w)))
		rig.Must(w, w.Informer.AddIndexers(cache.Indexers{"slow": func(any) ([]string, error) {
			time.Sleep(time.Second)
			return nil, nil
		}}))
		expect := func(latency int) {
			w.Helper()
			time.Sleep(5 * time.Second)
			contract.Expect(w, fmt.Sprintf("map[latency%[1]s:%d queued%[1]s:0 version%[1]s:%[3]d]",
				"{app,,v1,configmaps}", latency, w.Server.Version()), globalRegistry().take())
		}

		w.Put("a=1", "b=1")

		// The index function sleeps under a lock that the informer also takes as it starts.
		// Virtual time would stop for good if they met, so the list has to come later.
		w.Server.Inject(harktest.Fault{Delay: time.Second, Times: 1})
		w.Start()
		expect(2)

		rig.Must(w, w.Server.Put(contract.Object("c=1")))
		expect(1)
	})
}

// Before 0.38, client-go's label for Endpoints is "endpointss".
func TestUse_labelsItsMetricsAsTheFactoryWould(t *testing.T) {
	for _, b := range []contract.Backend{contract.Plain[0], contract.Fakes[0]} {
		names := map[string][]string{}
		for _, way := range []string{"client-go", "Use", "Use of a wrapper", "Wrap"} {
			contract.RunInBubble(t, b.Title+"/"+way, func(t *testing.T) {
				w := contract.NewWorld(t, b, contract.ClientGo)
				globalRegistry().take()
				w.Build("", nil, informers.WithInformerName(newInformerName(w)))

				clientOf := w.Client.CoreV1().Endpoints
				if way == "Use of a wrapper" {
					clientOf = func(namespace string) typedcorev1.EndpointsInterface {
						return struct{ typedcorev1.EndpointsInterface }{w.Client.CoreV1().Endpoints(namespace)}
					}
				}
				if way == "Wrap" {
					w.Factory = harkinformers.Wrap(w.Factory)
				} else if way != "client-go" {
					clientgo.Use(w.Factory.Core().V1().Endpoints(), clientOf)
				}
				w.Factory.Core().V1().Endpoints().Informer()
				w.Start()
				names[way] = slices.Sorted(maps.Keys(globalRegistry().take()))
			})
		}

		rig.WantEqual(t, len(names["client-go"]), 6)
		rig.WantEqual(t, names["Use"], names["client-go"])
		rig.WantEqual(t, names["Wrap"], names["client-go"])
		rig.WantEqual(t, names["Use of a wrapper"], names["client-go"])
	}
}

func TestNewSharedIndexInformerWithOptions_takesTheOptionsOfClientGo(t *testing.T) {
	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		newInformer := cache.NewSharedIndexInformerWithOptions
		if w.IsHark {
			newInformer = clientgo.NewSharedIndexInformerWithOptions
		}
		own := new(registry)
		own.take()
		start := func(tweak func(*metav1.ListOptions), o cache.SharedIndexInformerOptions) *contract.Record {
			informer := newInformer(clientgo.ListWatch(w.Client.CoreV1().ConfigMaps(""), tweak), &corev1.ConfigMap{}, o)
			errs := new(contract.Record)
			rig.Must(w, informer.SetWatchErrorHandler(func(r *cache.Reflector, _ error) { errs.Add("%s", r.TypeDescription()) }))
			go informer.RunWithContext(w.Context())
			return errs
		}

		start(nil, cache.SharedIndexInformerOptions{
			Identifier:              newInformerName(w).WithResource(contract.ConfigMaps),
			InformerMetricsProvider: own,
		})
		contract.Expect(w, fmt.Sprint(w.Server.Version()), own.take()["version{app,,v1,configmaps}"])

		errs := start(selecting("not valid!", ""), cache.SharedIndexInformerOptions{ObjectDescription: "settings"})
		contract.Expect(w, "[settings]", errs.Take())
	})
}

// A new option needs a line in NewSharedIndexInformerWithOptions. Then add its name here.
func TestNewSharedIndexInformerWithOptions_knowsAllOptions(t *testing.T) {
	known := []string{
		"ResyncPeriod", "Indexers", "ObjectDescription", "Identifier", "InformerMetricsProvider", "ShardSelector",
	}
	for field := range reflect.TypeFor[cache.SharedIndexInformerOptions]().Fields() {
		if !slices.Contains(known, field.Name) {
			t.Errorf("%s is new", field.Name)
		}
	}
}
