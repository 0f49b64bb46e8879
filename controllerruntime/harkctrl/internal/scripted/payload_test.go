package scripted_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	goruntime "runtime"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
)

// These tests are about ConfigMaps, Secrets and other objects whose bytes are nearly as large as
// their decoded values. A program that holds all of them must not need much more than before.

const payloads = 300 // enough for two lists to make them hot

// randomText returns characters that do not compress.
func randomText(seed, size int) string {
	return base64.StdEncoding.EncodeToString(randomBytes(seed, size*3/4))
}

// settings returns YAML, which compresses to about half.
func settings(seed, size int) string {
	random := rand.New(rand.NewPCG(uint64(seed), 1))
	var text strings.Builder
	for text.Len() < size {
		fmt.Fprintf(&text, "%s: %d\n", []string{"port", "size", "weight", "limit"}[random.IntN(4)], random.IntN(10_000))
	}
	return text.String()
}

func serveConfigMaps(fill func(n int, m *corev1.ConfigMap)) *listServer {
	list := &corev1.ConfigMapList{Items: make([]corev1.ConfigMap, payloads)}
	for n := range list.Items {
		list.Items[n].ObjectMeta = uniqueMeta(n, 3)
		fill(n, &list.Items[n])
	}
	return serveProtobuf("ConfigMap", list)
}

// holding returns reads that list all objects without a copy, and hold the result until the
// heap has been measured.
func holding(empty client.ObjectList) func(context.Context, cache.Cache) {
	return func(ctx context.Context, c cache.Cache) {
		list := empty.DeepCopyObject().(client.ObjectList)
		utilruntime.Must(c.List(ctx, list, client.UnsafeDisableDeepCopy))
		holdUntilDone(ctx, list)
	}
}

// holdingEightCopies is like holding for eight workers, whose lists are copies.
func holdingEightCopies(empty client.ObjectList) func(context.Context, cache.Cache) {
	return func(ctx context.Context, c cache.Cache) {
		for range 8 {
			list := empty.DeepCopyObject().(client.ObjectList)
			utilruntime.Must(c.List(ctx, list))
			holdUntilDone(ctx, list)
			heaptest.Collect() // which frees whatever the copies do not hold
		}
	}
}

func holdUntilDone(ctx context.Context, value any) {
	context.AfterFunc(ctx, func() { goruntime.KeepAlive(value) })
}

func TestHeap_isNearStockWhileObjectsThatDoNotShrinkAreHeld(t *testing.T) {
	heaptest.SkipIfRace(t)
	for name, test := range map[string]struct {
		server *listServer
		list   client.ObjectList
	}{
		"Helm releases": {serveSecrets(payloads, func(n int, s *corev1.Secret) {
			s.Namespace = "n"
			s.Data = map[string][]byte{"release": []byte(randomText(n, 20_000))}
		}), &corev1.SecretList{}},
		"Secrets of 5 KB": {serveSecrets(payloads, func(n int, s *corev1.Secret) {
			s.Data = map[string][]byte{"tls.crt": randomBytes(n, 3300), "tls.key": randomBytes(payloads+n, 1700)}
		}), &corev1.SecretList{}},
		"binaryData": {serveConfigMaps(func(n int, m *corev1.ConfigMap) {
			m.BinaryData = map[string][]byte{"archive": randomBytes(n, 20_000)}
		}), &corev1.ConfigMapList{}},
		"40 random values": {serveConfigMaps(func(n int, m *corev1.ConfigMap) {
			m.Data = map[string]string{}
			for key := range 40 {
				m.Data[fmt.Sprint("key-", key)] = randomText(40*n+key, 120)
			}
		}), &corev1.ConfigMapList{}},
	} {
		t.Run(name, func(t *testing.T) { test.server.expectHeap(t, 1.15, cache.Options{}, holding(test.list)) })
	}
}

func TestHeap_isSmallForCopiesOfABundleThatDoesNotCompress(t *testing.T) {
	server := serveConfigMaps(func(n int, m *corev1.ConfigMap) {
		m.Namespace = fmt.Sprint("namespace-", n)
		m.Data = map[string]string{"ca.crt": randomText(0, 20_000)}
	})
	server.expectHeap(t, 0.15, cache.Options{}, func(ctx context.Context, c cache.Cache) {
		utilruntime.Must(c.List(ctx, &corev1.ConfigMapList{}))
	})
}

