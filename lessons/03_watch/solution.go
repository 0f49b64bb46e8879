package main

import (
	"strings"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/watch"
)

// This file is the answer to exercise 1, in ../exercises/03_watch/solution.go.
// The program uses only BuildInformer. The other functions are for practice.
//
// 本文件是练习 1（../exercises/03_watch/solution.go）的答案。
// 程序只用到 BuildInformer，其他函数仅供练习。

// EventType is the type of a watch event.
// EventType 是事件的类型。
type EventType = watch.EventType

// The types of a change. The informer handles BOOKMARK and ERROR itself.
// 三种变化。BOOKMARK 和 ERROR 由 informer 自己处理。
const (
	EventAdded    = watch.EventAdded
	EventModified = watch.EventModified
	EventDeleted  = watch.EventDeleted
)

// ClassifyEvent returns the event type for raw, ignoring case. Unknown names are
// returned unchanged.
//
// ClassifyEvent 把原始事件名归类，不区分大小写；未知的事件名原样返回。
func ClassifyEvent(raw string) EventType {
	switch t := EventType(strings.ToUpper(raw)); t {
	case EventAdded, EventModified, EventDeleted:
		return t
	default:
		return EventType(raw)
	}
}

// DescribeEvent describes an event type in a few words of Chinese.
// DescribeEvent 用一句中文说明事件。
func DescribeEvent(t EventType) string {
	switch t {
	case EventAdded:
		return "新 Pod 加入"
	case EventModified:
		return "Pod 配置/状态变化"
	case EventDeleted:
		return "Pod 消失"
	default:
		return "未知事件"
	}
}

// PodEvent is an event of a pod with its description.
// PodEvent 是带说明的事件。
type PodEvent struct {
	Type   EventType
	Pod    string // "" where the raw event named none / 没有 Pod 名时为空
	Reason string // from DescribeEvent / 来自 DescribeEvent
}

// Summarize converts raw events such as "ADDED pod-1", in order.
// Summarize 按顺序转换 "ADDED pod-1" 这样的原始事件。
func Summarize(events []string) []PodEvent {
	out := make([]PodEvent, 0, len(events))
	for _, raw := range events {
		first, pod, _ := strings.Cut(raw, " ")
		t := ClassifyEvent(first)
		out = append(out, PodEvent{Type: t, Pod: pod, Reason: DescribeEvent(t)})
	}
	return out
}

// BuildInformer returns client-go's informer for the pods of a namespace, with a
// resync every resyncPeriod. The caller must run it. The error is always nil.
//
// BuildInformer 返回 client-go 的 Pod informer，每隔 resyncPeriod 做一次 resync，由调用者启动。
// 返回的 error 总是 nil。
func BuildInformer(
	client kubernetes.Interface, namespace string,
) (cache.SharedIndexInformer, error) {
	inNamespace := informers.WithNamespace(namespace)
	factory := informers.NewSharedInformerFactoryWithOptions(client, resyncPeriod, inNamespace)
	return factory.Core().V1().Pods().Informer(), nil
}
