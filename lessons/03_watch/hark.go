package main

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
)

// watchWithHark prints a line for each event of the pods of a namespace until
// ctx ends.
//
// watchWithHark 用 Hark 监听 Pod，每个事件打印一行，直到 ctx 结束。
func watchWithHark(
	ctx context.Context, cfg *rest.Config, namespace string, print func(line string),
) error {
	client, err := kube.New(cfg, kube.Options{})
	if err != nil {
		return err
	}
	defer client.CloseIdle()

	f := informer.NewFactory(client, informer.Options{
		Namespaces: informer.NamedNamespaces(namespace),
		Resync:     resyncPeriod,
	})
	pods, err := informer.For[corev1.Pod](ctx, f)
	if err != nil {
		return err
	}

	if _, err := pods.AddHandler(informer.Handler[corev1.Pod]{
		OnAdd:    func(pod *corev1.Pod) { print(formatEvent("Added", pod)) },
		OnUpdate: func(old, pod *corev1.Pod) { print(formatUpdate(old, pod)) },
		OnDelete: func(pod *corev1.Pod) { print(formatEvent("Deleted", pod)) },
	}); err != nil {
		return err
	}
	return f.Run(ctx)
}
