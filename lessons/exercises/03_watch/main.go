// Command 03_watch 打印 Pod 的事件。练习 1 完成之后才能运行。
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/lessons/internal/cluster"
	"github.com/gocampus/hark/lessons/internal/exercise"
)

// handler 返回 informer 的回调。练习 4：让 AddFunc 把 key（命名空间/名称）加入队列 q。
func handler(q exercise.Queue) cache.ResourceEventHandlerFuncs {
	return cache.ResourceEventHandlerFuncs{
		AddFunc: func(obj any) {
			pod := obj.(*corev1.Pod)
			fmt.Printf("[%s] Added    %s/%s\n", clock(), pod.Namespace, pod.Name)
		},
		UpdateFunc: func(_, obj any) {
			pod := obj.(*corev1.Pod)
			fmt.Printf("[%s] Modified %s/%s phase=%s\n",
				clock(), pod.Namespace, pod.Name, pod.Status.Phase)
		},
		DeleteFunc: func(obj any) {
			key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(obj) // obj 可能是"墓碑"
			if err == nil {
				fmt.Printf("[%s] Deleted  %s\n", clock(), key)
			}
		},
	}
}

func clock() string { return time.Now().Format("15:04:05") }

func main() {
	flag.Parse()
	log.SetFlags(0)

	config, err := cluster.Config(context.Background(), "default")
	if err != nil {
		log.Fatal(err)
	}

	// WrapConfig 供 Hark 的 informer 使用，不影响 client-go 的。
	client, err := kubernetes.NewForConfig(clientgo.WrapConfig(config))
	if err != nil {
		log.Fatal(err)
	}
	informer, err := BuildInformer(client, "default")
	if err != nil || informer == nil {
		log.Fatalf("BuildInformer 还没有完成：%v", err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	q := exercise.NewQueue()
	context.AfterFunc(ctx, q.ShutDown)
	if _, err := informer.AddEventHandler(handler(q)); err != nil {
		log.Fatal(err)
	}
	go work(q)

	fmt.Println("监听 namespace=default 的 Pod 事件，Ctrl+C 退出")
	informer.RunWithContext(ctx)
}

// work 逐个打印队列里的 key，直到队列关闭。
func work(q exercise.Queue) {
	for {
		key, shutdown := q.Get()
		if shutdown {
			return
		}
		fmt.Printf("[%s] 处理     %s\n", clock(), key)
		q.Done(key)
	}
}
