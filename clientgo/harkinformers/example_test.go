package harkinformers_test

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark/clientgo/harkinformers"
	"github.com/gocampus/hark/harktest"
)

func ExampleWrap() {
	server, err := harktest.New(harktest.Options{})
	if err != nil {
		panic(err)
	}
	defer server.Close()
	for _, app := range []string{"web", "db"} {
		pod := &corev1.Pod{Namespace: "default", Name: app + "-1", Labels: map[string]string{"app": app}}
		if err := server.Put(pod); err != nil {
			panic(err)
		}
	}

	client := kubernetes.NewForConfigOrDie(server.Config())
	factory := informers.NewSharedInformerFactory(client, 10*time.Hour)
	factory = harkinformers.Wrap(factory)
	lister := factory.Core().V1().Pods().Lister()

	defer factory.Shutdown()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())

	pods, err := lister.Pods("default").List(labels.SelectorFromSet(labels.Set{"app": "web"}))
	if err != nil {
		panic(err)
	}
	for _, pod := range pods {
		fmt.Println(pod.Name)
	}
	// Output: web-1
}
