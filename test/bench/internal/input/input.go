// Package input makes the encoded objects of the benchmark. The same number always gives the same
// bytes. The 50 objects of a group differ only where real ones do.
package input

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/testing/podgen"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Pods is a built-in kind, which clients read in protobuf.
var Pods = kube.Kind{
	GVK: corev1.SchemeGroupVersion.WithKind("Pod"), GVR: corev1.SchemeGroupVersion.WithResource("pods"),
	Singular: "pod", Namespaced: true, Watchable: true, Protobuf: true,
}

var widgetGroup = schema.GroupVersion{Group: "bench.example.com", Version: "v1"}

// Widgets is a custom resource, which the API serves only in JSON.
var Widgets = kube.Kind{
	GVK: widgetGroup.WithKind("Widget"), GVR: widgetGroup.WithResource("widgets"),
	Singular: "widget", Namespaced: true, Watchable: true,
}

// FirstVersion is the first version of the first object. Each object has its own, and all have
// eight digits.
const FirstVersion = 10_000_000

// change is an annotation with the object's version, so that each version changes something else,
// too.
const change = "example.com/change"

// Set has objects of one kind, numbered from 0. It is safe for concurrent use.
type Set struct {
	Kind kube.Kind
	keys []watch.Key
	raw  [][]byte // in their first version
}

// New makes n pods or widgets.
func New(kind kube.Kind, n int) (*Set, error) {
	s := &Set{Kind: kind}
	for i := range n {
		encode := widget
		if kind == Pods {
			encode = pod
		}
		k, raw, err := encode(i, strconv.Itoa(FirstVersion+i))
		if err != nil {
			return nil, fmt.Errorf("input: %s %d: %w", kind.Singular, i, err)
		}
		s.keys, s.raw = append(s.keys, k), append(s.raw, raw)
	}
	return s, nil
}

// Key names the n-th object.
func (s *Set) Key(n int) watch.Key { return s.keys[n] }

// Object returns a version of the n-th object. The version must have eight digits.
func (s *Set) Object(n, version int) []byte {
	return bytes.ReplaceAll(s.raw[n], strconv.AppendInt(nil, int64(FirstVersion+n), 10), strconv.AppendInt(nil, int64(version), 10))
}

func pod(n int, version string) (watch.Key, []byte, error) {
	p := podgen.Pod(n, podgen.Options{})
	p.ResourceVersion, p.Annotations[change] = version, version
	raw, err := p.Marshal()
	return watch.Key{Namespace: p.Namespace, Name: p.Name}, raw, err
}

// object is a JSON object.
type object = map[string]any

// widget returns a custom resource of 8 KB. Groups of 50 have the same specification.
func widget(n int, version string) (watch.Key, []byte, error) {
	group := n / 50
	own, shared := rand.New(rand.NewPCG(1, uint64(n))), rand.New(rand.NewPCG(2, uint64(group)))
	hex := func(r *rand.Rand) string { return fmt.Sprintf("%016x%016x", r.Uint64(), r.Uint64()) }
	created := time.Unix(1_780_000_000+int64(n), 0).UTC().Format(time.RFC3339)
	k := watch.Key{Namespace: fmt.Sprintf("team-%d", group/20), Name: fmt.Sprintf("widget-%d-%d", group, 100+n%50)}
	steps := make([]object, 19) // most of the 8 KB
	for i := range steps {
		steps[i] = object{
			"name": fmt.Sprintf("step-%d", i), "enabled": i%3 != 0, "timeoutSeconds": 30 * (i + 1), "weight": 1.5 * float64(i),
			"command":   []string{"/bin/run", "--input=" + hex(shared), fmt.Sprintf("--retries=%d", i)},
			"env":       object{"TOKEN_REF": hex(shared), "REGION": "eu-central-1", "LEVEL": "info"},
			"resources": object{"limits": object{"cpu": "500m", "memory": "256Mi"}, "requests": object{"cpu": "50m", "memory": "64Mi"}},
			"after":     []string{fmt.Sprintf("step-%d", i+1), fmt.Sprintf("step-%d", i+2)},
		}
	}
	raw, err := json.Marshal(object{
		"apiVersion": widgetGroup.String(), "kind": Widgets.GVK.Kind,
		"metadata": object{
			"name": k.Name, "namespace": k.Namespace, "uid": hex(own), "resourceVersion": version, "creationTimestamp": created, "generation": 1,
			"labels":      object{"app": fmt.Sprintf("widget-%d", group), "team": k.Namespace, "track": "stable"},
			"annotations": object{"example.com/checksum": hex(shared), change: version},
			"ownerReferences": []object{{
				"apiVersion": widgetGroup.String(), "kind": "WidgetSet", "name": fmt.Sprintf("widget-%d", group), "uid": hex(shared), "controller": true,
			}},
			"managedFields": []object{{
				"manager": "widget-operator", "operation": "Update", "apiVersion": widgetGroup.String(), "time": created, "fieldsType": "FieldsV1",
				"fieldsV1": object{"f:spec": object{".": object{}, "f:image": object{}, "f:replicas": object{}, "f:steps": object{}}},
			}},
		},
		"spec": object{
			"image": fmt.Sprintf("registry.example.com/widgets/w-%d:v1.%d", group, group%7), "replicas": group%9 + 1,
			"paused": false, "budget": 0.25, "steps": steps,
		},
		"status": object{
			"observedGeneration": 1, "digest": hex(own) + hex(own),
			"conditions": []object{{"type": "Ready", "status": "True", "reason": "AllStepsDone", "lastTransitionTime": created}},
		},
	})
	return k, raw, err
}