func TestHeap_isNearStockForTextThatIsListedRelabelledAndListedAgain(t *testing.T) {
	heaptest.SkipIfRace(t)
	server := serveConfigMaps(func(n int, m *corev1.ConfigMap) {
		m.Data = map[string]string{"config.yaml": settings(n, 20_000)}
	})

	for name, options := range map[string][]client.ListOption{"shared": {client.UnsafeDisableDeepCopy}, "copied": nil} {
		t.Run(name, func(t *testing.T) {
			server.expectHeap(t, 1.2, cache.Options{}, func(ctx context.Context, c cache.Cache) {
				list := new(corev1.ConfigMapList)
				listTwice := func() {
					for range 2 {
						utilruntime.Must(c.List(ctx, list, options...))
					}
				}

				listTwice()
				for n := range list.Items {
					m := list.Items[n].DeepCopy()
					m.Labels["checked"] = "true"
					m.ResourceVersion = fmt.Sprint(2 + n)
					server.update(m)
				}
				listTwice()
				holdUntilDone(ctx, list)
			})
		})
	}
}

// withFiles gives a ConfigMap a number of values, which have 64 KB together.
func withFiles(files int) func(int, *corev1.ConfigMap) {
	return func(n int, m *corev1.ConfigMap) {
		m.Data = map[string]string{}
		for file := range files {
			m.Data[fmt.Sprint("file-", file)] = settings(files*n+file, 64_000/files)
		}
	}
}

func TestHeap_holdsOnlyTheValueThatIsKeptFromACopy(t *testing.T) {
	heaptest.SkipIfRace(t)
	const followed = 50

	type reader func(context.Context, cache.Cache, string) *corev1.ConfigMap
	readers := map[string]reader{
		"Get": func(ctx context.Context, c cache.Cache, name string) *corev1.ConfigMap {
			m := new(corev1.ConfigMap)
			utilruntime.Must(c.Get(ctx, client.ObjectKey{Namespace: "n", Name: name}, m))
			return m
		},
		"List": func(ctx context.Context, c cache.Cache, name string) *corev1.ConfigMap {
			var list corev1.ConfigMapList
			utilruntime.Must(c.List(ctx, &list, client.MatchingLabels{"name": name}))
			return &list.Items[0]
		},
	}

	// With three files, the kept values are most of either heap.
	for files, share := range map[int]float64{3: 1.05, 64: 1} {
		server := serveConfigMaps(func(n int, m *corev1.ConfigMap) {
			if n < followed {
				withFiles(files)(n, m)
			}
		})
		for name, read := range readers {
			t.Run(fmt.Sprint(name, " of ", files, " files"), func(t *testing.T) {
				server.expectHeap(t, share, cache.Options{}, func(ctx context.Context, c cache.Cache) {
					var revisions []string
					for n := range 10 * followed {
						m := read(ctx, c, fmt.Sprint("object-", n%followed))
						revisions = append(revisions, m.Data["file-0"])

						m.Data["file-0"] = settings(1e6+n, 64_000/files)
						m.ResourceVersion = fmt.Sprint(2 + n)
						server.update(m)
						if n%followed == followed-1 {
							heaptest.Collect() // so that the next reads have to decode
						}
					}
					holdUntilDone(ctx, revisions)
				})
			})
		}
	}
}

// The copies of the stock cache share all their strings.
func TestHeap_holdsManyFilesOnceForEightLists(t *testing.T) {
	heaptest.SkipIfRace(t)
	withArgs := func(n int, spec *corev1.PodSpec) {
		*spec = specWith(16, func(file int) string { return settings(16*n+file, 2000) })
	}
	pods := &corev1.PodList{Items: make([]corev1.Pod, payloads)}
	for n := range pods.Items {
		pods.Items[n].ObjectMeta = uniqueMeta(n, 3)
		withArgs(n, &pods.Items[n].Spec)
	}

	for name, test := range map[string]struct {
		server *listServer
		scheme *runtime.Scheme
		empty  client.ObjectList
	}{
		"ConfigMaps":       {serveConfigMaps(withFiles(64)), nil, &corev1.ConfigMapList{}},
		"pods":             {serveProtobuf("Pod", pods), nil, &corev1.PodList{}},
		"custom resources": {serveCustom(payloads, func(n int, p *customPod) { withArgs(n, &p.Spec) }), customScheme, &customPodList{}},
	} {
		t.Run(name, func(t *testing.T) {
			test.server.expectHeap(t, 1.2, cache.Options{Scheme: test.scheme}, holdingEightCopies(test.empty))
		})
	}
}

