package exercise

import (
	"flag"

	"github.com/gocampus/hark/lessons/internal/miniqueue"
	"github.com/gocampus/hark/workqueue"
)

// usesHark is the flag -hark. It is defined here, so that the programs and the
// tests of both exercises have it.
//
// usesHark 是 -hark 参数。定义在这里，两个练习的程序和测试就都有这个参数。
var usesHark = flag.Bool("hark", false, "用 Hark 的队列代替 miniqueue")

// Queue has the methods that the exercises use. miniqueue.Queue documents them.
// Queue 是练习用到的队列方法，说明见 miniqueue.Queue。
type Queue interface {
	Add(key string)
	Get() (key string, shutdown bool)
	Done(key string)
	Len() int
	ShutDown()
}

// NewQueue returns a miniqueue, or Hark's queue if the command line has -hark.
// Call flag.Parse first.
//
// NewQueue 返回 miniqueue；命令行带 -hark 时，返回 Hark 的队列。请先调用 flag.Parse。
func NewQueue() Queue {
	if *usesHark {
		return workqueue.New(workqueue.Options[string]{})
	}
	return miniqueue.New()
}
