package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// Exercise 2: write the two functions below, until "go test -tags exercise"
// passes. The answer is in ../../04_workqueue/solution.go.
//
// 练习 2：完成下面的两个函数，直到 go test -tags exercise 通过。
// 答案在 ../../04_workqueue/solution.go。

// These lines keep the imports in use, so that you need not edit them.
// 下面这几行让 import 一直有用：写代码时不必改动 import。
var (
	_ = fmt.Printf
	_ = time.Second
	_ = wait.UntilWithContext
)

// Queue is the part of a work queue that workers need. Its items are keys, such
// as "default/nginx-1".
//
// Queue 是 worker 需要的队列。其中的 item 是 "default/nginx-1" 这样的 key。
type Queue interface {
	// Add queues a key. A key that is already queued stays there once.
	// 入队；相同的 key 只排一次。
	Add(item string)

	// Get waits for the next key. shutdown is true when the queue is shut down and
	// empty.
	//
	// 等待下一个 key。队列已关闭且取空时，shutdown 为 true。
	Get() (item string, shutdown bool)

	// Done ends the processing of a key. Before that no other worker gets it.
	// 这个 key 处理完了。在此之前，其他 worker 拿不到它。
	Done(item string)

	// Len returns the number of queued keys.
	// 排队的 key 的数量。
	Len() int

	// ShutDown makes every Get return once the queue is empty.
	// 关闭队列：取空之后，所有 Get 都会返回。
	ShutDown()
}

// ProcessFunc handles one key, and returns an error if it has failed.
// ProcessFunc 处理一个 key；返回 error 表示失败。
type ProcessFunc func(item string) error

// StartWorkers starts n workers and adds them to wg. The workers pass the keys of
// the queue to fn concurrently, and must queue a failed key again.
//
// StartWorkers 启动 n 个 worker 并加入 wg，并发处理队列里的 key。失败的 key 要重新入队。
func StartWorkers(ctx context.Context, q Queue, n int, fn ProcessFunc, wg *sync.WaitGroup) {
	// exercise 2 / 练习 2
}

// RunWorker starts n workers, and blocks until all of them have ended.
// RunWorker 启动 n 个 worker，并阻塞到它们全部退出。
func RunWorker(ctx context.Context, q Queue, n int, fn ProcessFunc) {
	// exercise 2 / 练习 2
}