func TestHeap_holdsTheTextOfSmallObjectsOnceForEightLists(t *testing.T) {
	heaptest.SkipIfRace(t)
	server := serveCustom(payloads, func(n int, p *customPod) {
		p.Spec = specWith(3, func(value int) string { return settings(3*n+value, 480) })
	})
	server.expectHeap(t, 1.2, cache.Options{Scheme: customScheme}, holdingEightCopies(&customPodList{}))
}

func TestHeap_isSmallForCopiesOfManyFiles(t *testing.T) {
	heaptest.SkipIfRace(t)
	server := serveConfigMaps(func(_ int, m *corev1.ConfigMap) { withFiles(64)(0, m) })
	server.expectHeap(t, 0.03, cache.Options{}, func(ctx context.Context, c cache.Cache) {
		utilruntime.Must(c.List(ctx, &corev1.ConfigMapList{}))
	})
}

func TestHeap_isSmallForListedObjectsWithTheSameLongAnnotations(t *testing.T) {
	heaptest.SkipIfRace(t)
	server := serveCustom(payloads, func(_ int, p *customPod) {
		p.Annotations = map[string]string{}
		for key := range 8 {
			p.Annotations[fmt.Sprint("note-", key)] = settings(key, 2000)
		}
	})
	server.expectHeap(t, 0.15, cache.Options{Scheme: customScheme}, func(ctx context.Context, c cache.Cache) {
		for range 3 {
			utilruntime.Must(c.List(ctx, &customPodList{}))
		}
	})
}

// serveCustom serves custom resources, which fill gives their content.
func serveCustom(count int, fill func(n int, p *customPod)) *listServer {
	list := &customPodList{APIVersion: "v1", Kind: "PodList", ResourceVersion: "1", Items: make([]customPod, count)}
	for n := range list.Items {
		list.Items[n].ObjectMeta = uniqueMeta(n, 3)
		fill(n, &list.Items[n])
	}

	// customPod cannot decode the status that it encodes, so hide that field.
	body := strings.ReplaceAll(string(must.Get(json.Marshal(list))), `"status":`, `"unknown":`)
	return &listServer{
		contentType: runtime.ContentTypeJSON,
		body:        []byte(body),
		kinds:       []schema.GroupVersionKind{podKind, list.GroupVersionKind()},
	}
}

// specWith returns a spec that has only some strings.
func specWith(count int, text func(int) string) corev1.PodSpec {
	var args []string
	for n := range count {
		args = append(args, text(n))
	}
	return corev1.PodSpec{Containers: []corev1.Container{{Args: args}}}
}

func TestHeap_isNearStockWhileCustomResourcesThatDoNotShrinkAreHeld(t *testing.T) {
	heaptest.SkipIfRace(t)
	for name, fill := range map[string]func(int, *customPod){
		"encrypted values": func(n int, p *customPod) {
			p.Spec = specWith(8, func(value int) string { return randomText(8*n+value, 750) })
		},
		"an archive": func(n int, p *customPod) { p.Archive = randomBytes(n, 20_000) },
	} {
		t.Run(name, func(t *testing.T) {
			serveCustom(payloads, fill).expectHeap(t, 1.15, cache.Options{Scheme: customScheme}, holding(&customPodList{}))
		})
	}
}

// Neither kubectl's annotation nor managedFields make a payload, which lists would keep decoded.
func TestHeap_isSmallForListedCustomResourcesWithLongMetadata(t *testing.T) {
	server := serveCustom(payloads, func(n int, p *customPod) {
		p.Spec = specWith(10, func(value int) string { return fmt.Sprint("--setting-", value) })
		p.ManagedFields = []metav1.ManagedFieldsEntry{
			{FieldsV1: metav1.NewFieldsV1(fmt.Sprintf(`{"f:%s":{}}`, randomText(0, 5000)))},
		}
		p.Annotations = map[string]string{"last-applied": settings(0, 5000)}
	})
	server.expectHeap(t, 0.3, cache.Options{Scheme: customScheme}, func(ctx context.Context, c cache.Cache) {
		for range 3 {
			utilruntime.Must(c.List(ctx, &customPodList{}))
		}
	})
}
