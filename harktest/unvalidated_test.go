package harktest_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// The server does not validate built-in kinds. So its defaults, subresources, tables and story
// must work with any object. A panic fails the request or ends the test.
func TestServer_handlesInvalidObjects(t *testing.T) {
	randtest.Run(t, 10, func(t *testing.T, seed uint64) {
		withStory(t, harktest.StoryOptions{}, func(t *testing.T, s *harktest.Server) {
			client, err := discovery.NewDiscoveryClientForConfigAndClient(s.Config(), httpClient(t, s))
			if err != nil {
				t.Fatal(err)
			}
			_, lists, err := client.ServerGroupsAndResources()
			if err != nil {
				t.Fatal(err)
			}

			random := rand.New(rand.NewPCG(seed, 0))
			for _, list := range lists {
				for _, r := range list.APIResources {
					if slices.Contains(r.Verbs, "list") {
						writeInvalidObjects(t, s, random, list, r)
					}
				}
			}
			settle()
		})
	})
}

// writeInvalidObjects sends an empty object and random ones to a resource and its subresources.
func writeInvalidObjects(
	t *testing.T, s *harktest.Server, random *rand.Rand,
	list *metav1.APIResourceList, r metav1.APIResource,
) {
	prototype, err := scheme.Scheme.New(schema.FromAPIVersionAndKind(list.GroupVersion, r.Kind))
	if err != nil {
		return // the kind has no Go type
	}

	collection := strings.Replace("/apis/"+list.GroupVersion, "/apis/v1", "/api/v1", 1)
	if r.Namespaced {
		collection += "/namespaces/default"
	}
	collection += "/" + r.Name

	for i, density := range []float64{0, 0.5, 0.9} {
		name := fmt.Sprintf("%s-%d", strings.NewReplacer("/", "-", ".", "-").Replace(list.GroupVersion), i)
		object := func() string {
			obj := reflect.New(reflect.TypeOf(prototype).Elem())
			fillRandomly(obj.Elem(), random, density)
			obj.Elem().FieldByName("TypeMeta").SetZero()
			obj.Elem().FieldByName("ObjectMeta").Set(reflect.ValueOf(metav1.ObjectMeta{Name: name}))
			data, err := json.Marshal(obj.Interface())
			if err != nil {
				t.Fatal(err)
			}
			return string(data)
		}

		// A random object may be refused, but the empty one must be accepted.
		if code, body := request(t, s, http.MethodPost, collection, object()); code >= 500 ||
			density == 0 && code != http.StatusCreated {
			t.Errorf("POST %s = %d %s", collection, code, body)
		}

		for _, sub := range list.APIResources {
			rest, found := strings.CutPrefix(sub.Name+"/", r.Name+"/")
			if !found {
				continue
			}
			path := collection + "/" + name + "/" + rest
			request(t, s, http.MethodPatch, path, object(), "Content-Type", mergePatch)
			request(t, s, http.MethodGet, path, "")
			mustCode(t, s, http.StatusOK, http.MethodGet, collection, "",
				"Accept", "application/json;as=Table;g=meta.k8s.io;v=v1")
		}
	}
}

// fillRandomly sets each field of a value with the probability density.
func fillRandomly(v reflect.Value, random *rand.Rand, density float64) {
	if _, special := v.Addr().Interface().(json.Marshaler); special && v.Kind() == reflect.Struct ||
		random.Float64() >= density {
		return // only some values of times and quantities can be encoded
	}

	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int32, reflect.Int64:
		v.SetInt(random.Int64N(5) - 1)
	case reflect.String:
		words := []string{
			"a", "not valid/%", "None", "NodePort", "LoadBalancer", "ExternalName",
			"RollingUpdate", "Running", "node-1",
		}
		v.SetString(words[random.IntN(len(words))])
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillRandomly(v.Elem(), random, density)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillRandomly(v.Index(0), random, density)
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fillRandomly(key, random, density)
		fillRandomly(value, random, density)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Struct:
		for _, field := range v.Fields() {
			fillRandomly(field, random, density)
		}
	}
}
