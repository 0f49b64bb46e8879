package main

import (
	"strings"
	"time"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
)

// 下面这几行让 import 一直有用：写代码时不必改动 import。
var (
	_ = strings.ToUpper
	_ = time.Second
	_ = informers.WithNamespace
	_ = clientgo.WrapConfig
)

// EventType 是事件的类型。
type EventType string

// Watch 推送的三种事件。
const (
	EventAdded    EventType = "ADDED"
	EventModified EventType = "MODIFIED"
	EventDeleted  EventType = "DELETED"
)

// PodEvent 是带说明的事件。
type PodEvent struct {
	Type   EventType
	Pod    string
	Reason string
}

// ClassifyEvent 把原始事件名归类，不区分大小写；未知的事件名原样返回。
func ClassifyEvent(raw string) EventType {
	return "" // 练习 1
}

// DescribeEvent 用一句中文说明事件。
func DescribeEvent(e EventType) string {
	return "" // 练习 1
}

// Summarize 把 "ADDED pod-1" 这样的原始事件转成 PodEvent，顺序不变。
func Summarize(events []string) []PodEvent {
	return nil // 练习 1
}

// BuildInformer 返回监听一个命名空间的 Pod 的 informer，resync 周期为 30 秒。
// 做完四个练习后，在这里加一次 clientgo.Use，换成 Hark 的 informer。
func BuildInformer(client kubernetes.Interface, namespace string) (cache.SharedIndexInformer, error) {
	return nil, nil // 练习 1
}
