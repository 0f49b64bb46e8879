package exercise

import (
	"flag"

	"github.com/gocampus/hark/lessons/internal/miniqueue"
	"github.com/gocampus/hark/workqueue"
)

var usesHark = flag.Bool("hark", false, "用 Hark 的队列代替 miniqueue")

// Queue 是练习用到的队列方法。
type Queue interface {
	Add(key string)
	Get() (key string, shutdown bool)
	Done(key string)
	Len() int
	ShutDown()
}

// NewQueue 返回 miniqueue；命令行带 -hark 时，返回 Hark 的队列。请先调用 flag.Parse。
func NewQueue() Queue {
	if *usesHark {
		return workqueue.New(workqueue.Options[string]{})
	}
	return miniqueue.New()
}
