// Command 03_watch prints the events of pods. It works once you have solved
// exercise 1, in solution.go. Exercise 4 is in this file. See ../../README.md.
//
// 本程序打印 Pod 的事件。练习 1（solution.go）完成之后才能运行，练习 4 在本文件里。
// 见 ../../README.zh.md。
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

	"github.com/gocampus/hark/lessons/internal/cluster"
	"github.com/gocampus/hark/lessons/internal/exercise"
)

// handler returns the informer's event handler. Exercise 4: make AddFunc add the
// pod's key (namespace/name) to the queue q.
//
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
			// If the watch missed the deletion, obj is a tombstone instead of a pod.
			// This key function accepts both.
			//
			// 如果 Watch 漏掉了删除，obj 就不是 Pod，而是"墓碑"。这个函数两者都接受。
			key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(obj)
			if err == nil {
				fmt.Printf("[%s] Deleted  %s\n", clock(), key)
			}
		},
	}
}

func clock() string { return time.Now().Format("15:04:05") }

func main() {
	flag.Parse() // for -hark; see exercise.NewQueue / 解析 -hark，见 exercise.NewQueue
	log.SetFlags(0)

	config, err := cluster.Config(context.Background(), "default")
	if err != nil {
		log.Fatal(err)
	}

	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		log.Fatal(err)
	}

	// Until exercise 1 is solved, BuildInformer returns no informer and no error.
	// 练习 1 完成之前，BuildInformer 既不返回 informer，也不返回 error。
	informer, err := BuildInformer(client, "default")
	if err != nil || informer == nil {
		log.Fatalf("BuildInformer 还没有完成：%v", err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	q := exercise.NewQueue()
	context.AfterFunc(ctx, q.ShutDown) // a blocked Get cannot see ctx / 阻塞的 Get 看不见 ctx
	if _, err := informer.AddEventHandler(handler(q)); err != nil {
		log.Fatal(err)
	}
	go work(q)

	fmt.Println("监听 namespace=default 的 Pod 事件，Ctrl+C 退出")
	informer.RunWithContext(ctx)
}

// work prints the keys in the queue one by one, until the queue is shut down.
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
