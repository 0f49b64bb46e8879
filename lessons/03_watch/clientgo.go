package main

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// watchWithClientGo does the same as watchWithHark with client-go's informer.
// watchWithClientGo 用 client-go 的 informer 实现同样的功能。
func watchWithClientGo(
	ctx context.Context, cfg *rest.Config, namespace string, printLine func(line string),
) error {
	httpClient, err := rest.HTTPClientFor(cfg)
	if err != nil {
		return err
	}
	defer httpClient.CloseIdleConnections()
	client, err := kubernetes.NewForConfigAndClient(cfg, httpClient)
	if err != nil {
		return err
	}

	pods, err := BuildInformer(client, namespace)
	if err != nil {
		return err
	}
	if _, err := pods.AddEventHandler(printingHandler(printLine)); err != nil {
		return err
	}

	pods.RunWithContext(ctx) // blocks until ctx ends / 阻塞到 ctx 结束
	return nil
}

// printingHandler returns a handler that prints a line for each event.
// printingHandler 返回三个回调，每个事件打印一行。
func printingHandler(printLine func(line string)) cache.ResourceEventHandlerFuncs {
	return cache.ResourceEventHandlerFuncs{
		AddFunc:    func(obj any) { printLine(formatEvent("Added", obj.(*corev1.Pod))) },
		UpdateFunc: func(old, obj any) { printLine(formatUpdate(old.(*corev1.Pod), obj.(*corev1.Pod))) },
		DeleteFunc: func(obj any) {
			// If the watch missed the deletion and a relist revealed it, obj is not a
			// pod, but a tombstone that holds the pod's last known state.
			//
			// 如果删除是重新 List 才发现的，obj 就不是 Pod，而是墓碑，里面是 Pod 最后已知的状态。
			if tombstone, ok := obj.(cache.DeletedFinalStateUnknown); ok {
				obj = tombstone.Obj
			}
			printLine(formatEvent("Deleted", obj.(*corev1.Pod)))
		},
	}
}
