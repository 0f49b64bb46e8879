package compact_test

import (
	"reflect"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer/compact"
	"github.com/gocampus/hark/internal/testing/podgen"
)

// The module controllerruntime compares whole histories with client-go's informer.
func TestInformer_storesHandlesWithAllMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must, server, pod := utilruntime.Must, harktest.StartWith(t, harktest.Options{InMemory: true}), podgen.Pod(0, podgen.Options{})
		must(server.Preload(pod))
		config := server.Config()
		config.Wrap(compact.Transport)
		config.Wrap(compact.Transport) // only the outer one may take a body
		client := corev1client.NewForConfigOrDie(config)
		want, err := client.Pods(pod.Namespace).Get(t.Context(), pod.Name, metav1.GetOptions{})
		must(err)
		want.ManagedFields = nil

		informer, err := compact.New(cache.NewListWatchFromClient(client.RESTClient(), "pods", "", fields.Everything()), &corev1.Pod{},
			compact.Options{ReadResponses: true, StripsManagedFields: func(cache.TransformFunc) bool { return true }})
		must(err)
		must(informer.SetTransform(func(obj any) (any, error) {
			t.Error("the informer has not read the response itself")
			return obj, nil
		}))
		go informer.RunWithContext(t.Context())
		<-informer.HasSyncedChecker().Done()
		runtime.GC()

		item := informer.LazyIndexer().List()[0]
		if _, decoded := item.(*corev1.Pod); decoded {
			t.Fatal("the store has a decoded pod")
		}
		check := func(method string) {
			call := func(obj any) any { return reflect.ValueOf(obj).MethodByName(method).Call(nil)[0].Interface() }
			if !reflect.DeepEqual(call(item), call(want)) {
				t.Errorf("%s returns %v, want %v", method, call(item), call(want))
			}
		}
		check("DeepCopyObject")
		check("GetObjectKind")
		for method := range reflect.TypeFor[metav1.Object]().Methods() {
			if strings.HasPrefix(method.Name, "Get") {
				check(method.Name)
			}
		}
	})
}
