package main

import (
	"strings"
	"time"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo/harkinformers"
)

// Exercise 1: write the four functions below, until "go test -tags exercise"
// passes. The answer is in ../../03_watch/solution.go.
//
// 练习 1：完成下面的四个函数，直到 go test -tags exercise 通过。
// 答案在 ../../03_watch/solution.go。

// These lines keep the imports in use, so that you need not edit them.
// 下面这几行让 import 一直有用：写代码时不必改动 import。
var (
	_ = strings.ToUpper
	_ = time.Second
	_ = informers.WithNamespace
	_ = harkinformers.Wrap
)

// EventType is the type of a watch event.
// EventType 是事件的类型。
type EventType string

// The three types of change that a watch reports.
// Watch 推送的三种事件。
const (
	EventAdded    EventType = "ADDED"
	EventModified EventType = "MODIFIED"
	EventDeleted  EventType = "DELETED"
)

// PodEvent is an event of a pod with its description.
// PodEvent 是带说明的事件。
type PodEvent struct {
	Type   EventType
	Pod    string // the pod's name / Pod 的名称
	Reason string // from DescribeEvent / 来自 DescribeEvent
}

// ClassifyEvent returns the event type for raw, ignoring case. Unknown names are
// returned unchanged.
//
// ClassifyEvent 把原始事件名归类，不区分大小写；未知的事件名原样返回。
func ClassifyEvent(raw string) EventType {
	return "" // exercise 1 / 练习 1
}

// DescribeEvent describes an event type in a few words of Chinese.
// DescribeEvent 用一句中文说明事件。
func DescribeEvent(e EventType) string {
	return "" // exercise 1 / 练习 1
}

// Summarize converts raw events such as "ADDED pod-1" to PodEvents, in order.
// Summarize 把 "ADDED pod-1" 这样的原始事件转成 PodEvent，顺序不变。
func Summarize(events []string) []PodEvent {
	return nil // exercise 1 / 练习 1
}

// BuildInformer returns an informer for the pods of a namespace, with a resync
// every 30 seconds. When all four exercises pass, switch to Hark's informer by
// passing the factory through harkinformers.Wrap.
//
// BuildInformer 返回监听一个命名空间的 Pod 的 informer，resync 周期为 30 秒。
// 做完四个练习后，用 harkinformers.Wrap 包装工厂，换成 Hark 的 informer。
func BuildInformer(client kubernetes.Interface, namespace string) (cache.SharedIndexInformer, error) {
	return nil, nil // exercise 1 / 练习 1
}
