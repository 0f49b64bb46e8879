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
	ctx context.Context, cfg *rest.Config, namespace string, print func(line string),
) error {
	transport, err := rest.HTTPClientFor(cfg)
	if err != nil {
		return err
	}
	defer transport.CloseIdleConnections()
	client, err := kubernetes.NewForConfigAndClient(cfg, transport)
	if err != nil {
		return err
	}

	pods, err := BuildInformer(client, namespace)
	if err != nil {
		return err
	}
	if _, err := pods.AddEventHandler(printingHandler(print)); err != nil {
		return err
	}

	pods.RunWithContext(ctx)
	return nil
}

// printingHandler returns the handlers of the chapter.
// printingHandler 返回原文里的三个回调。
func printingHandler(print func(line string)) cache.ResourceEventHandlerFuncs {
	return cache.ResourceEventHandlerFuncs{
		AddFunc:    func(obj any) { print(formatEvent("Added", obj.(*corev1.Pod))) },
		UpdateFunc: func(old, obj any) { print(formatUpdate(old.(*corev1.Pod), obj.(*corev1.Pod))) },
		DeleteFunc: func(obj any) {
			if missed, ok := obj.(cache.DeletedFinalStateUnknown); ok {
				// A tombstone stands for a deletion that only a relist revealed.
				// 墓碑：重新 List 才发现的删除。
				obj = missed.Obj
			}
			print(formatEvent("Deleted", obj.(*corev1.Pod)))
		},
	}
}
