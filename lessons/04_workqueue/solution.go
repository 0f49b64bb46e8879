package main

import (
	"context"
	"fmt"
	"sync"
)

// This file is the answer to exercise 2, in ../exercises/04_workqueue/solution.go.
// 本文件是练习 2（../exercises/04_workqueue/solution.go）的答案。

// Queue is the part of a work queue that workers need.
// Queue 是 worker 需要的队列。
type Queue interface {
	// Add queues a key. A key that is already queued stays there once.
	// 入队；相同的 key 只排一次。
	Add(key string)

	// Get waits for the next key. shutdown is true when the queue is shut down and
	// empty.
	//
	// 等待下一个 key。队列已关闭且取空时，shutdown 为 true。
	Get() (key string, shutdown bool)

	// Done ends the processing of a key. Before that no other worker gets it.
	// 这个 key 处理完了。在此之前，其他 worker 拿不到它。
	Done(key string)

	// Len returns the number of queued keys.
	// 排队的 key 的数量。
	Len() int

	// ShutDown makes every Get return once the queue is empty.
	// 关闭队列：取空之后，所有 Get 都会返回。
	ShutDown()
}

// ProcessFunc handles one key. If it returns an error, the worker adds the key to
// the queue again, without a pause.
//
// ProcessFunc 处理一个 key。如果返回 error，worker 会立即让这个 key 重新入队。
type ProcessFunc func(key string) error

// StartWorkers starts n workers and adds them to wg. A worker ends when the queue
// is shut down and empty, or after its current key if ctx has ended. The end of
// ctx does not wake a worker that waits in Get: only ShutDown does.
//
// StartWorkers 启动 n 个 worker。队列已关闭且取空时它们退出；ctx 结束时，处理完当前的 key 再退出。
// 阻塞在 Get 的 worker 只能靠关闭队列唤醒。
func StartWorkers(ctx context.Context, q Queue, n int, fn ProcessFunc, wg *sync.WaitGroup) {
	for id := range n {
		wg.Go(func() {
			for ctx.Err() == nil && processNext(q, id, fn) {
			}
		})
	}
}

// processNext waits for a key and handles it as worker number id. It returns false
// when the queue is shut down and empty.
//
// processNext 等待并处理一个 key，id 是 worker 的编号。队列已关闭且取空时返回 false。
func processNext(q Queue, id int, fn ProcessFunc) bool {
	key, shutdown := q.Get()
	if shutdown {
		return false
	}

	// Without Done, the key would never be processed again.
	// 漏掉 Done，这个 key 就再也不会处理。
	defer q.Done(key)

	if err := fn(key); err != nil {
		fmt.Printf("worker%d 处理 %q 失败: %v，重新入队\n", id, key, err)
		q.Add(key) // Done then queues it again / 等到 Done 才真正入队
	}
	return true
}

// RunWorker runs n workers and returns when all have ended. The end of ctx shuts
// the queue down.
//
// RunWorker 运行 n 个 worker，等它们全部退出。ctx 结束时关闭队列。
func RunWorker(ctx context.Context, q Queue, n int, fn ProcessFunc) {
	// A blocked Get cannot see ctx, so shut the queue down to wake the workers.
	// 阻塞的 Get 感知不到 ctx，所以靠关闭队列唤醒 worker。
	stop := context.AfterFunc(ctx, q.ShutDown)
	defer stop()

	var wg sync.WaitGroup
	StartWorkers(ctx, q, n, fn, &wg)
	wg.Wait()
}
