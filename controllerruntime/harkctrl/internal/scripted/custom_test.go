package scripted_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/watch"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
)

// customPod is a user's Go type whose name differs from its kind. It decodes
// the text in status.message as JSON, which lets a test fill awkwardFields.
type customPod struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              corev1.PodSpec `json:"spec"`
	Archive           []byte         `json:"archive,omitempty"`
	Status            struct {
		Message awkward `json:"message"`
	} `json:"status"`
}

type customPodList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []customPod `json:"items"`
}

var customScheme = runtime.NewScheme()

func init() {
	customScheme.AddKnownTypeWithName(podKind, &customPod{})
	customScheme.AddKnownTypeWithName(corev1.SchemeGroupVersion.WithKind("PodList"), &customPodList{})
	metav1.AddToGroupVersion(customScheme, corev1.SchemeGroupVersion)
}

type awkward struct {
	Fields awkwardFields
	raw    []byte // a part of the decoder's input, against the rules of json.Unmarshaler
}

type awkwardFields struct {
	Slices     [][]string
	Maps       []map[string]string
	Times      []time.Time
	Quantities []resource.Quantity
	Ports      []intstr.IntOrString
	Extension  runtime.RawExtension
	Any        any
	Address    netip.Addr
	Numbers    map[int]string
	Omitted    string // by DeepCopyObject
	Cyclic     bool   // sets Self
	Self       *awkwardFields
	Stringer   fmt.Stringer
	HasMethods bool // sets Stringer
}

func (a *awkward) UnmarshalJSON(raw []byte) error {
	a.raw = raw

	var text string
	if err := json.Unmarshal(raw, &text); err != nil {
		return err
	}
	if err := utiljson.Unmarshal([]byte(text), &a.Fields); err != nil {
		return err
	}

	if a.Fields.Cyclic {
		a.Fields.Self = &a.Fields
	}
	if a.Fields.HasMethods {
		a.Fields.Stringer = time.Second
	}
	return nil
}

// DeepCopyObject is careless, as hand-written ones are: it shares some fields and omits one.
func (p *customPod) DeepCopyObject() runtime.Object {
	c := &customPod{
		TypeMeta:   p.TypeMeta,
		ObjectMeta: *p.ObjectMeta.DeepCopy(),
		Spec:       *p.Spec.DeepCopy(),
		Archive:    slices.Clone(p.Archive),
		Status:     p.Status,
	}
	c.Status.Message.Fields.Omitted = ""
	return c
}

func (l *customPodList) DeepCopyObject() runtime.Object {
	return &customPodList{TypeMeta: l.TypeMeta, ListMeta: l.ListMeta, Items: slices.Clone(l.Items)}
}

var awkwardValues = []struct {
	json         string
	staysDecoded bool
}{
	{json: `{"Slices": [null, [], [""]], "Maps": [null, {}, {"": ""}]}`},
	{json: `{"Times": ["0001-01-01T00:00:00Z", "2026-01-02T03:04:05.000000006Z", "2026-01-02T03:04:05+00:00", "1926-01-02T03:04:05+05:45", "2026-01-02T03:04:05-08:00"]}`},
	{json: `{"Quantities": ["0", "512Mi", "1.5Gi", "1e3", "100m", "123456789012345678901234567890"], "Ports": [0, "", 80, "80"]}`},
	{json: `{"Extension": {"b": 1,  "a": [ ]}}`},
	{json: `{"Any": {"a": [null, true, "", 1, 1.0, 9007199254740993, {}, []]}}`},
	{json: `{"Omitted": "by the copy"}`, staysDecoded: true},
	{json: `{"Self": {"Self": {}}}`},
	{json: `{"Address": "10.0.0.1"}`, staysDecoded: true},
	{json: `{"Numbers": {"1": "one"}}`, staysDecoded: true},
	{json: `{"Cyclic": true}`, staysDecoded: true},
	{json: `{"HasMethods": true}`, staysDecoded: true},
}

func TestCache_equalsStockForAwkwardTypes(t *testing.T) {
	for _, value := range awkwardValues {
		setMessage := func(p *corev1.Pod) { p.Status.Message = value.json }

		readAll := func(w *world) {
			w.settle()
			for range 3 {
				w.freeDecoded()
				status := w.get("a").(*customPod).Status
				w.see(status, status.Message.Fields.Address.Is4()) // see would copy a whole object again
				w.list()
			}
			stored := *w.stored("a").(*customPod)
			w.see(stored) // without a copy
		}

		history := func(w *world) {
			w.send("MODIFIED", w.put("a", setMessage))
			w.send("ADDED", w.put("b", func(p *corev1.Pod) {
				p.Status.Message = `{"Any": "overwrites a reused buffer"}`
			}))
			readAll(w)

			w.put("a", setMessage)
			w.remove("b")
			w.expire()
			readAll(w)
		}

		for _, m := range []mode{{"custom", false, true}, {"custom", false, false}} {
			t.Run(fmt.Sprint(value.json, m), func(t *testing.T) {
				for _, o := range []cache.Options{{}, stripping, emptyFinalizers} {
					compareWithStock(t, m, o, history)
				}

				run(t, harkctrl.NewCache, m, cache.Options{}, func(w *world) {
					w.send("MODIFIED", w.put("a", setMessage))
					w.settle()
					if got := keepsDecoded(w); got != value.staysDecoded {
						t.Errorf("stays decoded: %v; want %v", got, value.staysDecoded)
					}
				})
			})
		}
	}
}

// definition uses each union type of a CRD's schema. These types have their own
// UnmarshalJSON.
const definition = `{"metadata": {"name": "sites.example.com"}, "spec": {"versions": [{"schema": {"openAPIV3Schema": {"properties": {
	"a": {"items": {"default": {"x": 1}, "enum": [1, "b"], "maximum": 1.5}, "additionalProperties": true, "required": []},
	"b": {"items": [{}], "additionalProperties": {"example": []}, "dependencies": {"c": ["d"], "e": {}}}}}}}]}}`

func TestNewInformer_freesCustomResourceDefinitions(t *testing.T) {
	decode := func() *apiextensionsv1.CustomResourceDefinition {
		crd := &apiextensionsv1.CustomResourceDefinition{}
		return must.Get(crd, utiljson.Unmarshal([]byte(definition), crd))
	}

	synctest.Test(t, func(t *testing.T) {
		events := watch.NewFake()
		informer := clientgo.NewSharedIndexInformer(&toolscache.ListWatch{
			WatchFuncWithContext: func(context.Context, metav1.ListOptions) (watch.Interface, error) {
				return events, nil
			},
		}, decode(), 0, nil)
		go informer.RunWithContext(t.Context())

		// This is a streaming list with one object. The bookmark ends it.
		events.Add(decode())
		end := metav1.ObjectMeta{
			ResourceVersion: "1",
			Annotations:     map[string]string{metav1.InitialEventsAnnotationKey: "true"},
		}
		events.Action(watch.Bookmark, &apiextensionsv1.CustomResourceDefinition{ObjectMeta: end})
		synctest.Wait()

		// This change is lost if the decoded object is freed.
		informer.GetStore().List()[0].(client.Object).SetGeneration(7)
		time.Sleep(untilIdle)
		heaptest.Collect()
		expectEqual(t, []any{decode()}, informer.GetStore().List())
	})
}
