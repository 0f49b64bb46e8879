package clientgo_test

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
)

// The lister has a new Secret at once, although the watch is an hour late.
func ExampleUse() {
	server, err := harktest.New(harktest.Options{})
	if err != nil {
		panic(err)
	}
	defer server.Close()
	server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Hour})

	client := kubernetes.NewForConfigOrDie(clientgo.WrapConfig(server.Config()))
	factory := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace("default"))
	if err := clientgo.Use(factory, client.CoreV1().Secrets("default"), nil); err != nil {
		panic(err)
	}
	lister := factory.Core().V1().Secrets().Lister()

	defer factory.Shutdown()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())

	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "token"}}
	if _, err := client.CoreV1().Secrets("default").Create(ctx, secret, metav1.CreateOptions{}); err != nil {
		panic(err)
	}
	_, err = lister.Secrets("default").Get("token")
	fmt.Println("found:", err == nil)
	// Output: found: true
}

// The small namespace does not wait for the backlog of the big one.
func ExampleNewQueue() {
	queue := clientgo.NewQueue("pods", workqueue.DefaultTypedControllerRateLimiter[string]())
	defer queue.ShutDown()
	for _, key := range []string{"big/a", "big/b", "big/c", "small/a"} {
		queue.Add(key)
	}
	first, _ := queue.Get()
	second, _ := queue.Get()
	fmt.Println(first, second)
	// Output: big/a small/a
}
