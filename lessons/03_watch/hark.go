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
	ctx context.Context, cfg *rest.Config, namespace string, printLine func(line string),
) error {
	client, err := kube.New(cfg, kube.Options{})
	if err != nil {
		return err
	}
	defer client.CloseIdle()

	// The factory creates the informer, but starts nothing until Run.
	// 工厂创建 informer，但调用 Run 之前不会启动它。
	f := informer.NewFactory(client, informer.Options{
		Namespaces: informer.NamedNamespaces(namespace),
		Resync:     resyncPeriod,
	})
	pods, err := informer.For[corev1.Pod](ctx, f)
	if err != nil {
		return err
	}

	// The pods that already exist arrive through OnAdd too. Unlike with client-go,
	// OnDelete gets a pod even if the watch missed the deletion.
	//
	// 已经存在的 Pod 也通过 OnAdd 送达。与 client-go 不同，即使 Watch 漏掉了删除，
	// OnDelete 收到的也是 Pod。
	if _, err := pods.AddHandler(informer.Handler[corev1.Pod]{
		OnAdd:    func(pod *corev1.Pod) { printLine(formatEvent("Added", pod)) },
		OnUpdate: func(old, pod *corev1.Pod) { printLine(formatUpdate(old, pod)) },
		OnDelete: func(pod *corev1.Pod) { printLine(formatEvent("Deleted", pod)) },
	}); err != nil {
		return err
	}
	return f.Run(ctx)
}
